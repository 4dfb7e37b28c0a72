//go:build full

package move

import (
	"strings"
	"testing"
)

func TestProperty_FindsSeededFaults(t *testing.T) {
	for _, c := range []struct {
		rules
		want string
	}{
		{rules{resumeOnTimeout: true}, "two regions accept writes"},
		{rules{forgetRefusals: true}, "two regions accept writes"},
		{rules{acceptBehind: true}, "a move has set changes aside"},
		{rules{forgetRequests: true}, "applied is reported as failed"},
		{rules{takeovers: true, releaseLastChange: true}, "a condition matched"},
		{rules{takeovers: true, forgetVotes: true}, "chains compete"},
		{rules{takeovers: true, ignoreOutcomes: true}, "chains compete"},
		{rules{force: true, equalJumps: true}, "a condition matched"},
		{rules{force: true, ignoreLocal: true}, "a condition matched"},
		{rules{force: true, onlyHomesList: true}, "reached a survivor is lost"},
	} {
		found := false
		for seed := uint64(0); seed < 2000 && !found; seed++ {
			err := simulate(seed, c.rules, map[string]int{})
			found = err != nil && strings.Contains(err.Error(), c.want)
		}
		if !found {
			t.Errorf("no seed fails with %q under %+v", c.want, c.rules)
		}
	}
}
