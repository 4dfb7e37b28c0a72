package main

import (
	"testing"

	"supercluster/federation"
)

func TestRegions_StartJoined(t *testing.T) {
	d, _ := startRegions(t, 3, nil)
	for _, r := range d.all {
		// Outside dev mode, and with a public federation port, unlisted callers are only readers.
		p := &process{federation: r.running().federation, live: r.running().live}
		p.config.Listen.Federation, p.config.Operators = "192.0.2.1:8302", []string{"root@listed"}
		if !p.mayAdopt(&federation.ForwardedCall{RuleName: "listed", Principal: "root", Tenant: 2}) {
			t.Errorf("%s does not follow a listed operator in a tenant that is not shared", r.config.Region)
		}
		for _, other := range d.all {
			for tenant, want := range map[uint32]bool{1: r != other, 2: false} {
				call := &federation.ForwardedCall{Origin: other.running().identity.RegionID, Principal: "ops", Tenant: tenant}
				if got := p.mayAdopt(call); got != want {
					t.Errorf("%s follows %s in tenant %d: %t, want %t", r.config.Region, other.config.Region, tenant, got, want)
				}
			}
		}
	}
}
