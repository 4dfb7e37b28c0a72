package balance

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// simulate runs a region in which to says where a client of a node goes. It returns the moves of the second half.
func simulate(streams []int, to func(from int) int) (late int) {
	const rounds = 800
	planners := make([]*Planner, len(streams))
	for round := range rounds {
		loads := map[string]Load{}
		for n, count := range streams {
			loads[strconv.Itoa(n)] = Load{Streams: count, Limit: 100_000}
		}
		for n := range planners {
			if round == 0 {
				planners[n] = NewPlanner(strconv.Itoa(n))
			}
			for range planners[n].Next(loads) {
				streams[n]--
				streams[to(n)]++
				late += 2 * round / rounds
			}
		}
	}
	return late
}

func TestPlanner_ConvergesOrGivesUp(t *testing.T) {
	for seed := range uint64(5) {
		random := rand.New(rand.NewPCG(seed, 0))
		nodes, each := 3+random.IntN(3), 20+random.IntN(5000)
		other := func(among int) func(int) int {
			return func(from int) int { return (from + 1 + random.IntN(among-1)) % among }
		}
		for name, to := range map[string]func(int) int{
			"all nodes": other(nodes), "one node": func(from int) int { return from }, "the old nodes": other(nodes - 1),
		} {
			streams := append(slices.Repeat([]int{each}, nodes-1), 0)
			late, share := simulate(streams, to), each*(nodes-1)/nodes+1
			if late > 0 || name == "all nodes" && slices.Max(streams) > share+max(share/10, 2) {
				t.Errorf("seed %d, clients reach %s: streams %v, and %d late moves", seed, name, streams, late)
			}
		}
	}
}

func TestPlanner_WaitsWhileANodeIsLoading(t *testing.T) {
	p := NewPlanner("a")
	next := func(loading bool) int {
		return p.Next(map[string]Load{"a": {Streams: 900, Limit: 10_000}, "b": {Streams: 100, Limit: 10_000, Loading: loading}})
	}
	for round := range 5 * settleRounds {
		if n := next(round%2 == 1); n != 0 {
			t.Fatalf("round %d moves %d streams", round, n)
		}
	}
	moved := 0
	for range landRounds {
		moved += next(false)
	}
	if moved == 0 {
		t.Error("no stream moves after the others have loaded")
	}
}

func TestPlanner_WaitsWhileStreamsKeepArriving(t *testing.T) {
	p, streams := NewPlanner("a"), 900
	next := func() int {
		return p.Next(map[string]Load{"a": {Streams: streams, Limit: 10_000}, "b": {Streams: 100, Limit: 10_000}})
	}
	for round := range 5 * settleRounds {
		streams += 50
		if n := next(); n != 0 {
			t.Fatalf("round %d moves %d streams", round, n)
		}
	}
	moved := 0
	for range landRounds {
		moved += next()
	}
	if moved == 0 {
		t.Error("no stream moves after the last has arrived")
	}
}
