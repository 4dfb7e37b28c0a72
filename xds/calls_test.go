package xds

import (
	"testing"

	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/figures"
)

// The destination of a report is an identity that the credential allows, not whatever the proxy claims.
func TestCalls_ReporterNeedsTheIdentity(t *testing.T) {
	m := newMeshRig(t)
	c := &client{namespace: registry.NamespaceOf("", ""), claim: meshClaim{service: "db"}}
	for role, want := range map[access.Role]bool{access.RoleProxy: false, access.RoleReader: false, access.RoleDev: true} {
		var proxy figures.Proxy
		m.followCalls(t.Context(), access.Principal{Name: "p", Role: role}, c, &proxy)
		if got := proxy.Follower != nil; got != want || (proxy.Skipped != nil) != want {
			t.Errorf("role %v: the reports count: %t, want %t", role, got, want)
		}
	}
}
