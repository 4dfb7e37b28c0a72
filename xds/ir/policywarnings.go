package ir

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/merging"
	"supercluster/xds/wording"
)

// PolicyWarnings returns messages for users about what a traffic policy does not do: its target is not there, or some clients do not honour
// all of it. targets tells of services, and has of the routes and gateways of its namespace.
func PolicyWarnings(p registry.TrafficPolicy, targets Targets, has func(kind record.Kind, name string) bool) []fault.Warning {
	kind, name := record.Kind(0), p.GetTarget().GetName()
	t := Target{Known: true}
	switch p.GetTarget().GetKind() {
	case pb.TargetKind_TARGET_KIND_SERVICE:
		kind, t = record.KindService, targets("", name)
	case pb.TargetKind_TARGET_KIND_ROUTE:
		kind, t.Known = record.KindRoute, has(record.KindRoute, name)
	case pb.TargetKind_TARGET_KIND_GATEWAY:
		kind, t.Known = record.KindGateway, has(record.KindGateway, name)
	case pb.TargetKind_TARGET_KIND_LISTENER:
		kind, name = record.KindGateway, p.GetTarget().GetGateway()
		t.Known = has(record.KindGateway, name)
	}
	var all []fault.Warning
	if !t.Known {
		text := fmt.Sprintf("there is no %s %q: the policy takes effect once it is created", kind.Name(), name)
		all = append(all, fault.Warning{Text: text})
	}
	switch p := p.(type) {
	case *pb.Transform:
		all = append(all, fault.Warnings(extProcWarnings(p.GetExtProc(), targets), cacheWarnings(p.GetCache()))...)
	case *pb.Access:
		all = slices.Concat(all, authServiceWarnings(p, targets), fault.Warnings(accessWarnings(p, targets)))
	case *pb.Telemetry:
		all = append(all, fault.Warnings(collectorWarnings(p, targets))...)
	case *pb.Limit:
		all = append(all, fault.Warnings(merging.LimitWarnings(p))...)
	case *pb.Waf:
		all = append(all, fault.WarningsFor(fault.OtherClients, wafWarnings(p, targets)...)...)
	}
	all = append(all, fault.Warnings(wording.TextWarnings(p))...)
	if t.Protocol == pb.Protocol_PROTOCOL_HTTP || t.Protocol == pb.Protocol_PROTOCOL_TCP {
		return all // no gRPC client calls it
	}
	return append(all, fault.WarningsFor(fault.OtherClients, IgnoredByGRPC(p)...)...)
}

// IgnoredByGRPC lists what gRPC clients without a proxy ignore of a traffic policy. They come by no
// gateway; for the routes that they use see callGaps.
func IgnoredByGRPC(p registry.TrafficPolicy) []string {
	switch p.GetTarget().GetKind() {
	case pb.TargetKind_TARGET_KIND_ROUTE, pb.TargetKind_TARGET_KIND_GATEWAY, pb.TargetKind_TARGET_KIND_LISTENER:
		return nil
	}
	var all []string
	switch p := p.(type) {
	case *pb.Resilience:
		all = ignoredResilience(p)
	case *pb.Transform, *pb.Telemetry, *pb.Waf, *pb.Limit, *pb.Access:
		return []string{"gRPC clients that connect without a proxy ignore this policy"}
	}
	for n := range all {
		all[n] = "ignored by gRPC clients: " + all[n]
	}
	return all
}

func ignoredResilience(p *pb.Resilience) []string {
	var all []string
	for _, part := range []struct {
		there bool
		text  string
	}{
		{p.GetBalance().GetPolicy() == pb.BalancePolicy_BALANCE_POLICY_LEAST_REQUEST || p.GetBalance().GetPolicy() == pb.BalancePolicy_BALANCE_POLICY_LEAST_CONNECTIONS, "balance.policy: clients other than Go use round_robin instead of least_request"},
		{p.GetBalance().GetPolicy() == pb.BalancePolicy_BALANCE_POLICY_RANDOM, "balance.policy: they use round_robin instead of random"},
		{p.GetBalance().GetPolicy() == pb.BalancePolicy_BALANCE_POLICY_MAGLEV, "balance.policy: they use ring_hash instead of maglev"},
		{p.GetBalance().GetHash().GetCookie() != "", "balance.hash.cookie"},
		{p.GetBalance().GetSlowStart() != nil, "balance.slow_start"},
		{slices.Contains(p.GetRetry().GetOn(), pb.RetryOn_RETRY_ON_BAD_GATEWAY), "retry.on: bad_gateway is not a gRPC status"},
		{p.GetRetry().GetBudget() != 0, "retry.budget"},
		{p.GetRetry().GetHedge(), "retry.hedge"},
		{p.GetTimeouts().GetIdle() != nil, "timeouts.idle"},
		{p.GetTimeouts().GetTry() != nil, "timeouts.try"},
		{countsInRow(p.GetBreaker()), "breaker.failures: they support only a ratio"},
		{p.GetBreaker().GetProbe() != 0, "breaker.probe: all requests resume at once after the recovery time"},
		{countsInRow(p.GetOutliers()), "outliers.failures: they support only a ratio"},
		{p.GetBounds().GetConnections() != 0, "bounds.connections"},
		{p.GetBounds().GetPending() != 0, "bounds.pending"},
		{p.GetBounds().GetPerInstance() != 0, "bounds.per_instance"},
		{p.GetBounds().GetQueueTimeout().AsDuration() > 0, "bounds.queue_timeout"},
		{ProxyCheckOf(p) != nil, "proxy_check"},
	} {
		if part.there {
			all = append(all, part.text)
		}
	}
	return all
}

// countsInRow reports whether a breaker or outliers go by failures in a row.
func countsInRow(m interface {
	proto.Message
	GetFailures() uint32
	GetRatio() uint32
},
) bool {
	return proto.Size(m) > 0 && (m.GetFailures() > 0 || m.GetRatio() == 0)
}
