package soak

import (
	"math/rand/v2"
	"time"
)

// The faults of servers. They never stop the first node of a region.
const (
	killNode      = "kill-node"
	killLeader    = "kill-leader"
	killQuorum    = "kill-quorum"
	restartNode   = "restart-node"
	pauseLeader   = "pause-leader"
	isolateLeader = "isolate-leader"
)

// The faults around the servers.
const (
	cutLink     = "cut-link"
	cutRegion   = "cut-region"
	weather     = "weather"
	killBackend = "kill-backend"
	killProxy   = "kill-proxy"
	abandon     = "abandon"
)

var (
	serverFaults = []string{killNode, killLeader, killQuorum, restartNode, pauseLeader, isolateLeader}
	otherFaults  = []string{cutLink, cutRegion, weather, killBackend, killProxy, abandon}
)

const (
	minRounds   = 8
	roundLength = 75 * time.Second
	minHold     = 3 * time.Second
	maxHold     = 15 * time.Second
)

// fault is one fault of a plan. Pick selects its target, if the region leaves a choice.
type fault struct {
	kind         string
	region, pick int
}

// step is a fault of servers and another fault, which are in effect together for the time hold.
type step struct {
	faults [2]fault
	hold   time.Duration
}

// plan expands a seed to the steps of each round. Faults take about two fifths of a round. Kinds are dealt from shuffled decks, so
// that even the shortest run has all of them.
func plan(seed uint64, duration time.Duration) [][]step {
	random := rand.New(rand.NewPCG(seed, 0))
	servers, others := deck(random, serverFaults), deck(random, otherFaults)
	rounds := make([][]step, max(minRounds, int(duration/roundLength)))
	budget := duration / time.Duration(len(rounds)) * 2 / 5
	for i := range rounds {
		for left := max(budget, minHold); left >= minHold; {
			s := step{hold: (minHold + time.Duration(random.Int64N(int64(min(left, maxHold)-minHold)+1))).Truncate(time.Millisecond)}
			s.faults[0] = fault{kind: servers(), region: random.IntN(len(regionSizes)), pick: random.IntN(1 << 16)}
			s.faults[1] = fault{kind: others(), region: random.IntN(len(regionSizes)), pick: random.IntN(1 << 16)}
			for s.faults[0].kind != pauseLeader && regionSizes[s.faults[0].region] == 1 {
				s.faults[0].region = random.IntN(len(regionSizes))
			}
			rounds[i], left = append(rounds[i], s), left-s.hold
		}
	}
	return rounds
}

// roundCount returns how many of the planned rounds a run has, given the rounds that it has played and the time that is left.
// On a slow machine, restarts and checks take longer than the plan assumes.
func roundCount(planned, played int, left time.Duration) int {
	if left <= 0 && played >= minRounds {
		return played
	}
	return planned
}

// deck returns a function that deals each kind once before it repeats any.
func deck(random *rand.Rand, kinds []string) func() string {
	var left []int
	return func() string {
		if len(left) == 0 {
			left = random.Perm(len(kinds))
		}
		kind := kinds[left[0]]
		left = left[1:]
		return kind
	}
}
