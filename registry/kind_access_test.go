package registry

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// A region on release 0.2.0 does not know deny rules, so it must not admit anyone.
func TestAccess_DenyRulesAreGuarded(t *testing.T) {
	for _, allow := range [][]*pb.AccessRule{nil, {{Methods: []string{"GET"}}}} {
		s := newStore(t)
		written := &pb.Access{
			Name: "a", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, Allow: allow, Deny: []*pb.AccessRule{{Clients: []string{"192.0.2.0/24"}}},
		}
		op, _, err := PutResourceOp(s.view, ResourceOf(record.KindAccess, written), Condition{}, Write{})
		if err != nil || op.Level() != record.LevelHardened {
			t.Fatalf("level %d, %v", op.Level(), err)
		}
		stored := &record.Record{Key: op.Txn.Then[0].Key, Value: op.Txn.Then[0].Value}
		older := new(pb.Access)
		if err := proto.Unmarshal(stored.Value, older); err != nil || len(older.GetAllow()) != 1 || older.GetAllow()[0].GetClients()[0] != "0.0.0.0/32" {
			t.Errorf("an older server reads %v, %v", older, err)
		}
		s.must(t, op)
		inView, _ := s.view.TrafficPolicyFor(record.KindAccess, NamespaceOf(DefaultTenant, DefaultNamespace).Target(pb.TargetKind_TARGET_KIND_NAMESPACE, ""))
		candidate, _ := decodePolicy("access", stored.Value)
		row := KindOf(record.KindAccess)
		for _, m := range []proto.Message{inView.Policy, candidate, row.Resource.show(s.view, NamespaceKey{}, stored), row.Watch.value("", NamespaceKey{}, stored)} {
			setPlace(m, NamespaceKey{}, "a")
			if !proto.Equal(m, written) {
				t.Errorf("read %v, want %v", m, written)
			}
		}
	}
}

func TestForwardingSettings_RequireLevel7(t *testing.T) {
	all := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}
	for _, r := range []*pb.Resource{
		ResourceOf(record.KindAccess, &pb.Access{Name: "a", Target: all, External: &pb.ExternalAuthorization{Service: "a", Path: "/", SendAll: true}}),
		ResourceOf(record.KindAccess, &pb.Access{Name: "a", Target: all, External: &pb.ExternalAuthorization{Service: "a", Path: "/", Headers: map[string]string{"Host": "a"}}}),
		ResourceOf(record.KindAccess, &pb.Access{Name: "a", Target: all, External: &pb.ExternalAuthorization{Service: "a", Path: "/", Headers: map[string]string{":method": "GET"}}}),
		ResourceOf(record.KindTransform, &pb.Transform{Name: "a", Target: all, ForwardBody: pb.BodyForwarding_BODY_FORWARDING_BUFFER}),
		ResourceOf(record.KindResilience, &pb.Resilience{Name: "a", Target: all, Outliers: &pb.Outliers{IgnoreResponses: new(true)}}),
		ResourceOf(record.KindGateway, &pb.Gateway{Name: "a", Listeners: []*pb.GatewayListener{{Name: "a", Port: 80, NormalizeSlashes: true, KeepSlashes: true}}}),
		ResourceOf(record.KindGateway, &pb.Gateway{Name: "a", Listeners: []*pb.GatewayListener{{Name: "a", Port: 80, MaxConnections: 1}}}),
		ResourceOf(record.KindResilience, &pb.Resilience{Name: "a", Target: all, Bounds: &pb.Bounds{PerInstance: new(uint32(1))}}),
		ResourceOf(record.KindResilience, &pb.Resilience{Name: "a", Target: all, Bounds: &pb.Bounds{QueueTimeout: &durationpb.Duration{}}}),
		ResourceOf(record.KindLimit, &pb.Limit{Name: "a", Target: all, Rates: []*pb.Rate{{Requests: 1, Delay: &durationpb.Duration{Seconds: 1}}}}),
		ResourceOf(record.KindLimit, &pb.Limit{Name: "a", Target: all, Scope: pb.LimitScope_LIMIT_SCOPE_GLOBAL, Connections: &pb.ConnectionLimit{Max: 1, Queue: 1}}),
		ResourceOf(record.KindConsumer, &pb.Consumer{Name: "a", PasswordHash: "$apr1$abcdefgh$abcdefghijklmnopqrstuv"}),
		ResourceOf(record.KindService, &pb.Service{Name: "a", PrivateConnections: true}),
		ResourceOf(record.KindRoute, &pb.Route{Name: "a", Hosts: []string{"a"}, Service: "a", Rewrite: &pb.Rewrite{Regex: "^/$", Substitution: "/?a", AppendQuery: true}}),
	} {
		if op, _, err := PutResourceOp(newStore(t).view, r, Condition{}, Write{}); err != nil || op.Level() != record.LevelRecovery {
			t.Errorf("%v: level %d, %v", r, op.Level(), err)
		}
	}
}
