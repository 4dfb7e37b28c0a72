//go:build full

package runbook

import (
	"context"
	"os"
	"strings"
	"testing"

	"supercluster/internal/testutil/need"
	"supercluster/internal/testutil/procs"
)

// Release 0.4.0 would grant its own locks in a surviving namespace, and could adopt it.
func TestSurvival_OlderRegionCannotJoin(t *testing.T) {
	released := os.Getenv("LEVEL7_SUPERCLUSTER")
	if _, err := os.Stat(released); err != nil {
		need.Missing(t, "LEVEL7_SUPERCLUSTER names no server of release 0.4.0: run `make released`")
	}
	r := newRig(t)
	r.deployHost("eu", 1, false)
	for _, name := range []string{"us", "ap"} {
		r.deployHost(name, 1, false)
		r.sh("eu", "supercluster federation invite --share default --out "+name+".invitation")
		r.sh(name, "supercluster federation join "+name+".invitation")
	}
	r.await("eu", "namespace federate default --home eu --survive region", "")

	r.sh("", released+" region init --name old --out identity-old")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	old, err := r.group.StartRegionAt(ctx, released, 1, procs.Place{
		Name: "old", Identity: r.path("identity-old"),
		Federation: func(int) (string, string, error) {
			address := r.freeAddress()
			return address, address, nil
		},
	})
	r.check(err)
	r.sh("", "supercluster context add old --server "+old.GRPC[0])
	r.await("old", "status -o json", `"feature_level": *7`)
	r.sh("us", "supercluster federation invite --share default --out old.invitation")
	out, err := r.try("old", "supercluster federation join old.invitation")
	if err == nil || !strings.Contains(out, "requires feature level 8") {
		t.Fatalf("the join ended with %v: %s", err, out)
	}
	if peers := r.sh("us", "supercluster region peer ls"); strings.Contains(peers, "old") {
		t.Errorf("the rejected region is a peer:\n%s", peers)
	}
}
