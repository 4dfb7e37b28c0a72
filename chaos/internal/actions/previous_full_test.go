//go:build full

package actions

import (
	"os"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/operator"
)

// Release 0.5.0 has two faults that lose data. A change of the generator may require other seeds.
func TestData_FindsTheFaultsOfThePreviousRelease(t *testing.T) {
	binary := need.Program(t, "make released", os.Getenv("PREVIOUS_SUPERCLUSTER"))
	for name, tt := range map[string]struct {
		seed uint64
		rule operator.Rule
		want string
	}{
		"turning the setting off makes a changed secret unreadable": {3047, operator.ServesData, `secret "web" was modified concurrently`},
		"the last copy of acknowledged writes is deleted":           {3002, operator.KeepsLastReplica, "us has deleted"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// The release has races that can fail a seed earlier, such as one that leaves a rolled-back group without a majority.
			for range 4 {
				err := run(t.Context(), binary, operator.Generate(tt.seed, true), time.Minute)
				if err == nil {
					t.Fatalf("seed %d passes", tt.seed)
				}
				t.Log(err)
				if strings.Contains(err.Error(), string(tt.rule)) && strings.Contains(err.Error(), tt.want) {
					return
				}
			}
			t.Errorf("seed %d does not violate %q with %q", tt.seed, tt.rule, tt.want)
		})
	}
}
