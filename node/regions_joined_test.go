//go:build integration

package node_test

import (
	"testing"

	"supercluster/federation"
	"supercluster/node"
	"supercluster/node/config"
	"supercluster/test/testutil/testdev"
)

func TestRegions_StartJoined(t *testing.T) {
	d := testdev.StartFederation(t, 3, nil)
	for _, r := range d.All {
		// Outside dev mode, and with a public federation port, unlisted callers are only readers.
		c := config.Server{Listen: config.Listen{Federation: "192.0.2.1:8302"}, Operators: []string{"root@listed"}}
		mayAdopt := node.MayAdopt(c, r.Running())
		if !mayAdopt(&federation.ForwardedCall{RuleName: "listed", Principal: "root", Tenant: 2}) {
			t.Errorf("%s does not follow a listed operator in a tenant that is not shared", r.Config.Region)
		}
		for _, other := range d.All {
			for tenant, want := range map[uint32]bool{1: r != other, 2: false} {
				call := &federation.ForwardedCall{Origin: other.Running().Identity.RegionID, Principal: "ops", Tenant: tenant}
				if got := mayAdopt(call); got != want {
					t.Errorf("%s follows %s in tenant %d: %t, want %t", r.Config.Region, other.Config.Region, tenant, got, want)
				}
			}
		}
	}
}
