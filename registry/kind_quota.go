package registry

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
)

// FindTenant returns a tenant, or an error that says how to create it.
func (v *View) FindTenant(name string) (*pb.Tenant, error) { return v.tenantOf("tenant", name) }

// SetQuotaOp changes the limits that are present in a request. A quota is not part of the tenant's
// record, so writing or rolling back that record never changes it.
func SetQuotaOp(v *View, req *pb.SetTenantQuotaRequest, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	tenant, err := v.FindTenant(req.GetTenant())
	if err != nil {
		return record.Op{}, err
	}
	set := &record.SetQuota{Tenant: tenant.GetName(), Writer: w.Writer, Trace: w.Trace}
	for l, value := range [record.LimitCount]*uint64{req.MaxEntries, req.MaxBytes, req.MaxInstances, req.MaxRequests, req.MaxWatches, req.MaxProxies} {
		if value != nil {
			set.Set(record.Limit(l), *value)
		}
	}
	if set.Given == 0 {
		return record.Op{}, fault.New(fault.Invalid, "the request must contain at least one limit").
			WithHint("set max_entries, max_bytes, max_instances, max_requests, max_watches or max_proxies; 0 removes a limit")
	}
	return record.Op{Type: record.OpSetQuota, RequestID: w.RequestID, Seen: w.Seen, SetQuota: set}, nil
}

// QuotaUsages returns the parts of a quota, indexed by record.Limit.
func QuotaUsages(q *pb.TenantQuota) [record.LimitCount]*pb.QuotaUsage {
	return [...]*pb.QuotaUsage{q.GetEntries(), q.GetBytes(), q.GetInstances(), q.GetRequests(), q.GetWatches(), q.GetProxies()}
}
