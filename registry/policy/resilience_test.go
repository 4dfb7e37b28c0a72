package policy_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func TestPutResilience(t *testing.T) {
	const field = "resilience"
	service, route := pb.TargetKind_TARGET_KIND_SERVICE, pb.TargetKind_TARGET_KIND_ROUTE
	second := durationpb.New(time.Second)
	user := &pb.Hash{Header: "x-user"}
	unavailable := []pb.RetryOn{pb.RetryOn_RETRY_ON_UNAVAILABLE}
	for _, tt := range []struct {
		name  string
		kind  pb.TargetKind
		in    *pb.Resilience
		field string // below resilience
		text  string
	}{
		{"nothing", service, &pb.Resilience{}, "", "has no settings"},
		{"a target that it does not have", pb.TargetKind_TARGET_KIND_LISTENER, &pb.Resilience{}, ".target.kind", "cannot target a listener"},
		{"outliers instead of a breaker of the namespace", service, &pb.Resilience{Breaker: &pb.Breaker{}, Outliers: &pb.Outliers{Failures: 3}}, "", ""},
		{"half-open calls", service, &pb.Resilience{Breaker: &pb.Breaker{HalfOpen: 3}}, ".breaker.half_open", "use probe: gradual"},
		{"a breaker and outliers", service, &pb.Resilience{Breaker: &pb.Breaker{Failures: 3}, Outliers: &pb.Outliers{Failures: 3}}, ".outliers", "cannot be combined with breaker"},
		{"a minimum of no ratio", service, &pb.Resilience{Outliers: &pb.Outliers{MinRequests: 5}}, ".outliers.min_requests", "without a ratio"},
		{"a short recovery", service, &pb.Resilience{Breaker: &pb.Breaker{Recovery: durationpb.New(time.Millisecond)}}, ".breaker.recovery", "below the minimum of 1s"},
		{"ring hash of nothing", service, &pb.Resilience{Balance: &pb.Balance{Policy: pb.BalancePolicy_BALANCE_POLICY_RING_HASH}}, ".balance.hash", "specify the hash key for session affinity"},
		{"an empty hash", service, &pb.Resilience{Balance: &pb.Balance{Hash: &pb.Hash{}}}, ".balance.hash", "does not specify a hash key"},
		{"a hash for random", service, &pb.Resilience{Balance: &pb.Balance{Policy: pb.BalancePolicy_BALANCE_POLICY_RANDOM, Hash: user}}, ".balance.hash", "use ring_hash or maglev"},
		{"a slow start of a hash", service, &pb.Resilience{Balance: &pb.Balance{Hash: user, SlowStart: second}}, ".balance.slow_start", "is only valid for round_robin"},
		{"a header with a space", service, &pb.Resilience{Balance: &pb.Balance{Hash: &pb.Hash{Header: "x user"}}}, ".balance.hash.header", "not a valid header name"},
		{"a cookie with a semicolon", service, &pb.Resilience{Balance: &pb.Balance{Hash: &pb.Hash{Cookie: "a;b"}}}, ".balance.hash.cookie", "not a valid cookie name"},
		{"a time of no cookie", service, &pb.Resilience{Balance: &pb.Balance{Hash: &pb.Hash{Source: true, Ttl: second}}}, ".balance.hash.ttl", "requires cookie"},
		{"hedging without a time", service, &pb.Resilience{Retry: &pb.Retry{Hedge: true}}, ".timeouts.try", "hedging starts"},
		{"never, on an answer", service, &pb.Resilience{Retry: &pb.Retry{Attempts: proto.Uint32(0), On: unavailable}}, ".retry.attempts", "remove either attempts"},
		{"a negative queue timeout", service, &pb.Resilience{Bounds: &pb.Bounds{QueueTimeout: durationpb.New(-1)}}, ".bounds.queue_timeout", "below the minimum of 1ms"},
		{"a disabled queue", service, &pb.Resilience{Bounds: &pb.Bounds{QueueTimeout: durationpb.New(0)}}, "", ""},
		{"a short backoff", service, &pb.Resilience{Retry: &pb.Retry{Backoff: durationpb.New(1)}}, ".retry.backoff", "below the minimum of 1ms"},
		{"an attempt exceeds the total timeout", service, &pb.Resilience{Timeouts: &pb.Timeouts{Total: second, Try: durationpb.New(time.Minute)}}, ".timeouts.try", "exceeds the total timeout"},
		{"retries of a route", route, &pb.Resilience{Retry: &pb.Retry{On: unavailable}, Balance: &pb.Balance{Hash: user}}, "", ""},
		{"a breaker of a route", route, &pb.Resilience{Breaker: &pb.Breaker{}}, ".breaker", "move it to a policy for the service"},
		{"a budget of a route", route, &pb.Resilience{Retry: &pb.Retry{Budget: proto.Uint32(5)}}, ".retry.budget", "all requests to a service share this setting"},
	} {
		tt.in.Name, tt.in.Target = "web", &pb.Target{Kind: tt.kind, Name: "web"}
		_, err := put(&pb.Resource{Value: &pb.Resource_Resilience{Resilience: tt.in}})
		t.Run(tt.name, func(t *testing.T) { wantFault(t, err, fault.Invalid, field+tt.field, tt.text) })
	}
	in := &pb.Resource{Value: &pb.Resource_Resilience{Resilience: &pb.Resilience{
		Name: "web", Target: &pb.Target{Kind: service, Name: "web"}, Balance: &pb.Balance{Policy: pb.BalancePolicy_BALANCE_POLICY_LEAST_CONNECTIONS},
	}}}
	out, err := put(in)
	if got := out.(*pb.Resilience).GetBalance().GetPolicy(); err != nil || got != pb.BalancePolicy_BALANCE_POLICY_LEAST_REQUEST {
		t.Errorf("least connections are stored as %v, %v", got, err)
	}
}
