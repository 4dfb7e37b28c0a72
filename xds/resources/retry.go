package resources

import (
	"cmp"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

// answers are the statuses that a retry may follow, by pb.RetryOn.
var answers = [...]struct {
	http uint32
	grpc string
}{
	pb.RetryOn_RETRY_ON_UNAVAILABLE:        {503, "unavailable"},
	pb.RetryOn_RETRY_ON_RESOURCE_EXHAUSTED: {429, "resource-exhausted"},
	pb.RetryOn_RETRY_ON_DEADLINE_EXCEEDED:  {504, "deadline-exceeded"},
	pb.RetryOn_RETRY_ON_INTERNAL:           {500, "internal"},
	pb.RetryOn_RETRY_ON_CANCELLED:          {499, "cancelled"},
	pb.RetryOn_RETRY_ON_BAD_GATEWAY:        {502, ""},
}

// statuses returns the statuses that a policy names, those of HTTP and those of gRPC.
func statuses(r *pb.Retry) (http []uint32, grpc []string) {
	for _, on := range r.GetOn() {
		if int(on) >= len(answers) { // of a later version
			continue
		}
		http = append(http, answers[on].http)
		if name := answers[on].grpc; name != "" {
			grpc = append(grpc, name)
		}
	}
	return http, grpc
}

// entries returns the entries of a route. Where it takes safe methods and others, these have one of their own, which comes first: they are
// retried less often.
func (usual retries) entries(out *routev3.Route, r ir.Route) []*routev3.Route {
	action := out.GetRoute()
	if action == nil {
		return []*routev3.Route{out}
	}
	p, try := r.Policies.Resilience.GetRetry(), limits(r).GetTry()
	if len(action.GetHashPolicy()) > 0 && r.Tiered {
		usual = usual.hashed()
	}
	safe, others := methods(r)
	if p.GetAllMethods() {
		safe, others = true, false
	}
	var all []*routev3.Route
	if others {
		other := out
		if safe {
			other = proto.CloneOf(out)
			other.Match = unsafe(out.GetMatch())
		}
		if policy := tuned(usual.any, p, try, r.GRPC()); policy != usual.any || usual.own { // which the virtual host has
			other.GetRoute().RetryPolicy = policy
		}
		if r.GRPC() {
			other.GetRoute().HedgePolicy = hedge(p)
		}
		all = append(all, other)
	}
	if safe {
		action.RetryPolicy, action.HedgePolicy = tuned(usual.safe, p, try, true), hedge(p)
		all = append(all, out)
	}
	return all
}

// hashed returns the policies for a route that balances by a hash. Each retry walks the same part of the ring, so it
// must go far enough to find an instance of a region with a small share.
func (usual retries) hashed() retries {
	const hostAttempts = 500
	r := retries{any: proto.CloneOf(usual.any), safe: proto.CloneOf(usual.safe), own: true}
	r.any.HostSelectionRetryMaxAttempts, r.safe.HostSelectionRetryMaxAttempts = hostAttempts, hostAttempts
	return r
}

// methods reports whether a route takes safe methods, and others. Calls of gRPC are none that may be sent again.
func methods(r ir.Route) (safe, others bool) {
	all := r.Rule.GetMatch().GetMethods()
	if r.GRPC() || len(all) == 0 {
		return !r.GRPC(), true
	}
	isSafe := func(method string) bool { return slices.Contains(safeMethods, method) }
	return slices.ContainsFunc(all, isSafe), slices.ContainsFunc(all, func(method string) bool { return !isSafe(method) })
}

// tuned returns a retry policy with what a resilience policy changes. answered: also answers are a reason to retry.
func tuned(usual *routev3.RetryPolicy, p *pb.Retry, try *durationpb.Duration, answered bool) *routev3.RetryPolicy {
	if p == nil && try.AsDuration() == 0 {
		return usual
	}
	out := proto.CloneOf(usual)
	if try.AsDuration() > 0 {
		out.PerTryTimeout = try
	}
	if p != nil && p.Attempts != nil {
		out.NumRetries = wrapperspb.UInt32(p.GetAttempts())
	}
	out.RetryBackOff = backOff(p)
	if http, grpc := statuses(p); answered && len(http) > 0 {
		out.RetryOn = strings.Join(append([]string{out.GetRetryOn(), "retriable-status-codes"}, grpc...), ",")
		out.RetriableStatusCodes = http
	}
	return out
}

func backOff(p *pb.Retry) *routev3.RetryPolicy_RetryBackOff {
	if p.GetBackoff() == nil {
		return nil
	}
	return &routev3.RetryPolicy_RetryBackOff{BaseInterval: p.GetBackoff()}
}

// hedge makes an attempt go on when its time is over and the next one begins.
func hedge(p *pb.Retry) *routev3.HedgePolicy {
	if !p.GetHedge() {
		return nil
	}
	return &routev3.HedgePolicy{HedgeOnPerTryTimeout: true}
}

// limits returns the time limits of a route: its own, then those of its policies.
func limits(r ir.Route) *pb.Timeouts {
	own, policy := r.Rule.GetTimeouts(), r.Policies.Resilience.GetTimeouts()
	switch {
	case ir.TimeoutsLocked(r.Policies.Resilience):
		return policy
	case own == nil || policy == nil:
		return cmp.Or(own, policy)
	}
	return &pb.Timeouts{
		Total: cmp.Or(own.GetTotal(), policy.GetTotal()), Idle: cmp.Or(own.GetIdle(), policy.GetIdle()), Try: cmp.Or(own.GetTry(), policy.GetTry()),
	}
}
