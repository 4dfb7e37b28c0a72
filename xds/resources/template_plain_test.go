package resources

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// Servers must agree on the bytes and the version of a resource, whether or not they built it in a large batch.
func TestBatches_CopyWhatTheyWouldBuild(t *testing.T) {
	has := func(cluster string) bool { return cluster != "web" }
	same := func(want *Resource, err error) func(*Resource, error) {
		return func(got *Resource, failed error) {
			t.Helper()
			if err != nil || failed != nil || got.Name != want.Name || got.Missing != want.Missing || !bytes.Equal(got.Delta, want.Delta) {
				t.Fatalf("got %+v, %v, want %+v, %v", got, failed, want, err)
			}
		}
	}
	for _, d := range []Dialect{{}, {Workload: true}, {Builtin: true, Workload: true}, {Stats: StatsRoutes}} {
		for flags := range 32 {
			w, err := d.HostWriter([]ir.Role{ir.RoleSidecar, ir.RoleEdge}[flags&1], "shop")
			if err != nil {
				t.Fatal(err)
			}
			hosts, clusters := w.Batch(has), new(ClusterBatch)
			names := []string{"db", "db.shop", "db.shop.admin", "db@east", "web", envoyconf.ServerClusterName, "longer-than-a-placeholder"}
			for _, name := range slices.Repeat(names, 4) {
				c := ir.Cluster{Name: name, Protocol: pb.Protocol_PROTOCOL_HTTP, Tiered: flags&2 != 0, Sidecars: flags&4 != 0}
				if flags&8 != 0 {
					c.Protocol = pb.Protocol_PROTOCOL_GRPC
				}
				if flags&16 != 0 {
					c.Peer = &ir.Peer{ServerName: name + ".mesh", IDs: []string{"spiffe://east/" + name, "spiffe://west/" + name}}
				}
				same(EnvoyCluster(c))(clusters.EnvoyCluster(c))
				h := ir.Host{Name: fmt.Sprint("service:", name), Domains: []string{name, name + ".shop"}, Routes: []ir.Route{ir.ToCluster(c)}}
				same(w.VirtualHost(h, has))(hosts.VirtualHost(h))
			}
			if slices.Contains(clusters.plain.templates, nil) || len(clusters.plain.templates) == 0 || hosts.plain.templates[0] == nil {
				t.Errorf("%+v, flags %b: plain resources have no template", d, flags)
			}
		}
	}
}
