package native

import (
	"cmp"
	"context"
	"slices"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

// rbacService manages tokens and explains decisions.
type rbacService struct {
	pb.UnimplementedRBACServiceServer
	api *API
}

const maxTokenTTL = 10 * 365 * 24 * time.Hour

func onToken(verb access.Verb, tenant, name string) access.Request {
	return access.Request{Verb: verb, Kind: record.KindToken, Tenant: cmp.Or(tenant, registry.DefaultTenant), Name: name}
}

func (r rbacService) CreateToken(ctx context.Context, req *pb.CreateTokenRequest) (*pb.CreateTokenResponse, error) {
	if err := cmp.Or(rbac.CheckTokenName("name", req.GetName()), valid.Text("description", req.GetDescription(), registry.MaxDescription)); err != nil {
		return nil, err
	}
	ttl := req.GetTtl().AsDuration()
	if req.GetTtl() != nil && (ttl < time.Second || ttl > maxTokenTTL) {
		return nil, fault.Field("ttl", "is %s, but must be between 1s and %s", ttl, maxTokenTTL).WithHint("omit it for a token that does not expire")
	}
	c := core.CallFrom(ctx).Caller
	if err := c.Decide(onToken(access.VerbCreate, req.GetTenant(), req.GetName())); err != nil {
		return nil, err
	}
	spec := core.TokenSpec{Tenant: req.GetTenant(), Name: req.GetName(), TTL: ttl, Description: req.GetDescription()}
	return r.api.core.Grants.Issue(ctx, c, spec, req.GetOptions())
}

func (r rbacService) ListTokens(ctx context.Context, req *pb.ListTokensRequest) (*pb.ListTokensResponse, error) {
	request, list := onToken(access.VerbList, req.GetTenant(), ""), "tokens"
	if req.GetLogins() {
		if list = "logins"; request.Tenant != access.AllTenants {
			return nil, fault.Field("logins", "requires tenant `*`, because a login belongs to no tenant")
		}
	} else if req.GetAllowedOnly() {
		request = request.ForAnyName()
	}
	if err := core.CallFrom(ctx).Decide(request); err != nil {
		return nil, err
	}
	p, err := pageOf(req.GetPageSize(), req.GetPageToken(), list, request.Tenant)
	if err != nil {
		return nil, err
	}
	read := req.GetRead()
	if read.GetConsistency() == pb.Consistency_CONSISTENCY_UNSPECIFIED {
		read = &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}
	}
	v, header, err := r.api.core.Reads.View(ctx, read)
	if err != nil {
		return nil, err
	}
	tenant, err := v.PolicyTenant("tenant", request.Tenant)
	if err != nil {
		return nil, err
	}
	all := v.Policy().Tokens(tenant)
	if req.GetLogins() {
		all = v.Policy().Logins("")
	} else if req.GetAllowedOnly() {
		all = where(all, func(t *rbac.Token) bool { return core.CallFrom(ctx).Principal.Allows(request.ForName(t.GetName())) })
	}
	header.Revision = v.At().Of(record.ShardSystem)
	tokens, next := collect(p, header.GetRevision(), all, (*rbac.Token).SortKey, v.Policy().Describe)
	return &pb.ListTokensResponse{Header: header, Tokens: tokens, NextPageToken: next}, nil
}

func (r rbacService) RevokeToken(ctx context.Context, req *pb.RevokeTokenRequest) (*pb.RevokeTokenResponse, error) {
	c, name := core.CallFrom(ctx).Caller, req.GetName()
	if rbac.Redact(name) != name {
		return nil, fault.Field("name", "must be the name or the accessor of a token, not its secret").
			WithHint("the accessor is the 16 characters after %s", rbac.TokenPrefix)
	}
	if name == "" {
		return nil, fault.Field("name", "is required")
	}
	request := onToken(access.VerbDelete, req.GetTenant(), name)
	return r.api.core.Grants.Revoke(ctx, c, req.GetOptions(), func(v *registry.View) ([]*rbac.Token, error) {
		tokens, resolved := tokensCalled(v.Policy(), request)
		if resolved.Tenant != request.Tenant && !c.Principal.RegionWide(request.Verb, request.Kind) || !c.Principal.Allows(resolved) {
			tokens, resolved = nil, request // a denial must not reveal whose accessor it is
		}
		if err := c.Decide(resolved); err != nil {
			return nil, err
		}
		if _, err := v.PolicyTenant("tenant", request.Tenant); err != nil || len(tokens) > 0 {
			return tokens, err
		}
		return nil, fault.New(fault.NotFound, "there is no token %s in tenant %q", valid.Quote(name), request.Tenant).
			WithHint("`supercluster token list` shows the tokens")
	})
}

// tokensCalled finds the tokens that a request refers to by name, accessor or login identity. It
// returns the request to authorize.
func tokensCalled(p *rbac.Policy, r access.Request) ([]*rbac.Token, access.Request) {
	tenant, exists := p.TenantID(r.Tenant)
	if !exists {
		return nil, r
	}
	if t, ok := p.TokenNamed(tenant, r.Name); ok {
		return []*rbac.Token{t}, r
	}
	t, isAccessor := p.Token(r.Name)
	switch {
	case isAccessor && (tenant == rbac.RegionID || t.GetTenantId() == tenant):
		r.Name = cmp.Or(t.GetName(), t.GetLogin().GetName())
		if owner, ok := p.TenantName(t.GetTenantId()); ok {
			r.Tenant = owner
		}
		return []*rbac.Token{t}, r
	case tenant == rbac.RegionID:
		return slices.Collect(p.Logins(r.Name)), r
	}
	return nil, r
}
