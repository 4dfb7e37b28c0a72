package engine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/scale"
)

// ForSeeds runs a test with one seed, or with as many as SUPERCLUSTER_SEED_SCALE specifies.
func ForSeeds(t *testing.T, test func(*testing.T, *rand.Rand)) {
	for seed := range uint64(scale.Seeds(t, 1)) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

// Unfiltered returns an engine that loads all core rules and has no prefilter.
func Unfiltered(t testing.TB, p *pb.Waf) *Engine {
	e, err := build(p, nil, true)
	if err != nil {
		t.Fatal(err)
	}
	return e
}
