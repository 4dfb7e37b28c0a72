package xds

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

func TestProxies_DescribeTheirListeners(t *testing.T) {
	_, b := sidecarBench(t)
	describe := func(d *driver) *pb.Proxy {
		st := &stream{server: &Server{}}
		st.session.Store(d.s)
		return st.proxy(time.Now())
	}
	n := testxds.Node(ir.RoleEdge)
	if p := describe(b.connectNode(n, true)); p.GetListen() != "127.0.0.1:10000" || p.GetGateway() != "" {
		t.Errorf("an edge is shown as %v", p)
	}
	n.Metadata.Fields[resources.MetadataGateway] = structpb.NewStringValue("front")
	if p := describe(b.connectNode(n, true)); p.GetListen() != "" || p.GetGateway() != "front" {
		t.Errorf("a proxy of a gateway is shown as %v", p)
	}
	p := describe(b.connectSidecar(nil, "web", resources.MetadataUpstreams, "db=5432,cache.other.admin=127.0.0.2:6379"))
	want := []string{"db=127.0.0.1:5432", "cache.other.admin=127.0.0.2:6379"}
	if p.GetListen() != "" || p.GetService() != "web" || !slices.Equal(p.GetUpstreams(), want) {
		t.Errorf("a sidecar is shown as %v", p)
	}
}
