package sweep

import (
	"context"
	"errors"
	"math"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
	"supercluster/registry/rbac"
)

// census counts the stored tokens of a policy.
type census struct {
	named, logins, expired int64
	// nextExpiry is that of a valid named token, in seconds since 1970.
	nextExpiry float64
}

func takeCensus(policy *rbac.Policy, now time.Time) census {
	c := census{nextExpiry: math.Inf(1)}
	for t := range policy.AllTokens() {
		_, hasTenant := policy.TenantName(t.GetTenantId())
		switch {
		case !hasTenant || t.Expired(now):
			c.expired++
		case t.IsLogin():
			c.logins++
		default:
			c.named++
			if t.GetExpires() != nil {
				c.nextExpiry = min(c.nextExpiry, float64(t.GetExpires().GetSeconds()))
			}
		}
	}
	return c
}

func administratorExpiry(policy *rbac.Policy, now time.Time) float64 {
	switch until, exists := policy.AdministratorUntil(now); {
	case !exists:
		return 0
	case until.IsZero():
		return math.Inf(1)
	default:
		return float64(until.Unix())
	}
}

// Measure registers the metrics of the tokens in the current policy.
func Measure(meter metric.Meter, current func() *rbac.Policy) error {
	tokens, err1 := meter.Int64ObservableGauge("supercluster.rbac.tokens",
		metric.WithDescription("Stored tokens of the region, by type: named, login, or expired for those that wait for removal."))
	next, err2 := meter.Float64ObservableGauge("supercluster.rbac.token.next_expiry", metric.WithUnit("s"),
		metric.WithDescription("When the next named token expires, in seconds since the Unix epoch; +Inf if none does."))
	administrator, err3 := meter.Float64ObservableGauge("supercluster.rbac.administrator.expiry", metric.WithUnit("s"),
		metric.WithDescription("When the region's last administrator token expires, in seconds since the Unix epoch; 0 without an administrator, and +Inf if one does not expire."))
	initialized, err4 := meter.Int64ObservableGauge("supercluster.rbac.initialized",
		metric.WithDescription("1 once `rbac init` or `rbac reset` has run in the region, otherwise 0."))
	ofType := func(name string) metric.ObserveOption { return metric.WithAttributes(attribute.String("type", name)) }
	_, err5 := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		policy, now := current(), time.Now()
		c := takeCensus(policy, now)
		o.ObserveInt64(tokens, c.named, ofType("named"))
		o.ObserveInt64(tokens, c.logins, ofType("login"))
		o.ObserveInt64(tokens, c.expired, ofType("expired"))
		o.ObserveFloat64(next, c.nextExpiry)
		o.ObserveFloat64(administrator, administratorExpiry(policy, now))
		if policy.Initialized() {
			o.ObserveInt64(initialized, 1)
		} else {
			o.ObserveInt64(initialized, 0)
		}
		return nil
	}, tokens, next, administrator, initialized)
	if err := errors.Join(err1, err2, err3, err4, err5); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot create the token metrics")
	}
	return nil
}
