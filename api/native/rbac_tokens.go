package native

import (
	"cmp"
	"context"
	"slices"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/inventory"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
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
	if err := rbac.CheckRegions("regions", req.GetTenant(), req.GetRegions()); err != nil {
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
	spec := core.TokenSpec{Tenant: req.GetTenant(), Name: req.GetName(), TTL: ttl, Description: req.GetDescription(), Regions: req.GetRegions()}
	// A repetition replaces the token, because the secret of the first attempt cannot be shown again.
	if _, err := r.api.core.Writes.Recall(ctx, req.GetTenant(), req.GetOptions()); err != nil {
		return nil, err
	}
	resp, err := r.api.core.Grants.Issue(ctx, c, spec, req.GetOptions())
	if err == nil {
		r.api.core.Writes.Remember(ctx, req.GetTenant(), req.GetOptions())
	}
	return resp, err
}

func (r rbacService) ListTokens(ctx context.Context, req *pb.ListTokensRequest) (*pb.ListTokensResponse, error) {
	request, list := onToken(access.VerbList, req.GetTenant(), ""), "tokens"
	if req.GetAll() {
		list = "credentials"
		if req.GetLogins() {
			return nil, fault.Field("logins", "cannot be combined with `all`, which includes them for tenant `*`")
		}
	}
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
	if req.GetAll() && !req.GetAllowedOnly() {
		if err := r.decideAll(core.CallFrom(ctx).Caller, request.Tenant); err != nil {
			return nil, err
		}
	}
	p, err := pageOf(req.GetPageSize(), req.GetPageToken(), list, request.Tenant)
	if err != nil {
		return nil, err
	}
	v, header, err := r.accessView(ctx, req.GetRead())
	if err != nil {
		return nil, err
	}
	tenant, err := v.PolicyTenant("tenant", request.Tenant)
	if err != nil {
		return nil, err
	}
	if req.GetAll() {
		all := r.credentials(v, &core.CallFrom(ctx).Principal, request.Tenant, p)
		tokens, next := collect(p, header.GetRevision(), all, keyed[*pb.Token].sortKey, keyed[*pb.Token].value)
		return &pb.ListTokensResponse{Header: header, Tokens: tokens, NextPageToken: next}, nil
	}
	all := v.Policy().UsableTokens(tenant)
	if req.GetLogins() {
		all = v.Policy().Logins("")
	} else if req.GetAllowedOnly() {
		all = where(all, func(t *rbac.Token) bool {
			return core.CallFrom(ctx).Principal.Allows(request.ForName(v.Policy().NameOf(t)))
		})
	}
	tokens, next := collect(p, header.GetRevision(), all, (*rbac.Token).SortKey, v.Policy().Describe)
	return &pb.ListTokensResponse{Header: header, Tokens: tokens, NextPageToken: next}, nil
}

func (r rbacService) RevokeToken(ctx context.Context, req *pb.RevokeTokenRequest) (*pb.RevokeTokenResponse, error) {
	// The full decision depends on the token that the name refers to, which a first attempt has removed.
	if core.CallFrom(ctx).Principal.Allows(onToken(access.VerbDelete, req.GetTenant(), "").ForAnyName()) {
		if done, err := r.api.core.Writes.Recall(ctx, req.GetTenant(), req.GetOptions()); done != nil || err != nil {
			return &pb.RevokeTokenResponse{Header: done}, err
		}
	}
	resp, err := r.revoke(ctx, req)
	if err == nil && resp.GetHeader().GetWarning() == "" { // a repetition must not pass for a revocation that is valid everywhere
		r.api.core.Writes.Remember(ctx, req.GetTenant(), req.GetOptions())
	}
	return resp, err
}

func (r rbacService) revoke(ctx context.Context, req *pb.RevokeTokenRequest) (*pb.RevokeTokenResponse, error) {
	c, name := core.CallFrom(ctx).Caller, req.GetName()
	if redact.Tokens(name) != name {
		return nil, fault.Field("name", "must be the name or the accessor of a token, not its secret").
			WithHint("the accessor is the 16 characters after %s", rbac.TokenPrefix)
	}
	switch {
	case name == "":
		return nil, fault.Field("name", "is required")
	case cmp.Or(req.GetApi(), inventory.Native) != inventory.Native:
		return r.revokeOther(ctx, c, req)
	case req.GetNamespace() != "":
		return nil, fault.Field("namespace", "applies only to the credentials of other APIs")
	case rbac.IsUUID(name) && r.api.cfg.Views.View().Policy().Lookup(name) != nil:
		return nil, fault.Field("name", "must be the name or the accessor of a token, not its secret").
			WithHint("for a SecretID of Consul, use `supercluster token revoke --api consul`")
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
		if len(tokens) > 1 && !tokens[0].IsLogin() && tokens[0].Accessor != tokens[1].Accessor {
			return nil, fault.Field("name", "%s matches tokens of a former region and of a current one", valid.Quote(name)).
				WithHint("use the accessor that `supercluster token list` shows")
		}
		if _, err := v.PolicyTenant("tenant", request.Tenant); err != nil || len(tokens) > 0 {
			return tokens, err
		}
		return nil, fault.New(fault.NotFound, "there is no token %s in tenant %q", valid.Quote(name), request.Tenant).
			WithHint("`supercluster token list --all` shows the tokens; an AccessorID of Consul or a user of etcd requires --api")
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
	if !isAccessor {
		imported := p.ImportedTokens(tenant, r.Name)
		if len(imported) > 0 {
			if len(imported) > 1 { // an origin has copied an accessor, or has the name of a former one
				r.Name, r.Match = "", access.MatchPrefix
			} else {
				r.Name = p.NameOf(imported[0])
			}
			return imported, r
		}
	}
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

func (r rbacService) ListSharedAccess(ctx context.Context, req *pb.ListSharedAccessRequest) (*pb.ListSharedAccessResponse, error) {
	request := onToken(access.VerbList, req.GetTenant(), "")
	if err := core.CallFrom(ctx).Decide(request); err != nil {
		return nil, err
	}
	if err := r.api.core.Reads.CatchUp(ctx); err != nil {
		return nil, err
	}
	v := r.api.cfg.Views.View()
	tenant, err := v.PolicyTenant("tenant", request.Tenant)
	if err != nil {
		return nil, err
	}
	return &pb.ListSharedAccessResponse{Origins: v.Policy().SharedAccess(tenant)}, nil
}

// checkLinkAccess validates the access setting of a tenant link. Accepting grants the ceiling to
// another region, so the caller must have all of it.
func (api *API) checkLinkAccess(ctx context.Context, req *pb.LinkTenantRequest) error {
	if req.GetAccess() == nil {
		return nil
	}
	if req.GetRemove() {
		return fault.Field("access", "is not valid with remove").WithHint("removing a link also ends the access that it accepts")
	}
	if err := api.core.Reads.CatchUp(ctx); err != nil {
		return err
	}
	return rbac.CheckLinkAccess(&core.CallFrom(ctx).Principal, req.GetTenant(), req.GetAccess())
}

// withLinkAccess runs change, which writes a tenant link, and keeps the access setting in step. A new
// link never inherits the setting of an earlier one.
func (api *API) withLinkAccess(ctx context.Context, link *record.Link, wanted *pb.LinkAccess, change func() error) error {
	if err := api.core.Reads.CatchUp(ctx); err != nil {
		return err
	}
	write := func(op record.Op) error {
		_, err := api.core.Writes.Write(ctx, func(*registry.View) (record.Op, error) { return op, nil })
		return err
	}
	linked := false
	if link.Tenant != 0 {
		var err error
		if _, linked, err = api.cfg.Federation.Linked(link.RegionID, link.Tenant); err != nil {
			return err
		}
	}
	if op, found := api.cfg.Views.View().Policy().ForgetLinkOp(link); found && !linked {
		if err := write(op); err != nil {
			return err
		}
	}
	if err := change(); err != nil || wanted == nil {
		return err
	}
	err := write(rbac.LinkAccessOp(link, wanted))
	if e, ok := fault.As(err); ok {
		return fault.Wrap(e.Kind, err, "the tenant is linked, but writing its access setting failed: %s", e.Message).WithHint("%s", e.Hint)
	}
	return err
}
