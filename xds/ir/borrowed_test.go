package ir

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/workload"
	"supercluster/xds/naming"
)

func TestBorrowed_InThisRegionAndAnother(t *testing.T) {
	for _, alias := range []uint32{record.ScopeRegion, 2} {
		f := newFixture(t)
		f.peers(1)
		marks := map[string]string{}
		register := func(service, identity string, port uint32) {
			k := record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindInstance, Scope: alias}
			k.Name = registry.InstanceName(service, "pod")
			f.put(k, 0, &pb.Instance{Address: "10.0.0.1", Port: port, SidecarPort: 21000, Identity: identity, Metadata: marks})
		}
		m := New("default", "dc1")
		m.SetTrust(&workload.Trust{Domains: []workload.Domain{{Name: "dc", Tenants: map[string]string{"default": "default"}}}})
		m.Step(f.view, f.reach, registry.Changes{All: true})
		name := naming.Name("db-rw", "default", "")
		check := func(what string, want bool) {
			t.Helper()
			f.step(m)
			if got := m.Endpoints(name).NeedServerName[netip.MustParseAddrPort("10.0.0.1:21000")]; got != want {
				t.Errorf("scope %d, %s: needs a server name: %t", alias, what, got)
			}
		}
		register("db-rw", "db", 80)
		check("db has no instance", true)
		c, _ := m.Cluster(name)
		if !slices.ContainsFunc(c.Peer.IDs, func(id string) bool { return strings.HasSuffix(id, "/db") }) {
			t.Errorf("scope %d: callers accept only %q", alias, c.Peer.IDs)
		}
		marks[registry.DefaultServiceMetadata] = "true"
		register("db-rw", "db", 80)
		check("db-rw is the default service", false)
		register("db", "", 80)
		check("db has the same port", false)
		register("db", "", 81)
		check("db has another port", true)
	}
}
