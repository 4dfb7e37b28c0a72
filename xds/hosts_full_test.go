//go:build full

package xds

import (
	"testing"

	"supercluster/xds/ir"
)

func TestHosts_ARouteChangeCostsTheSameInALargeTable(t *testing.T) {
	for _, role := range []ir.Role{ir.RoleEdge, ir.RoleSidecar} {
		built, bytes := routeCost(t, role, 1_000)
		builtLarge, bytesLarge := routeCost(t, role, 10_000)
		if built != 1 || builtLarge != 1 || bytes == 0 || bytesLarge != bytes {
			t.Errorf("%s: with 1,000 routes %d resources are built and %d bytes sent, with 10,000 %d and %d", role, built, bytes, builtLarge, bytesLarge)
		}
	}
}
