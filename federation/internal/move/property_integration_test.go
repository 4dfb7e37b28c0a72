//go:build integration

package move

import (
	"strings"
	"testing"

	"supercluster/test/testutil/scale"
)

func TestProperty_Protocol(t *testing.T) {
	seeds := scale.Seeds(t, 300)
	for _, c := range []struct {
		rules
		reaches string
	}{
		{rules{}, "move write"},
		{rules{takeovers: true}, "move write takeover superseded"},
		{rules{takeovers: true, force: true}, "move write takeover superseded forced decision loss"},
	} {
		counts := map[string]int{}
		for seed := range uint64(seeds) {
			if err := simulate(seed, c.rules, counts); err != nil {
				t.Fatalf("seed %d with %+v: %v", seed, c.rules, err)
			}
		}
		for event := range strings.FieldsSeq(c.reaches) {
			if counts[event] < seeds/10 {
				t.Errorf("the seeds of %+v rarely reach a %s: %v", c.rules, event, counts)
			}
		}
	}
}
