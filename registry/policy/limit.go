package policy

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// The parts of a limit key. A part that ends in a colon is followed by a name.
const (
	KeyTenant   = "tenant"
	KeyRoute    = "route"
	KeyClient   = "client" // the address
	KeyHeader   = "header:"
	KeyConsumer = "consumer"
	KeyClaim    = "claim:"
)

// RateStep is the granularity of rate periods. Envoy requires an interval that divides the periods
// of all rates of a host.
const RateStep = 100 * time.Millisecond

const (
	maxRates = 8
	maxPer   = 31 * 24 * time.Hour
	// maxWait bounds the delay of a rate and the timeout of a queue.
	maxWait = time.Hour
)

// NormalizeLimit validates the settings of a limit policy and fills in their defaults.
func NormalizeLimit(m *pb.Limit) error {
	if len(m.GetRates()) == 0 && m.GetConnections() == nil && m.GetBandwidth() == nil && m.GetCost() == 0 {
		return fault.Field("limit", "does not specify anything to limit").WithHint("set rates: [{requests: 100, per: 1s, key: [client]}], connections, bandwidth or cost")
	}
	if len(m.GetTenants()) > 0 && m.GetTarget().GetKind() != pb.TargetKind_TARGET_KIND_GATEWAY {
		return fault.Field("limit.tenants", "is only valid when the target is a gateway").WithHint("other targets receive the requests of a single tenant")
	}
	global := m.GetScope() == pb.LimitScope_LIMIT_SCOPE_GLOBAL
	if !global && (m.GetOnError() != 0 || m.GetTimeout() != nil || m.GetConnections() != nil) {
		return fault.Field("limit.scope", "is local, but connections, on_error and timeout apply only to global limits").WithHint("set scope: global")
	}
	if status := m.GetStatus(); status != 0 && (global || len(m.GetRates()) == 0) {
		return fault.Field("limit.status", "is only valid with rates and scope: local").WithHint("global limits respond with status 429")
	} else if status != 0 && status < 400 {
		return fault.Field("limit.status", "%d is not an error status", status).WithHint("use a status from 400 to 599")
	}
	if global {
		m.OnError = cmp.Or(m.GetOnError(), pb.OnError_ON_ERROR_ALLOW)
		if err := valid.Duration("limit.timeout", &m.Timeout, 250*time.Millisecond, 10*time.Millisecond, 10*time.Second); err != nil {
			return err
		}
	}
	return cmp.Or(valid.Labels("limit.tenants", m.GetTenants()), normalRates(m, global), normalConnections(m.GetConnections()), normalBandwidth(m.GetBandwidth()))
}

func normalRates(m *pb.Limit, global bool) error {
	const field = "limit.rates"
	if n := len(m.GetRates()); n > maxRates {
		return fault.Field(field, "has %d entries, the limit is %d", n, maxRates)
	}
	for i, r := range m.GetRates() {
		at := valid.Indexed(field, i)
		if err := normalRate(at, r, global); err != nil {
			return err
		}
		if burst := cmp.Or(r.GetBurst(), r.GetRequests()); m.GetCost() > burst {
			return fault.Field("limit.cost", "%d exceeds the burst of %d that %s allows", m.GetCost(), burst, at)
		}
		if first := slices.IndexFunc(m.GetRates()[:i], func(o *pb.Rate) bool { return sameBucket(o, r) }); first >= 0 {
			return fault.Field(at, "is a duplicate of %s", valid.Indexed(field, first))
		}
	}
	return nil
}

// sameBucket reports whether two rates differ at most in their delay, which does not give them separate buckets.
func sameBucket(a, b *pb.Rate) bool {
	a = proto.CloneOf(a)
	a.Delay = b.GetDelay()
	return proto.Equal(a, b)
}

func normalRate(field string, r *pb.Rate, global bool) error {
	if r.GetRequests() == 0 {
		return fault.Field(field+".requests", "is missing").WithHint("to reject all requests, set answer on the route")
	}
	if err := cmp.Or(
		valid.Duration(field+".per", &r.Per, time.Second, RateStep, maxPer), valid.Labels(field+".plans", r.GetPlans()),
		normalKey(field+".key", r.GetKey(), KeyTenant, KeyRoute, KeyClient, KeyHeader, KeyConsumer, KeyClaim),
	); err != nil {
		return err
	}
	if per := r.GetPer().AsDuration(); per%RateStep != 0 {
		return fault.Field(field+".per", "%v must be a multiple of %v", per, RateStep)
	}
	identifies := func(key string) bool { return key == KeyConsumer || strings.HasPrefix(key, KeyClaim) }
	if !global && (len(r.GetPlans()) > 0 || slices.ContainsFunc(r.GetKey(), identifies)) {
		return fault.Field(field, "depends on the caller's identity, but local rates are counted before authentication").WithHint("set scope: global")
	}
	if r.GetDelay() == nil {
		return nil
	}
	return valid.Duration(field+".delay", &r.Delay, 0, time.Millisecond, maxWait)
}

func normalConnections(c *pb.ConnectionLimit) error {
	if c != nil && c.GetMax() == 0 {
		return fault.Field("limit.connections.max", "is missing")
	}
	if status := c.GetStatus(); status != 0 && status != 429 && status != 503 {
		return fault.Field("limit.connections.status", "%d must be 429 or 503", status)
	}
	if c.GetQueue() > 0 {
		if err := valid.Duration("limit.connections.queue_timeout", &c.QueueTimeout, time.Minute, time.Millisecond, maxWait); err != nil {
			return err
		}
	} else if c.GetQueueTimeout() != nil {
		return fault.Field("limit.connections.queue_timeout", "has no effect without a queue").WithHint("set queue to the number of requests that may wait")
	}
	return normalKey("limit.connections.key", c.GetKey(), KeyTenant, KeyRoute, KeyClient, KeyConsumer)
}

func normalBandwidth(b *pb.Bandwidth) error {
	const field = "limit.bandwidth"
	if b != nil && b.GetUpload() == 0 && b.GetDownload() == 0 {
		return fault.Field(field, "requires upload, download or both").WithHint("specify bytes per second, such as {download: 1048576}")
	}
	for _, n := range []uint32{b.GetUpload(), b.GetDownload()} {
		if n > 0 && n < 1024 {
			return fault.Field(field, "%d is below the minimum of 1024", n).WithHint("the unit is bytes per second")
		}
	}
	return normalKey(field+".key", b.GetKey(), KeyTenant, KeyRoute)
}

// normalKey checks that a key consists of the allowed words, and converts it to lowercase. Only
// claim names are case-sensitive.
func normalKey(field string, key []string, words ...string) error {
	for n, part := range key {
		word, name, hasName := strings.Cut(part, ":")
		if word, name = strings.ToLower(word), strings.TrimSpace(name); hasName {
			word += ":"
		}
		if !slices.Contains(words, word) || hasName && !httpguts.ValidHeaderFieldName(name) || word == KeyClaim && slices.Contains(strings.Split(name, "."), "") {
			return fault.Field(valid.Indexed(field, n), "%s is not a valid limit key", valid.Quote(part)).
				WithHint("use %s", strings.ReplaceAll(strings.Join(words, ", "), ":", ":NAME"))
		}
		if key[n] = word + name; word != KeyClaim {
			key[n] = strings.ToLower(key[n])
		}
	}
	return nil
}
