package ir

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func TestPolicyWarnings(t *testing.T) {
	p := &pb.Resilience{
		Balance: &pb.Balance{Policy: pb.BalancePolicy_BALANCE_POLICY_MAGLEV, Hash: &pb.Hash{Header: "x-user"}},
		Breaker: &pb.Breaker{Ratio: 50},
		Bounds:  &pb.Bounds{Requests: proto.Uint32(5), Pending: proto.Uint32(5)},
	}
	ignored := []string{"ignored by gRPC clients: balance.policy: they use ring_hash instead of maglev", "ignored by gRPC clients: bounds.pending"}
	noService := `there is no service "web": the policy takes effect once it is created`
	for _, tt := range []struct {
		name   string
		kind   pb.TargetKind
		target Target
		want   []string
	}{
		{"a service", pb.TargetKind_TARGET_KIND_SERVICE, Target{Known: true}, ignored},
		{"one of plain HTTP", pb.TargetKind_TARGET_KIND_SERVICE, Target{Known: true, Protocol: pb.Protocol_PROTOCOL_HTTP}, nil},
		{"none", pb.TargetKind_TARGET_KIND_SERVICE, Target{}, append([]string{noService}, ignored...)},
		{"a namespace", pb.TargetKind_TARGET_KIND_NAMESPACE, Target{}, ignored},
		{"a route", pb.TargetKind_TARGET_KIND_ROUTE, Target{}, nil},
		{"no gateway", pb.TargetKind_TARGET_KIND_GATEWAY, Target{}, []string{`there is no gateway "web": the policy takes effect once it is created`}},
	} {
		p.Target = &pb.Target{Kind: tt.kind, Name: "web"}
		has := func(kind record.Kind, _ string) bool { return kind == record.KindRoute }
		got := fault.Texts(PolicyWarnings(p, func(string, string) Target { return tt.target }, has))
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
