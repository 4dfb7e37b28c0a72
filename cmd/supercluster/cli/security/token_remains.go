package security

import (
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// remains finds the webhooks and discovery resources that revoked tokens wrote last. They run without a token.
type remains struct {
	a       *cli.App
	c       *cli.Client
	authors []string
}

// warnOfRemains names those that the caller may list. It does not fail, because the tokens are revoked.
func warnOfRemains(ctx context.Context, a *cli.App, c *cli.Client, tokens []*pb.Token) {
	r, tenant := remains{a: a, c: c}, ""
	for _, t := range tokens { // all belong to one tenant, or to one user
		switch {
		case t.GetApi() != "":
			return
		case t.GetLogin():
			r.authors, tenant = append(r.authors, t.GetName()), access.AllTenants
		default:
			r.authors, tenant = append(r.authors, rbac.TokenIdentity(t.GetTenant(), t.GetName()).GetName()), t.GetTenant()
		}
	}
	var err error
	if tenant == access.AllTenants {
		err = r.each(ctx, "tenant", "", "", func(x *pb.Resource) error { return r.inTenant(ctx, x.GetTenant().GetName()) })
	} else if tenant != "" {
		err = r.inTenant(ctx, tenant)
	}
	if err != nil && !fault.Is(err, fault.Unauthenticated) { // callers can revoke their own token
		a.Remark("warning: cannot look for the webhooks and discovery resources that the token wrote: %s", errtext.Of(err))
	}
}

func (r remains) inTenant(ctx context.Context, tenant string) error {
	return r.each(ctx, "namespace", tenant, "", func(x *pb.Resource) error {
		namespace := x.GetNamespace().GetName()
		for _, kind := range []string{"webhook", "discovery"} {
			if err := r.each(ctx, kind, tenant, namespace, func(x *pb.Resource) error {
				name := x.GetWebhook().GetName() + x.GetDiscovery().GetName()
				if slices.Contains(r.authors, x.GetAuthor()) {
					r.a.Remark("warning: %s %s, which %s wrote, keeps running; review it with `supercluster get %[1]s %[2]s -t %[4]s -n %[5]s`",
						kind, name, x.GetAuthor(), tenant, namespace)
				}
				return nil
			}); err != nil {
				return err
			}
		}
		return nil
	})
}

// each visits the resources of a kind, unless the caller may not list them.
func (r remains) each(ctx context.Context, kind, tenant, namespace string, visit func(*pb.Resource) error) error {
	if !r.c.May(ctx, access.VerbList, kind, tenant, namespace, "") {
		return nil
	}
	request := &pb.ListResourcesRequest{Kind: kind, Tenant: tenant, Namespace: namespace, PageSize: cli.PageSize}
	all, _, err := cli.ListAll(ctx, r.c.Resources.ListResources, request, (*pb.ListResourcesResponse).GetResources)
	if fault.Is(err, fault.Denied) || fault.Is(err, fault.NotFound) {
		return nil
	}
	for i := 0; i < len(all) && err == nil; i++ {
		err = visit(all[i])
	}
	return err
}
