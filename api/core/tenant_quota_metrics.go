package core

import (
	"context"
	"errors"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/region/record"
)

// measure registers the quota metrics. Only tenants with a quota have series, so callers cannot
// create label values.
func (q *TenantQuotas) measure(meter metric.Meter) error {
	limit, err1 := meter.Int64ObservableGauge("supercluster.tenant.quota.limit",
		metric.WithDescription("Limits of tenants, by tenant and resource. A limit that is not set has no series."))
	usage, err2 := meter.Int64ObservableGauge("supercluster.tenant.quota.usage",
		metric.WithDescription("Usage of tenants that have a quota, by tenant and resource. Requests per second, watches and proxies are those of this node."))
	rejections, err3 := meter.Int64ObservableCounter("supercluster.tenant.quota.rejections",
		metric.WithDescription("Calls and streams that this node rejected because of a tenant's quota, by tenant and resource."))
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	_, err := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		for tenant, s := range q.limited {
			for what := range record.LimitCount {
				labels := metric.WithAttributes(attribute.String("tenant", tenant), attribute.String("resource", what.String()))
				if s.Limits[what] > 0 {
					o.ObserveInt64(limit, int64(s.Limits[what]), labels)
				}
				o.ObserveInt64(usage, int64(s.Used[what]), labels)
				o.ObserveInt64(rejections, int64(s.Rejected[what]), labels)
			}
		}
		return nil
	}, limit, usage, rejections)
	return err
}

// limited yields the state of each tenant that has a quota. It skips those that cannot be read.
func (q *TenantQuotas) limited(yield func(string, QuotaState) bool) {
	view, prefix := q.views.View(), record.QuotaKey("").Name
	if view == nil {
		return
	}
	for setting := range view.Policy().Settings(prefix) {
		tenant, exists := view.Tenant(strings.TrimPrefix(setting.Name, prefix))
		if !exists {
			continue
		}
		if s, err := q.State(tenant.GetName(), tenant.GetId()); err == nil && !yield(tenant.GetName(), s) {
			return
		}
	}
}
