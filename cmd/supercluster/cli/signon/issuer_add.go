package signon

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth/oidc"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// issuerFlags holds the flags of `issuer add`. Most of them set a field of the issuer directly.
type issuerFlags struct {
	issuer              *pb.Issuer
	caFile, keysFile    string
	kubernetes, replace bool
	tokenTTL            time.Duration
}

func issuerAddCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "add NAME", Short: "Trust an OpenID Connect provider, a CI system or a Kubernetes cluster",
		Long: `Add an issuer whose JWTs the region accepts. Bindings refer to it by NAME, and grant all permissions: an issuer alone
grants none. See docs/guides/single-sign-on.md.`,
		Example: `  supercluster issuer add corporate --url https://id.example.com --client-id supercluster --user-claim email --scope email
  supercluster issuer add github --url https://token.actions.githubusercontent.com --audience supercluster-dc1 --require-claim repository_owner_id=1234567
  supercluster issuer add eu1 --kubernetes --url https://kubernetes.default.svc.cluster.local --audience supercluster-dc1 --keys-file jwks.json`,
		Args: cli.Args(1, 1),
	}
	f := &issuerFlags{issuer: &pb.Issuer{}}
	f.register(cmd.Flags())
	message := cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := f.complete(a, cmd, args[0]); err != nil {
			return err
		}
		return a.CallToWrite(cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			r, err := pb.NewLoginServiceClient(c.Writes).PutIssuer(ctx, &pb.PutIssuerRequest{Issuer: f.issuer, Create: !f.replace, Options: options})
			if e, ok := fault.As(err); ok && e.Kind == fault.Exists {
				return e.WithHint("to replace all its settings, add --replace")
			} else if err != nil {
				return err
			}
			a.Warn("issuer", args[0], r.GetWarnings())
			return a.Print(r, func(t *cli.Table) { t.Note("issuer %s saved", args[0]) })
		})
	}
	return cmd
}

func (f *issuerFlags) register(set *pflag.FlagSet) {
	i := f.issuer
	set.StringVar(&i.Url, "url", "", "issuer URL, exactly as in the iss claim (required)")
	set.StringSliceVar(&i.Audiences, "audience", nil, "accepted value of the aud claim; repeatable (required, unless --client-id provides it)")
	set.StringVar(&i.ClientId, "client-id", "", "ID of a public OAuth client, which enables logins with a browser")
	set.StringVar(&i.PublicClientSecret, "public-client-secret", "", "secret that the provider assigns even to public clients; anyone can read it from the region")
	set.StringSliceVar(&i.Scopes, "scope", nil, "scope to request in addition to openid; repeatable")
	set.StringVar(&i.RedirectUrl, "redirect-url", "", "loopback URL that the browser returns to (default http://127.0.0.1/callback on a free port)")
	set.StringVar(&i.UserClaim, "user-claim", "", "claim with the name of the user (default sub)")
	set.StringVar(&i.GroupsClaim, "groups-claim", "", "claim with the groups of the user (default groups)")
	set.Var(cli.PairsFlag(&i.RequiredClaims), "require-claim", "CLAIM=VALUE that every JWT must have, where a trailing * matches any suffix; repeatable")
	set.StringVar(&f.caFile, "ca-file", "", "PEM file of the CA that issued the provider's TLS certificate (default: the system's CAs)")
	set.StringVar(&i.JwksUrl, "jwks-url", "", "https URL of the key set, for an issuer without discovery")
	set.StringVar(&f.keysFile, "keys-file", "", "JWKS or PEM file with the issuer's public keys, which are then never fetched; - reads standard input")
	set.StringSliceVar(&i.Algorithms, "algorithm", nil, "accepted signature algorithm, such as RS256; repeatable (default: all public-key algorithms)")
	set.DurationVar(&f.tokenTTL, "token-ttl", 0, "lifetime of a login, at most 12h (default 12h with --client-id, otherwise 1h)")
	set.BoolVar(&f.kubernetes, "kubernetes", false, "the issuer is a Kubernetes cluster, and its JWTs are service account tokens")
	set.BoolVar(&f.replace, "replace", false, "replace the issuer if it exists")
}

// complete fills in the fields of the issuer that no flag sets directly.
func (f *issuerFlags) complete(a *cli.App, cmd *cobra.Command, name string) (err error) {
	i := f.issuer
	if i.Name = name; f.kubernetes {
		i.Type = pb.IssuerType_ISSUER_TYPE_KUBERNETES
	}
	if len(i.Audiences) == 0 && i.ClientId != "" {
		i.Audiences = []string{i.ClientId}
	}
	switch {
	case i.Url == "":
		return fault.Field("--url", "is required").WithHint("specify the value of the iss claim in the issuer's JWTs")
	case len(i.Audiences) == 0:
		return fault.Field("--audience", "is required, so that JWTs for other services are rejected").
			WithHint("choose a value that identifies this region, or specify --client-id for logins with a browser")
	}
	if i.TokenTtl, err = lifetime(cmd, "token-ttl", f.tokenTTL); err != nil {
		return err
	}
	if cmd.Flags().Changed("ca-file") {
		if i.Ca, err = readText(a, "--ca-file", f.caFile); err != nil {
			return err
		}
	}
	if cmd.Flags().Changed("keys-file") {
		if i.Keys, err = readText(a, "--keys-file", f.keysFile); err != nil {
			return err
		}
		_, err = oidc.ParseKeys("--keys-file", i.Keys) // a private key must not leave this machine
	}
	return err
}
