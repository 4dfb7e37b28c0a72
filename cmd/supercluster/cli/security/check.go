package security

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

const checkHelp = `Check whether a request would be allowed in the tenant of -t and the namespace of -n. The command prints the binding that
allows it and exits with code 0, or prints the missing permission and exits with code 3. It changes nothing.

NAME is the name of a resource, or a prefix if it ends in * or if the verb is list or watch. Without NAME, the permission
must cover all names. Instances are named SERVICE/ID.

Without --as, the caller is checked. --as requires permission to list the tenant's bindings, and takes these forms:

  token:NAME                              a token of the tenant, or else a region-wide token
  TENANT/token:NAME                       a token of that tenant, or with * a region-wide token
  oidc:ISSUER/USER                        a single sign-on user, without the user's groups
  group:ISSUER/GROUP                      a single sign-on group
  kubernetes:CLUSTER/NAMESPACE/ACCOUNT    a Kubernetes service account
  certificate:NAME                        a name in a client certificate, without the role of its list
  region:REGION/CALLER                    a caller of another region, as whoami prints it there
  region-group:REGION/GROUP               a single sign-on group of another region`

func checkCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "check VERB KIND [NAME]", Short: "Check whether a request would be allowed, and name the binding that decides", Long: checkHelp,
		Example: `  supercluster rbac check --as token:ci put config web/limits
  supercluster rbac check -t shop -n prod --as oidc:corporate/dev@example.com --as group:corporate/shop-dev delete route web
  supercluster rbac check list config web/`,
		Args: cli.Args(2, 3),
	}
	as := cmd.Flags().StringArray("as", nil, "subject to check instead of the caller, such as token:ci; repeat it for a user and the user's groups")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			r, err := check(ctx, c, *as, &pb.CheckAccessRequest{
				Tenant: c.Tenant, Namespace: c.Namespace, Verb: args[0], Kind: args[1], Name: cmp.Or(args[2:]...),
			})
			if err != nil {
				return err
			}
			verdict := "allowed"
			if !r.GetAllowed() {
				verdict, err = "denied", cli.Exit(fault.Denied)
			}
			return cmp.Or(a.Print(r, func(t *cli.Table) { t.Note("%s: %s", verdict, r.GetReason()) }), err)
		})
	}
	return cli.RegionWideFlag(cmd)
}

// check decides a request for the subjects of --as, or for the caller if there are none.
func check(ctx context.Context, c *cli.Client, as []string, request *pb.CheckAccessRequest) (*pb.CheckAccessResponse, error) {
	if len(as) == 0 {
		return c.RBAC.CheckAccess(ctx, request)
	}
	subjects, owner, err := parseSubjects(as)
	if err != nil {
		// The name of a listed certificate is no subject, but callers can check their own.
		if caller, _ := c.RBAC.WhoAmI(ctx, &pb.WhoAmIRequest{}); caller == nil || !slices.Equal(as, []string{caller.GetName()}) {
			return nil, err
		}
	}
	if request.Subjects = subjects; len(subjects) == 1 && subjects[0].GetToken() != "" {
		return checkToken(ctx, c, request, owner)
	}
	return c.RBAC.CheckAccess(ctx, request)
}

// parseSubjects reads the values of --as. owner is the tenant of a token, if the value names it.
func parseSubjects(as []string) (subjects []*pb.Subject, owner string, err error) {
	for _, text := range as {
		s, tenant := cli.ParseSubject(text)
		switch {
		case s == nil:
			return nil, "", fault.Field("--as", "%q is not a subject", text).
				WithHint("use a form such as token:NAME or group:ISSUER/GROUP, see --help; to check a certificate, use it with --cert and omit --as")
		case s.GetToken() != "" && len(as) > 1:
			return nil, "", fault.Field("--as", "cannot combine a token with another subject, because no caller matches both").
				WithHint("check each of them separately")
		}
		subjects, owner = append(subjects, s), tenant
	}
	return subjects, owner, nil
}

// checkToken decides a request for a token. The server looks for the token's bindings in the tenant
// of the request.
func checkToken(ctx context.Context, c *cli.Client, request *pb.CheckAccessRequest, owner string) (*pb.CheckAccessResponse, error) {
	name, tenant := request.GetSubjects()[0].GetToken(), cmp.Or(request.GetTenant(), owner, registry.DefaultTenant)
	own := proto.CloneOf(request)
	own.Tenant = cmp.Or(owner, tenant)
	exists, known := tokenExists(ctx, c, own.GetTenant(), name)
	if owner == "" && known && !exists {
		if exists, _ = tokenExists(ctx, c, access.AllTenants, name); exists {
			own.Tenant = access.AllTenants // a region-wide binding applies equally in every tenant
		}
	}
	r, err := c.RBAC.CheckAccess(ctx, own)
	if err != nil {
		return nil, err
	}
	if known && !exists {
		c.Remark("warning: %s has no valid token %s; the result shows what its bindings would allow", scopeText(own.GetTenant()), name)
	}
	if own.GetTenant() != tenant && own.GetTenant() != access.AllTenants {
		return &pb.CheckAccessResponse{Reason: fmt.Sprintf("a token of tenant %q has no permissions in %s", owner, scopeText(tenant))}, nil
	}
	return r, nil
}

// tokenExists reports whether a tenant has an unexpired token. known is false if the caller cannot
// find out.
func tokenExists(ctx context.Context, c *cli.Client, tenant, name string) (exists, known bool) {
	if !c.May(ctx, access.VerbList, "token", tenant, "", "") {
		return false, false
	}
	all, _, err := cli.ListAll(ctx, c.RBAC.ListTokens, &pb.ListTokensRequest{Tenant: tenant, PageSize: cli.PageSize}, (*pb.ListTokensResponse).GetTokens)
	return slices.ContainsFunc(all, func(t *pb.Token) bool { return t.GetName() == name && !expired(t.GetExpires()) }), err == nil
}
