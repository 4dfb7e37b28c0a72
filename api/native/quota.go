package native

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// quotaService reads and sets the quotas of tenants.
type quotaService struct {
	pb.UnimplementedQuotaServiceServer
	api *API
}

func (s quotaService) GetTenantQuota(ctx context.Context, req *pb.GetTenantQuotaRequest) (*pb.GetTenantQuotaResponse, error) {
	c := core.CallFrom(ctx)
	if err := c.Decide(quotaReadRequest(&c.Principal, req.GetTenant())); err != nil {
		return nil, err
	}
	_, header, err := s.api.core.Reads.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	quota, err := s.describe(ctx, req.GetTenant())
	if err != nil {
		return nil, err
	}
	if name := req.GetNamespace(); name != "" {
		space := s.api.cfg.Keys.Keys.Space(c.Caller, req.GetTenant(), name)
		if _, err := space.Store(); err != nil {
			return nil, err
		}
		if space.InGroup() {
			quota.Entries, quota.Bytes = quota.GetGroupEntries(), quota.GetGroupBytes()
		}
	}
	return &pb.GetTenantQuotaResponse{Header: header, Quota: quota}, nil
}

// quotaReadRequest returns the permission with which a caller reads the quota of a tenant. The
// tenant's own tokens need none, and other callers must be allowed to get something in the tenant.
func quotaReadRequest(p *access.Principal, tenant string) access.Request {
	if tenant != access.AllTenants && p.Identity.GetTenant() == tenant {
		return access.Request{Verb: access.VerbGet, Kind: access.KindSelf, Tenant: tenant}
	}
	return access.Request{Verb: access.VerbGet, Tenant: tenant, Match: access.MatchAny}
}

func (s quotaService) SetTenantQuota(ctx context.Context, req *pb.SetTenantQuotaRequest) (*pb.SetTenantQuotaResponse, error) {
	c, tenant := core.CallFrom(ctx), req.GetTenant()
	if err := c.Decide(access.Request{Verb: access.VerbAdmin, Kind: access.KindTenant, Name: tenant}); err != nil {
		return nil, err
	}
	writes := s.api.core.Writes
	res, err := writes.Write(ctx, func(v *registry.View) (record.Op, error) {
		return registry.SetQuotaOp(v, req, writes.Of(ctx, c.Caller, req.GetOptions()))
	})
	if err != nil {
		return nil, err
	}
	quota, err := s.describe(ctx, tenant)
	if err != nil {
		return nil, err
	}
	resp := &pb.SetTenantQuotaResponse{Header: core.WriteHeader(res), Quota: quota}
	for l, u := range registry.QuotaUsages(quota) {
		if u.GetExceeded() {
			resp.Warnings = append(resp.Warnings, exceededWarning(record.Limit(l), u))
		}
	}
	return resp, nil
}

func exceededWarning(l record.Limit, u *pb.QuotaUsage) string {
	effect := "nothing was deleted; writes that increase the usage are rejected, and all others still work"
	switch {
	case l == record.LimitRequests:
		effect = "requests beyond the limit are rejected"
	case l.PerNode():
		effect = "open " + l.String() + " stay connected, and new ones are rejected"
	}
	return fmt.Sprintf("max-%s is %d, which is below the current usage of %d: %s", l, u.GetLimit(), u.GetUsed(), effect)
}

// describe returns the quota of a tenant, with the usage of the busiest node for per-node limits.
func (s quotaService) describe(ctx context.Context, name string) (*pb.TenantQuota, error) {
	tenant, err := core.Find(ctx, s.api.core.Reads, func(v *registry.View) (*pb.Tenant, error) { return v.FindTenant(name) })
	if err != nil {
		return nil, err
	}
	state, err := s.api.core.Tenants.State(name, tenant.GetId())
	if err != nil {
		return nil, err
	}
	quota := s.api.quotaMessage(name, state)
	own := registry.QuotaUsages(quota)
	s.api.askPeers(ctx, noderpc.TenantLoad, []byte(name), func(_ string, answer []byte) error {
		var theirs pb.TenantQuota
		if err := proto.Unmarshal(answer, &theirs); err != nil {
			return err
		}
		for l, u := range registry.QuotaUsages(&theirs) {
			if own[l].GetPerNode() && u.GetUsed() > own[l].GetUsed() {
				own[l].Used, own[l].Node = u.GetUsed(), u.GetNode()
			}
		}
		return nil
	})
	inGroup, stored, err := s.api.cfg.Keys.Keys.GroupQuota(name)
	if err != nil {
		return nil, err
	}
	all := own[:]
	if stored {
		group := s.api.quotaMessage(name, inGroup)
		quota.GroupEntries, quota.GroupBytes = group.GetEntries(), group.GetBytes()
		all = append(all, group.GetEntries(), group.GetBytes())
	}
	for _, u := range all {
		u.Exceeded = u.GetLimit() > 0 && u.GetUsed() > u.GetLimit()
	}
	return quota, nil
}

func (api *API) quotaMessage(tenant string, s core.QuotaState) *pb.TenantQuota {
	usage := func(l record.Limit) *pb.QuotaUsage {
		u := &pb.QuotaUsage{Used: s.Used[l], Limit: s.Limits[l], PerNode: l.PerNode()}
		if u.PerNode && u.Used > 0 {
			u.Node = api.cfg.Node
		}
		return u
	}
	return &pb.TenantQuota{
		Tenant: tenant, Entries: usage(record.LimitEntries), Bytes: usage(record.LimitBytes), Instances: usage(record.LimitInstances),
		Requests: usage(record.LimitRequests), Watches: usage(record.LimitWatches), Proxies: usage(record.LimitProxies),
	}
}

// HandleTenantLoad tells another node what the tenant named in the question uses on this node.
func (api *API) HandleTenantLoad(_ context.Context, _ string, question []byte) ([]byte, error) {
	tenant := string(question)
	return proto.Marshal(api.quotaMessage(tenant, api.core.Tenants.Load(tenant)))
}
