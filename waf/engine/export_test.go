package engine

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

// ForSeeds runs a test with one seed, or with as many as SUPERCLUSTER_WAF_SEEDS specifies.
func ForSeeds(t *testing.T, test func(*testing.T, *rand.Rand)) {
	seeds, _ := strconv.ParseUint(os.Getenv("SUPERCLUSTER_WAF_SEEDS"), 10, 64)
	for seed := range max(1, seeds) {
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
