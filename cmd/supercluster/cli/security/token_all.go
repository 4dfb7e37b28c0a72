package security

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/rbac"
)

// The values of pb.Token.Api.
const (
	apiNative = "native"
	apiVault  = "vault"
	apiConsul = "consul"
	apiEtcd   = "etcd"
)

// credentialPage is large, because a tenant can have 200,000 tokens of the Vault and Consul APIs.
const credentialPage = 5000

func listCredentials(ctx context.Context, a *cli.App, c *cli.Client) error {
	request := &pb.ListTokensRequest{Tenant: c.Tenant, All: true, PageSize: credentialPage, Read: c.Read}
	all, first, denied := cli.ListAll(ctx, c.RBAC.ListTokens, request, (*pb.ListTokensResponse).GetTokens)
	err := denied
	request.AllowedOnly = fault.Is(denied, fault.Denied)
	if request.GetAllowedOnly() {
		all, first, err = cli.ListAll(ctx, c.RBAC.ListTokens, request, (*pb.ListTokensResponse).GetTokens)
	}
	if err != nil {
		return err
	}
	if e, ok := fault.As(denied); ok {
		a.Remark("warning: the list has only the credentials that you may see: %s", fault.Visible(e.Message))
	}
	return cli.PrintList(a, all, func(t *cli.Table) { credentialTable(t, first.GetHeader().GetRegion(), all) })
}

func credentialTable(t *cli.Table, region string, tokens []*pb.Token) {
	t.Header = []string{"API", "SCOPE", "NAME", "ACCESSOR", "ROLES OR POLICIES", "EXPIRES", "REGIONS", "CREATOR", "DESCRIPTION"}
	for _, token := range tokens {
		regions := append([]string{cmp.Or(token.GetOrigin(), region)}, token.GetRegions()...)
		t.Add(
			token.GetApi(), strings.TrimSuffix(token.GetTenant()+"/"+token.GetNamespace(), "/"), token.GetName(), cli.OrDash(token.GetAccessor()),
			cli.OrDash(cmp.Or(roleNames(token.GetRoles()), strings.Join(token.GetPolicies(), ","))), expiryText(token.GetExpires()),
			strings.Join(regions, ","), cli.OrDash(token.GetCreator()), token.GetDescription(),
		)
	}
}

// revokeCredential revokes a credential of another API.
func revokeCredential(ctx context.Context, c *cli.Client, request *pb.RevokeTokenRequest) (r *pb.RevokeTokenResponse, err error) {
	names := []string{request.GetName()}
	switch {
	case request.GetApi() == apiEtcd:
		names[0] = "user/" + request.GetName()
	case request.GetApi() == apiConsul && rbac.IsUUID(request.GetName()): // a SecretID has the form of an AccessorID
		names = slices.Insert(names, 0, rbac.AccessorFor(request.GetName()))
	}
	request.Namespace = c.Namespace
	for _, request.Name = range names {
		if r, err = c.RBAC.RevokeToken(ctx, request); !fault.Is(err, fault.NotFound) && !cli.IsReusedID(err) {
			return r, err
		}
	}
	return nil, err
}

func credentialText(t *pb.Token) string {
	what := "token " + cmp.Or(t.GetAccessor(), t.GetName())
	switch t.GetApi() {
	case apiConsul:
		what = "token " + t.GetName()
	case apiEtcd:
		what = "user " + t.GetName()
	}
	return fmt.Sprintf("%s %s of tenant %s, namespace %s", t.GetApi(), what, t.GetTenant(), t.GetNamespace())
}
