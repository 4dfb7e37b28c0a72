package native

import (
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/memregion"
)

// onePeer is a federation in which dc2 serves one namespace, and receives one kind.
type onePeer struct {
	Federation
	namespace, kind string
}

func (p onePeer) Placements(func(uint32) string) ([]*pb.Placement, error) {
	return []*pb.Placement{{Tenant: "default", Namespace: p.namespace}}, nil
}

func (p onePeer) PeersFederating(_ uint32, namespace string) ([]string, error) {
	return map[string][]string{p.namespace: {"dc2"}}[namespace], nil
}

func (p onePeer) ChannelList() ([]*pb.ChannelStatus, error) {
	return []*pb.ChannelStatus{{Own: true, Channel: &pb.Channel{Class: "config", Selector: []*pb.Term{{Kind: p.kind}}}}}, nil
}

func meshView(t *testing.T) (v *registry.View, mesh, intention *pb.Resource) {
	const deny = pb.IntentionAction_INTENTION_ACTION_DENY
	mesh = registry.ResourceOf(record.KindMesh, &pb.MeshPolicy{Name: "all", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_TENANT}, DefaultAction: deny})
	intention = registry.ResourceOf(record.KindIntention, &pb.Intention{Name: "no-web", Source: "web", Destination: "db", Action: deny})
	v, _, err := memregion.New(t).View().With([]*pb.Resource{mesh, intention})
	if err != nil {
		t.Fatal(err)
	}
	return v, mesh, intention
}

func TestInboundKinds_RegionWarnings(t *testing.T) {
	v, mesh, intention := meshView(t)
	placement := func(namespace string) *pb.Resource {
		return registry.ResourceOf(record.KindPlacement, &pb.Placement{Namespace: namespace, Home: "dc1"})
	}
	const noMesh, noIntention, onlyHere = `no channel sends mesh "all"`, `no channel sends intention "no-web"`, `tenant-wide mesh "all" applies only in`
	for _, tt := range []struct {
		written         *pb.Resource
		federated, sent string
		want            []string
	}{
		{intention, "default", "route", []string{noIntention}},
		{intention, "default", "intention", nil},
		{intention, "cart", "route", nil},
		{mesh, "default", "route", []string{noMesh}},
		{mesh, "default", "mesh", nil},
		{mesh, "cart", "mesh", []string{onlyHere}},
		{placement("default"), "default", "route", []string{noMesh, noIntention}},
		{placement("cart"), "cart", "mesh", []string{onlyHere}},
	} {
		api := &API{cfg: Config{Federation: onePeer{namespace: tt.federated, kind: tt.sent}}}
		if got := api.regionWarnings(v, tt.written); !slices.EqualFunc(got, tt.want, strings.HasPrefix) {
			t.Errorf("%v, with %s federated and %s sent: got %q, want %q", tt.written, tt.federated, tt.sent, got, tt.want)
		}
	}
}

func TestInboundKinds_Status(t *testing.T) {
	v, _, _ := meshView(t)
	r := v.ProxyRecords(registry.NamespaceOf("", ""), []record.Kind{record.KindIntention})[0]
	for _, alone := range []bool{false, true} {
		got := proxyService{api: &API{}}.statusOf(t.Context(), v, r, alone)
		if got.GetState() != pb.TrafficState_TRAFFIC_STATE_TARGET_MISSING || (len(got.GetWarnings()) > 0) != alone {
			t.Errorf("alone %v: got %v", alone, got)
		}
	}
}

func TestInboundKinds_HaveNoRollouts(t *testing.T) {
	for kind, want := range map[string]string{"mesh": "has no rollouts", "intention": "has no rollouts", "route": "is not a traffic", "nothing": "is not a traffic"} {
		if _, err := rolloutKinds(kind, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", kind, err, want)
		}
	}
}

// someEndpoints is a onePeer whose channel selects the endpoints with some prefixes.
type someEndpoints struct {
	onePeer
	prefixes []string
}

func (p someEndpoints) ChannelList() ([]*pb.ChannelStatus, error) {
	channel := &pb.Channel{Class: "endpoints"}
	for _, prefix := range p.prefixes {
		channel.Selector = append(channel.Selector, &pb.Term{Name: prefix})
	}
	return []*pb.ChannelStatus{{Own: true, Channel: channel}}, nil
}

func TestChannel_WarnsOfMissingNodes(t *testing.T) {
	r := memregion.NewWith(t, memregion.Config{Level: record.FeatureLevel})
	node := &pb.Instance{Service: "catalog-nodes", Id: "n1", Address: "10.0.0.2", ConsulNode: &pb.ConsulNode{Name: "n1"}}
	op, _, err := registry.NewDraft(r.View(), false, registry.Write{}).Put(registry.ItemOf(record.KindInstance, node))
	r.Must(op, err)
	for prefixes, want := range map[string]int{"": 0, "web/": 1, "web/ catalog-nodes/": 0} {
		api := &API{cfg: Config{Federation: someEndpoints{onePeer{namespace: "default"}, strings.Fields(prefixes)}, Views: r.Views()}}
		if got := api.channelWarnings(); len(got) != want {
			t.Errorf("%q: %q", prefixes, got)
		}
	}
}
