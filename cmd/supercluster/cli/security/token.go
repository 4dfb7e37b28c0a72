package security

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// TokenCommand returns the `token` command.
func TokenCommand(a *cli.App) *cobra.Command {
	return cli.Group("token", "Create, list and revoke API tokens",
		"  supercluster token create ci -t shop --ttl 30d > ci.token\n  supercluster token revoke ci -t shop",
		cli.RegionWideFlag(tokenCreateCommand(a)), cli.RegionWideFlag(tokenListCommand(a)), cli.RegionWideFlag(tokenGetCommand(a)),
		cli.RegionWideFlag(tokenRevokeCommand(a)))
}

func tokenCreateCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create an API token and print it once",
		Long: `Create an API token in the tenant of -t, and print it on standard output. The region stores only its hash, so it cannot
be shown again. It is valid in this region, and in the peers of --regions whose tenant link accepts shared access. There,
it has the roles of the bindings that name those regions too. See docs/guides/shared-access.md.

A token has no permissions until a binding of its tenant names it as a subject (token: NAME). If such bindings already
exist, you must have every permission that they grant. See docs/guides/roles.md.

With --service, the command also creates a binding of the same name, which lets the token run as that service in the
namespace of -n: it can run the service's sidecars, obtain its certificates and register its instances.
See docs/guides/workload-identity.md.`,
		Example: `  supercluster token create ci -t shop --ttl 30d > ci.token
  supercluster token create ci -t shop --regions dc2,dc3 > ci.token
  supercluster token create db -t shop -n prod --service db > db.token
  supercluster token create monitoring --region-wide --description 'Prometheus in dc1' -o json`,
		Args: cli.Args(1, 1),
	}
	var ttl lifetime
	cmd.Flags().Var(&ttl, "ttl", "lifetime of the token, such as 24h or 30d (by default, it does not expire)")
	description := cmd.Flags().String("description", "", "what the token is for, shown in the list of tokens")
	services := cmd.Flags().StringArray("service", nil, "let the token run as this `service` in the mesh; can be repeated")
	regions := cmd.Flags().StringSlice("regions", nil, "other `regions` in which the token is valid, separated by commas")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var r *pb.CreateTokenResponse
		err := a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			binding, err := serviceBinding(c, args[0], *services)
			if err != nil {
				return err
			}
			if binding != nil {
				if err := c.CheckScope(ctx, binding.GetTenant()); err != nil {
					return err
				}
				binding.Regions = *regions
			}
			options, err := c.WriteOptions(ctx, "")
			if err != nil {
				return err
			}
			r, err = c.RBAC.CreateToken(ctx, &pb.CreateTokenRequest{
				Tenant: c.Tenant, Name: args[0], Ttl: cli.OptionalDuration(time.Duration(ttl)), Description: *description, Options: options,
				Regions: *regions,
			})
			if err != nil {
				return err
			}
			if err := bindServices(ctx, c, r.GetToken(), binding); err != nil {
				r = nil // the error says what became of the token
				return err
			}
			return printCreated(a, r)
		})
		if e, ok := fault.As(err); ok && (r != nil || e.Kind == fault.OutcomeUnknown) { // the secret is lost
			return e.WithHint("if `supercluster token list` shows %s, revoke it and create it again", args[0])
		}
		return err
	}
	return cmd
}

func printCreated(a *cli.App, r *pb.CreateTokenResponse) error {
	if err := a.Print(r, func(t *cli.Table) { t.Note("%s", r.GetSecret()) }); err != nil {
		return err
	}
	token, expiry := r.GetToken(), "does not expire"
	if token.GetExpires() != nil {
		expiry = "expires at " + cli.TimeText(token.GetExpires())
	}
	if a.Flags.Output == cli.OutputTable {
		a.Remark("token %s created in %s; it %s and cannot be shown again", token.GetName(), scopeText(token.GetTenant()), expiry)
	}
	if len(token.GetRegions()) > 0 && a.Flags.Output == cli.OutputTable {
		a.Remark("it is shared with %s; run `supercluster rbac shared` there to see whether it is accepted", strings.Join(token.GetRegions(), ", "))
	}
	for _, g := range token.GetRoles() {
		if service, ok := strings.CutPrefix(g.GetRole(), access.ServicePrefix); ok && a.Flags.Output == cli.OutputTable {
			a.Remark("binding %s lets it run as service %s in %s", g.GetBinding(), service, namespacesText(g.GetNamespaces()))
		}
	}
	if len(token.GetRoles()) == 0 {
		a.Remark("note: no binding names this token yet, so it has no permissions: apply one with the subject `token: %s`", token.GetName())
	}
	return nil
}

func tokenListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the tokens of a tenant, without their secrets",
		Long: `List the tokens of a tenant, without their secrets.

--all adds the tokens of the Vault and Consul APIs and the users of the etcd API, in every namespace of the tenant. Each of
those also requires the permission that its own API does. With --region-wide, --all covers every tenant and the single
sign-on logins. See docs/operations/credentials.md.`,
		Example: `  supercluster token list -t shop
  supercluster token list --all -t shop
  supercluster token list --all --region-wide -o json
  supercluster token list --logins`,
		Args: cli.Args(0, 0),
	}
	logins := cmd.Flags().Bool("logins", false, "list the single sign-on logins of the region instead; requires a region-wide role")
	everyAPI := cmd.Flags().Bool("all", false, "also list the tokens of the Vault and Consul APIs, and the users of the etcd API")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *everyAPI && *logins {
			return fault.Field("--logins", "cannot be combined with --all").WithHint("--all --region-wide includes the logins")
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			if *everyAPI {
				return listCredentials(ctx, a, c)
			}
			request := &pb.ListTokensRequest{Tenant: tenantOf(cmd, c, *logins), Logins: *logins, PageSize: cli.PageSize, Read: c.Read}
			all, _, err := cli.ListAll(ctx, c.RBAC.ListTokens, request, (*pb.ListTokensResponse).GetTokens)
			if err == nil {
				err = cli.PrintList(a, all, func(t *cli.Table) { tokenTable(t, all...) })
			}
			if err == nil && !*logins && a.Flags.Output == cli.OutputTable {
				a.Remark("note: --all also lists the tokens of the Vault and Consul APIs, and the users of the etcd API")
			}
			return err
		})
	}
	return cmd
}

func tokenGetCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "get NAME", Short: "Show the token with a name or accessor, without its secret",
		Example: "  supercluster token get ci -t shop", Args: cli.Args(1, 1),
	}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, args []string) error {
		request := &pb.ListTokensRequest{Tenant: c.Tenant, PageSize: cli.PageSize, Read: c.Read}
		all, _, err := cli.ListAll(ctx, c.RBAC.ListTokens, request, (*pb.ListTokensResponse).GetTokens)
		if err != nil {
			return err
		}
		for _, token := range all {
			if token.GetName() == args[0] || token.GetAccessor() == args[0] {
				return a.Print(token, func(t *cli.Table) { tokenTable(t, token) })
			}
		}
		return fault.New(fault.NotFound, "there is no token %q", args[0]).WithHint("`supercluster token list` shows the tokens of a tenant")
	})
}

func tokenTable(t *cli.Table, tokens ...*pb.Token) {
	t.Header = []string{"NAME", "ACCESSOR", "ROLES", "EXPIRES", "CREATED", "CREATOR", "DESCRIPTION"}
	shared := slices.ContainsFunc(tokens, func(token *pb.Token) bool { return len(token.GetRegions()) > 0 })
	if shared {
		t.Header = append(t.Header, "REGIONS")
	}
	for _, token := range tokens {
		row := []string{
			token.GetName(), token.GetAccessor(), cli.OrDash(roleNames(token.GetRoles())), expiryText(token.GetExpires()),
			cli.TimeText(token.GetCreated()), cli.OrDash(token.GetCreator()), token.GetDescription(),
		}
		if shared {
			row = append(row, cli.OrDash(strings.Join(token.GetRegions(), ",")))
		}
		t.Add(row...)
	}
}

func tokenRevokeCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "revoke NAME", Short: "Revoke a token and end the streams that use it",
		Long: `Revoke a token. Its open watches and xDS streams end within a second. Bindings that name it are kept, and apply to a new
token of the same name.

NAME is the name of a token, its accessor, or the token itself, of which only the accessor is sent. With --region-wide,
an accessor selects a token of any tenant. The name of a single sign-on user revokes all logins of that user.

Revoking a shared token in the region that created it revokes it everywhere. In another region, it is named NAME@ORIGIN,
and is revoked only there. That works while the origin is unreachable. In a region that has taken over the origin,
revoking NAME@ORIGIN revokes it everywhere.

--api revokes a credential of another API, with the effect and the permissions that it has there:

  vault    NAME is the accessor or the token. Its children and its leases end too
  consul   NAME is the accessor, the AccessorID or the SecretID
  etcd     NAME is a user, which is deleted

An AccessorID and a user are looked up in the namespace of -n.`,
		Example: `  supercluster token revoke ci -t shop
  supercluster token revoke ci@dc1 -t shop
  supercluster token revoke mfrggzdfmztwq2lk --region-wide
  supercluster token revoke oidc:corporate/dev@example.com
  supercluster token revoke mfrggzdfmztwq2lk --api vault -t shop
  supercluster token revoke 6a1253d2-1785-24fd-91c2-f8e78c745511 --api consul -t shop -n prod
  supercluster token revoke backup --api etcd -t shop -n prod`,
		Args: cli.Args(1, 1),
	}
	message := cli.MessageFlag(cmd)
	api := cmd.Flags().String("api", apiNative, "the API that issued the credential: native, vault, consul or etcd")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !slices.Contains([]string{apiNative, apiVault, apiConsul, apiEtcd}, *api) {
			return fault.Field("--api", "must be native, vault, consul or etcd")
		}
		name := args[0]
		if rest, isSecret := strings.CutPrefix(strings.TrimSpace(name), rbac.TokenPrefix); isSecret {
			name, _, _ = strings.Cut(rest, "_")
		}
		isLogin := strings.HasPrefix(name, "oidc:") || strings.HasPrefix(name, "kubernetes:")
		return a.CallToWrite(cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			var r *pb.RevokeTokenResponse
			var err error
			if *api == apiNative {
				r, err = c.RBAC.RevokeToken(ctx, &pb.RevokeTokenRequest{Tenant: tenantOf(cmd, c, isLogin), Name: name, Options: options})
			} else {
				r, err = revokeCredential(ctx, c, &pb.RevokeTokenRequest{Tenant: c.Tenant, Name: name, Api: *api, Options: options})
			}
			if err != nil {
				return err
			}
			defer warnOfRemains(ctx, a, c, r.GetTokens())
			return a.Print(r, func(t *cli.Table) {
				for _, token := range r.GetTokens() {
					t.Note("%s revoked", tokenText(token))
					if home := cmp.Or(token.GetHome(), token.GetOrigin()); home != "" {
						t.Note("this applies only to this region; to revoke it everywhere, revoke it in region %s", home)
						t.Note("in %s, run: supercluster token revoke %s -t %s", home, token.GetAccessor(), token.GetTenant())
						t.Note("if that region is lost, run `supercluster region adopt %s` and revoke it again", home)
					}
				}
			})
		})
	}
	return cmd
}

// tenantOf returns the tenant of a request. Logins belong to no tenant, so the tenant of a context
// does not apply to them.
func tenantOf(cmd *cobra.Command, c *cli.Client, logins bool) string {
	if logins && !cli.FlagIsSet(cmd, "tenant") {
		return access.AllTenants
	}
	return c.Tenant
}

func tokenText(t *pb.Token) string {
	if t.GetApi() != "" {
		return credentialText(t)
	}
	if t.GetLogin() {
		return fmt.Sprintf("login %s of %s", t.GetAccessor(), t.GetName())
	}
	return fmt.Sprintf("token %s of %s", t.GetName(), scopeText(t.GetTenant()))
}

func scopeText(tenant string) string {
	if tenant == access.AllTenants {
		return "the whole region"
	}
	return "tenant " + tenant
}

func namespacesText(namespaces []string) string {
	if len(namespaces) == 0 {
		return "all namespaces"
	}
	return "namespace " + strings.Join(namespaces, ", ")
}

func expired(expires *timestamppb.Timestamp) bool {
	return expires != nil && expires.AsTime().Before(time.Now())
}

func expiryText(expires *timestamppb.Timestamp) string {
	switch {
	case expires == nil:
		return "never"
	case expired(expires):
		return cli.TimeText(expires) + " (expired)"
	default:
		return cli.TimeText(expires)
	}
}

func roleNames(grants []*pb.RoleGrant) string {
	var names []string
	for _, g := range grants {
		names = append(names, g.GetRole())
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ",")
}
