package policy

import (
	"time"

	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// longest is the maximum for the durations of a resilience policy, other than timeouts.
const longest = time.Hour

// NormalizeResilience validates the settings of a resilience policy and replaces synonyms.
func NormalizeResilience(m *pb.Resilience) error {
	if m.GetBalance() == nil && m.GetRetry() == nil && m.GetTimeouts() == nil && m.GetBreaker() == nil && m.GetOutliers() == nil && m.GetBounds() == nil &&
		m.GetProxyCheck() == nil {
		return fault.Field("resilience", "has no settings").WithHint("set balance, retry, timeouts, breaker, outliers, bounds or proxy_check")
	}
	single := m.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_ROUTE || m.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_GATEWAY
	if single {
		if err := forSingleRequests(m); err != nil {
			return err
		}
	}
	if err := normalBalance(m.GetBalance(), single); err != nil {
		return err
	}
	if err := normalProxyCheck(m.GetProxyCheck()); err != nil {
		return err
	}
	if err := normalTimeouts("resilience.timeouts", m.GetTimeouts()); err != nil {
		return err
	}
	if b := m.GetBounds(); b.GetQueueTimeout().AsDuration() != 0 { // 0s disables the queue of a more general policy
		if err := valid.Duration("resilience.bounds.queue_timeout", &b.QueueTimeout, 0, time.Millisecond, maxWait); err != nil {
			return err
		}
	}
	if err := normalRetry(m.GetRetry(), m.GetTimeouts()); err != nil {
		return err
	}
	if proto.Size(m.GetBreaker()) > 0 && proto.Size(m.GetOutliers()) > 0 { // an empty message disables the setting of a more general policy
		return fault.Field("resilience.outliers", "cannot be combined with breaker, which also ejects individual instances").
			WithHint("remove breaker, so that some instances stay in service however they respond, or remove outliers")
	}
	if b := m.GetBreaker(); b.GetHalfOpen() != 0 {
		return fault.Field("resilience.breaker.half_open", "is not supported, because proxies cannot count calls while a breaker is half-open").
			WithHint("use probe: gradual, which admits a share of the requests and increases it as they succeed")
	}
	if err := normalEjection("resilience.breaker", m.GetBreaker()); err != nil {
		return err
	}
	if o := m.GetOutliers(); o.GetIgnoreResponses() && o.GetRatio() > 0 {
		return fault.Field("resilience.outliers.ignore_responses", "cannot be combined with ratio").WithHint("use failures")
	}
	return normalEjection("resilience.outliers", m.GetOutliers())
}

// forSingleRequests rejects the settings that a proxy keeps per service, and that therefore cannot
// apply to a route or gateway.
func forSingleRequests(m *pb.Resilience) error {
	b := m.GetBalance()
	for _, part := range []named{
		{"balance.policy", b.GetPolicy() != 0},
		{"balance.slow_start", b.GetSlowStart() != nil},
		{"balance.zone_aware", b != nil && b.ZoneAware != nil},
		{"breaker", m.GetBreaker() != nil},
		{"outliers", m.GetOutliers() != nil},
		{"bounds", m.GetBounds() != nil},
		{"proxy_check", m.GetProxyCheck() != nil},
		{"retry.budget", m.GetRetry().GetBudget() != 0},
	} {
		if part.there {
			return fault.Field("resilience."+part.name, "is not valid for a %s, because all requests to a service share this setting", TargetKindName(m.GetTarget().GetKind())).
				WithHint("move it to a policy for the service: target: {kind: service, name: ...}")
		}
	}
	return nil
}

func normalBalance(b *pb.Balance, route bool) error {
	const field = "resilience.balance"
	if b.GetPolicy() == pb.BalancePolicy_BALANCE_POLICY_LEAST_CONNECTIONS {
		b.Policy = pb.BalancePolicy_BALANCE_POLICY_LEAST_REQUEST
	}
	hashes := b.GetPolicy() == pb.BalancePolicy_BALANCE_POLICY_RING_HASH || b.GetPolicy() == pb.BalancePolicy_BALANCE_POLICY_MAGLEV
	switch h := b.GetHash(); {
	case h == nil && hashes:
		return fault.Field(field+".hash", "is missing").WithHint("specify the hash key for session affinity: hash: {header: x-user}, {cookie: sid} or {source: true}")
	case h == nil:
	case b.GetPolicy() != 0 && !hashes:
		return fault.Field(field+".hash", "has no effect with this load balancing policy").WithHint("use ring_hash or maglev, or omit policy")
	default:
		if err := normalHash(field+".hash", h); err != nil {
			return err
		}
	}
	if b.GetSlowStart() == nil {
		return nil
	}
	if hashes || b.GetHash() != nil || b.GetPolicy() == pb.BalancePolicy_BALANCE_POLICY_RANDOM {
		return fault.Field(field+".slow_start", "is only valid for round_robin and least_request")
	}
	return valid.Duration(field+".slow_start", &b.SlowStart, 0, time.Second, longest)
}

func normalHash(field string, h *pb.Hash) error {
	if h.GetHeader() == "" && h.GetCookie() == "" && !h.GetSource() {
		return fault.Field(field, "does not specify a hash key").WithHint("set header, cookie or source: true")
	}
	if h.GetHeader() != "" && !isTargetHeader(h.GetHeader()) {
		if err := headerName(field+".header", h.GetHeader()); err != nil {
			return err
		}
	}
	if h.GetCookie() != "" && !httpguts.ValidHeaderFieldName(h.GetCookie()) { // both are tokens
		return fault.Field(field+".cookie", "%s is not a valid cookie name", valid.Quote(h.GetCookie())).WithHint("use letters, digits, hyphens and underscores")
	}
	switch {
	case h.GetPersistent() && h.GetTtl() == nil:
		return fault.Field(field+".persistent", "requires cookie and ttl, because the proxy sets the cookie")
	case h.GetTtl() == nil:
		return nil
	case h.GetCookie() == "":
		return fault.Field(field+".ttl", "is the lifetime of a cookie and requires cookie")
	default:
		return valid.Duration(field+".ttl", &h.Ttl, 0, 0, 10*365*24*time.Hour)
	}
}

func normalRetry(r *pb.Retry, limits *pb.Timeouts) error {
	const field = "resilience.retry"
	never := r != nil && r.Attempts != nil && r.GetAttempts() == 0
	switch {
	case r == nil:
		return nil
	case never && (len(r.GetOn()) > 0 || r.GetHedge() || r.GetAllMethods() || r.GetBudget() != 0 || r.GetBackoff() != nil):
		return fault.Field(field+".attempts", "is 0, which disables retries, but other retry fields are set").WithHint("remove either attempts or the other fields")
	case r.GetAllMethods() && len(r.GetOn()) == 0 && !r.GetHedge():
		return fault.Field(field+".all_methods", "has no effect without on or hedge")
	case r.GetHedge() && limits.GetTry().AsDuration() == 0:
		return fault.Field("resilience.timeouts.try", "is missing").WithHint("hedging starts when an attempt exceeds this timeout")
	case r.GetBackoff() == nil:
		return nil
	default:
		return valid.Duration(field+".backoff", &r.Backoff, 0, time.Millisecond, time.Minute)
	}
}

// ejection holds the settings that breaker and outliers share.
type ejection interface {
	GetRatio() uint32
	GetMinRequests() uint32
	GetRecovery() *durationpb.Duration
}

func normalEjection(field string, e ejection) error {
	if e.GetMinRequests() != 0 && e.GetRatio() == 0 {
		return fault.Field(field+".min_requests", "has no effect without a ratio")
	}
	recovery := e.GetRecovery()
	if recovery == nil {
		return nil
	}
	return valid.Duration(field+".recovery", &recovery, 0, time.Second, longest)
}
