package node

import "testing"

func TestSharedAccess_Retirement(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	ci := dc1.token("ci", "dc2,dc3")
	dc1.run("token create local")
	dc1.run(dc1.applying(sharedRole("config"), sharedBinding("deployers", "deploy", "ci")))
	dc2.lists(ci, "config", tokenAllowed)

	// The members copy the namespace, so it can move too.
	dc1.run("namespace create late")
	dc1.run("namespace federate late --home dc1")
	dc1.run("config put limit ten -n late")
	for _, s := range []sharingSite{dc2, dc3} {
		s.prints("config ls -n late", "limit")
	}
	// A script that sets up each dev region still works.
	dc2.run("namespace create late --description mine")
	dc2.run("namespace federate late --home dc1")
	dc2.run("namespace ls", "mine")
	dc2.run("!namespace create late", "already exists")
	dc2.run("!namespace create default", "already exists")

	for _, flag := range []string{"--dry-run", ""} {
		dc1.run("region retire dc1 --to dc2 "+flag, "to dc2: 1 shared token of tenant default: ci@dc1\n", "deploy@dc1\n", "deployers@dc1\n")
	}
	for _, s := range []sharingSite{dc1, dc2, dc3} {
		s.lists(ci, "config", tokenAllowed)
	}
	dc2.run("token revoke ci@dc1")
	dc3.lists(ci, "config", tokenRejected)
	dc2.run("config put limit eleven -n late --no-forward")
	dc1.prints("federation status", "this region is retired")
}
