package upstream

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
)

// slowStartFloor is the share of its weight with which an endpoint starts.
const slowStartFloor = 0.1

// group chooses among one or more endpoints by round robin, by least requests or at random.
type group struct {
	all      []candidate
	policy   clusterv3.Cluster_LbPolicy
	weighted bool // the weights differ
	cursor   atomic.Uint64
	turns    schedule

	clock                *tasks
	slowStart, slowUntil time.Duration
}

func newGroup(cfg *config, all []candidate) *group {
	g := &group{all: all, policy: cfg.policy, clock: all[0].endpoint.cluster.set.tasks, slowStart: cfg.slowStart}
	for _, c := range all {
		g.weighted = g.weighted || c.weight != all[0].weight
		g.slowUntil = max(g.slowUntil, c.upSince+g.slowStart)
	}
	g.cursor.Store(uint64(rand.Uint32()))
	if g.weighted || g.slowStart > 0 {
		g.turns.start(len(all), g.weight)
	}
	return g
}

func (g *group) pick() *Endpoint {
	switch {
	case len(g.all) == 1:
		return g.all[0].endpoint
	case g.policy == clusterv3.Cluster_RANDOM:
		return g.random()
	case g.weighted || g.slowStart > 0 && g.clock.now() < g.slowUntil:
		return g.all[g.turns.next(g.weight)].endpoint
	case g.policy == clusterv3.Cluster_LEAST_REQUEST:
		a, b := g.random(), g.random()
		if b.active.Load() < a.active.Load() {
			return b
		}
		return a
	}
	return g.all[g.cursor.Add(1)%uint64(len(g.all))].endpoint
}

func (g *group) random() *Endpoint { return g.all[rand.IntN(len(g.all))].endpoint }

// weight returns the weight of an endpoint at this moment.
func (g *group) weight(n int) float64 {
	c := &g.all[n]
	w := c.weight
	if g.policy == clusterv3.Cluster_LEAST_REQUEST {
		w /= float64(c.endpoint.active.Load() + 1)
	}
	if g.slowStart > 0 {
		w *= min(1, max(slowStartFloor, float64(g.clock.now()-c.upSince)/float64(g.slowStart)))
	}
	return w
}

// schedule is a weighted round robin. Each item is due at intervals of 1/weight, and the earliest goes next.
type schedule struct {
	mu   sync.Mutex
	heap []turn
}

type turn struct {
	due  float64
	item int
}

// start gives each item a random phase, so that frequent restarts do not starve the light ones.
func (s *schedule) start(items int, weight func(int) float64) {
	s.heap = make([]turn, items)
	for n := range s.heap {
		s.heap[n] = turn{rand.Float64() / weight(n), n}
	}
	slices.SortFunc(s.heap, func(a, b turn) int { return cmp.Compare(a.due, b.due) })
}

func (s *schedule) next(weight func(int) float64) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	h, first, at := s.heap, s.heap[0], 0
	first.due += 1 / weight(first.item)
	for child := 1; child < len(h); child = 2*at + 1 {
		if child+1 < len(h) && h[child+1].due < h[child].due {
			child++
		}
		if first.due < h[child].due {
			break
		}
		h[at], at = h[child], child
	}
	h[at] = first
	return first.item
}
