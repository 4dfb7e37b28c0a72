package main

import (
	"testing"

	"supercluster/federation"
)

func TestRegions_StartJoined(t *testing.T) {
	d, _ := startRegions(t, 3, nil)
	for _, r := range d.all {
		for _, other := range d.all {
			for tenant, want := range map[uint32]bool{1: r != other, 2: false} {
				call := &federation.ForwardedCall{Origin: other.running().identity.RegionID, Principal: "ops", Tenant: tenant}
				if got := r.running().mayAdopt(call); got != want {
					t.Errorf("%s follows %s in tenant %d: %t, want %t", r.config.Region, other.config.Region, tenant, got, want)
				}
			}
		}
	}
}
