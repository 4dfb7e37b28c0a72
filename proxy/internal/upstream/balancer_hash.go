package upstream

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"sync"

	"github.com/cespare/xxhash/v2"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
)

// A key must reach the same endpoint as with Envoy. So the sizes, the hashed texts and the order of floating-point
// operations in this file must not change.
const (
	minRingSize = 1024
	maxRingSize = 8 << 20
	maglevSize  = 65537
)

// hashTable maps hashes to endpoints. attempt counts the results that the caller has rejected.
type hashTable interface {
	pick(hash, attempt uint64) *Endpoint
}

// lazyTable requires Cluster.mu, but its result does not.
func lazyTable(cfg *config, tier []*Endpoint, panics bool) func() hashTable {
	var all []candidate
	if cfg.byLocality {
		parts, total := byLocality(tier), 0.0
		for _, part := range parts {
			total += part[0].member.locality.weight
		}
		for _, part := range parts {
			if w := part[0].member.locality.weight; w > 0 {
				all = append(all, scaled(candidates(part, panics), w/total)...)
			}
		}
	} else {
		all = scaled(candidates(tier, panics), 1)
	}
	return sync.OnceValue(func() hashTable {
		switch {
		case len(all) == 0:
			return constant{}
		case len(all) == 1:
			return constant{all[0].endpoint}
		case cfg.policy == clusterv3.Cluster_MAGLEV:
			return newMaglev(all)
		}
		return newRing(all)
	})
}

// scaled makes the weights add up to share.
func scaled(all []candidate, share float64) []candidate {
	total := 0.0
	for _, c := range all {
		total += c.weight
	}
	for n := range all {
		all[n].weight = all[n].weight * share / total
	}
	return all
}

func byWeight(a, b candidate) int { return cmp.Compare(a.weight, b.weight) }

type constant struct{ endpoint *Endpoint }

func (c constant) pick(_, _ uint64) *Endpoint { return c.endpoint }

// ring is sorted by hash. A key belongs to the first point at or after it.
type ring []point

type point struct {
	hash     uint64
	endpoint *Endpoint
}

func newRing(all []candidate) ring {
	lightest := slices.MinFunc(all, byWeight).weight
	size := min(math.Ceil(lightest*minRingSize)/lightest, maxRingSize)
	r, filled := make(ring, 0, int(size)+1), 0.0
	var text []byte
	for _, c := range all {
		filled += float64(size * c.weight) // the conversion prevents a fused multiply-add
		for n := int64(0); float64(len(r)) < filled; n++ {
			text = strconv.AppendInt(append(append(text[:0], c.endpoint.address...), '_'), n, 10)
			r = append(r, point{xxhash.Sum64(text), c.endpoint})
		}
	}
	slices.SortFunc(r, func(a, b point) int { return cmp.Compare(a.hash, b.hash) })
	return r
}

func (r ring) pick(hash, attempt uint64) *Endpoint {
	at, _ := slices.BinarySearchFunc(r, hash, func(p point, hash uint64) int { return cmp.Compare(p.hash, hash) })
	return r[(uint64(at)+attempt)%uint64(len(r))].endpoint
}

// maglev is a table in which endpoints took turns to claim slots, each in its own order.
type maglev struct {
	all   []candidate
	slots [maglevSize]uint32 // 1 + the index in all
}

func newMaglev(all []candidate) *maglev {
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Compare(a.endpoint.address, b.endpoint.address) })
	type walk struct {
		at, stride uint64
		spent      float64
	}
	walks := make([]walk, len(all))
	for n, c := range all {
		second := xxhash.NewWithSeed(1)
		_, _ = second.WriteString(c.endpoint.address)
		walks[n] = walk{at: xxhash.Sum64String(c.endpoint.address) % maglevSize, stride: second.Sum64()%(maglevSize-1) + 1}
	}
	// An endpoint earns its weight in each round, and a slot costs the greatest weight.
	m, cost := &maglev{all: all}, slices.MaxFunc(all, byWeight).weight
	for round, free := 1.0, maglevSize; free > 0; round++ {
		for n := 0; n < len(all) && free > 0; n++ {
			if w := &walks[n]; round*all[n].weight >= w.spent {
				for m.slots[w.at] != 0 {
					w.at = (w.at + w.stride) % maglevSize
				}
				m.slots[w.at] = uint32(n + 1)
				w.spent += cost
				free--
			}
		}
	}
	return m
}

func (m *maglev) pick(hash, attempt uint64) *Endpoint {
	return m.all[m.slots[(hash^-attempt)%maglevSize]-1].endpoint
}
