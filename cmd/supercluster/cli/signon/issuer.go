package signon

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

// IssuerCommand returns the `issuer` command.
func IssuerCommand(a *cli.App) *cobra.Command {
	return cli.Group("issuer", "Manage the identity providers and Kubernetes clusters that callers log in with",
		"  supercluster issuer add corporate --url https://id.example.com --client-id supercluster\n  supercluster issuer list",
		issuerAddCommand(a), issuerListCommand(a), issuerGetCommand(a), issuerDeleteCommand(a))
}

func issuerListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List issuers", Example: "  supercluster issuer list -o json", Args: cli.Args(0, 0)}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, _ []string) error {
		r, err := pb.NewLoginServiceClient(c.Conn).ListIssuers(ctx, &pb.ListIssuersRequest{})
		if err != nil {
			return err
		}
		return cli.PrintList(a, r.GetIssuers(), func(t *cli.Table) {
			t.Header = []string{"NAME", "TYPE", "URL", "AUDIENCES", "CLIENT ID", "TOKEN TTL"}
			for _, i := range r.GetIssuers() {
				t.Add(i.GetName(), typeText(i), i.GetUrl(), strings.Join(i.GetAudiences(), ","), cli.OrDash(i.GetClientId()), i.GetTokenTtl().AsDuration().String())
			}
		})
	})
}

func issuerGetCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "get NAME", Short: "Show the settings of an issuer", Example: "  supercluster issuer get corporate -o yaml", Args: cli.Args(1, 1),
	}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, args []string) error {
		r, err := pb.NewLoginServiceClient(c.Conn).GetIssuer(ctx, &pb.GetIssuerRequest{Name: args[0]})
		if err != nil {
			return err
		}
		return a.Print(r.GetIssuer(), func(t *cli.Table) { showIssuer(t, r.GetIssuer()) })
	})
}

func showIssuer(t *cli.Table, i *pb.Issuer) {
	keys, ca := "from discovery", ""
	switch {
	case i.GetKeys() != "":
		keys = "static"
	case i.GetJwksUrl() != "":
		keys = i.GetJwksUrl()
	}
	if i.GetCa() != "" {
		ca = cli.CountText(strings.Count(i.GetCa(), "BEGIN CERTIFICATE"), "certificate")
	}
	for _, row := range [][2]string{
		{"name", i.GetName()},
		{"type", typeText(i)},
		{"url", i.GetUrl()},
		{"audiences", strings.Join(i.GetAudiences(), ", ")},
		{"client ID", i.GetClientId()},
		{"scopes", strings.Join(i.GetScopes(), ", ")},
		{"redirect URL", i.GetRedirectUrl()},
		{"user claim", i.GetUserClaim()},
		{"groups claim", i.GetGroupsClaim()},
		{"required claims", cli.MapText(i.GetRequiredClaims())},
		{"keys", keys},
		{"CA", ca},
		{"algorithms", strings.Join(i.GetAlgorithms(), ", ")},
		{"token TTL", i.GetTokenTtl().AsDuration().String()},
	} {
		if row[1] != "" && row[1] != "-" {
			t.Add(row[0], row[1])
		}
	}
}

func typeText(i *pb.Issuer) string {
	return strings.ToLower(strings.TrimPrefix(i.GetType().String(), "ISSUER_TYPE_"))
}

func issuerDeleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete an issuer and end its logins", Example: "  supercluster issuer delete corporate", Args: cli.Args(1, 1),
	}
	message := cli.MessageFlag(cmd)
	return a.WriteCommand(cmd, message, func(ctx context.Context, c *cli.Client, args []string, options *pb.WriteOptions) error {
		r, err := pb.NewLoginServiceClient(c.Writes).DeleteIssuer(ctx, &pb.DeleteIssuerRequest{Name: args[0], Options: options})
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) { t.Note("issuer %s deleted", args[0]) })
	})
}
