package signon

import (
	"context"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
)

// loginTimeout is how long the user has at the provider.
const loginTimeout = 10 * time.Minute

// serviceAccountToken is where Kubernetes mounts the default token of a pod. Tests replace it.
var serviceAccountToken = "/var/run/secrets/kubernetes.io/serviceaccount/token"

// login holds the flags of `login`.
type login struct {
	issuer, jwtFile                         string
	browser, device, kubernetes, printToken bool
	ttl                                     time.Duration
}

// LoginCommand returns the `login` command.
func LoginCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "login", Short: "Log in with single sign-on, or with the JWT of a CI job or a pod",
		Long: `Log in through an issuer of the region, and store an API token for the current context. It is valid for at most 12 hours.

People log in with a browser. Over SSH or without a display, the command prints a code to enter on another device instead.
Machines use --jwt-file or --kubernetes. See docs/guides/single-sign-on.md.`,
		Example: `  supercluster login
  supercluster login --issuer corporate --device
  supercluster login --jwt-file /var/run/supercluster/token
  supercluster login --kubernetes --print-token > login.token`,
		Args: cli.Args(0, 0),
	}
	l, f := &login{}, cmd.Flags()
	f.StringVar(&l.issuer, "issuer", "", "name of the issuer (required only if several apply)")
	f.BoolVar(&l.browser, "browser", false, "use a browser on this machine, even over SSH or without a display")
	f.BoolVar(&l.device, "device", false, "print a code to enter on another device, instead of opening a browser")
	f.StringVar(&l.jwtFile, "jwt-file", "", "log in with the JWT in this file; - reads standard input")
	f.BoolVar(&l.kubernetes, "kubernetes", false, "log in with the default service account token of this pod")
	f.BoolVar(&l.printToken, "print-token", false, "print the API token on standard output instead of storing it")
	f.DurationVar(&l.ttl, "ttl", 0, "shorten the lifetime of the login (default: the token lifetime of the issuer)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return l.run(a, cmd) }
	return cmd
}

func (l *login) run(a *cli.App, cmd *cobra.Command) error {
	if err := l.check(a, cmd); err != nil {
		return err
	}
	ttl, err := lifetime(cmd, "ttl", l.ttl)
	if err != nil {
		return err
	}
	req := &pb.LoginRequest{Issuer: l.issuer, Ttl: ttl}
	switch {
	case l.kubernetes:
		req.Jwt, err = readText(a, "--kubernetes", serviceAccountToken)
		if e, ok := fault.As(err); ok {
			err = e.WithHint("run the command in a pod that mounts its service account token, or use --jwt-file")
		}
	case cmd.Flags().Changed("jwt-file"):
		req.Jwt, err = readText(a, "--jwt-file", l.jwtFile)
	default:
		req.Jwt, req.Issuer, err = l.interactive(a, cmd)
	}
	if err != nil {
		return err
	}
	return a.WithoutToken().Call(cmd, func(ctx context.Context, c *cli.Client) error {
		r, err := pb.NewLoginServiceClient(c.Conn).Login(ctx, req)
		if err != nil {
			return err
		}
		return l.finish(a, cmd, r)
	})
}

// check finds the problems that would otherwise waste a login.
func (l *login) check(a *cli.App, cmd *cobra.Command) error {
	var methods []string
	for _, name := range []string{"browser", "device", "jwt-file", "kubernetes"} {
		if cli.FlagIsSet(cmd, name) {
			methods = append(methods, "--"+name)
		}
	}
	if len(methods) > 1 {
		return fault.New(fault.Invalid, "%s cannot be used together", strings.Join(methods, " and ")).WithHint("specify one way to log in")
	}
	if l.printToken {
		return nil
	}
	_, err := a.SavedLogin()
	return err
}

// interactive lets the user log in at a provider, and returns the ID token and the issuer's name.
func (l *login) interactive(a *cli.App, cmd *cobra.Command) (jwt, issuer string, err error) {
	var chosen *pb.LoginProvider
	if err := a.WithoutToken().Call(cmd, func(ctx context.Context, c *cli.Client) error {
		r, err := pb.NewLoginServiceClient(c.Conn).ListLoginProviders(ctx, &pb.ListLoginProvidersRequest{})
		if err == nil {
			chosen, err = chooseProvider(r.GetProviders(), l.issuer)
		}
		return err
	}); err != nil {
		return "", "", err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), loginTimeout)
	defer cancel()
	p, err := discover(ctx, chosen, a.Flags.Timeout)
	if err != nil {
		return "", "", err
	}
	flow := p.browserFlow
	if l.device || !l.browser && !hasBrowser(a.Getenv, runtime.GOOS) {
		flow = p.deviceFlow
	}
	jwt, err = flow(ctx, a)
	return jwt, p.Name, err
}

// revokeReplaced revokes the token of the previous login, which `logout` cannot reach once it is
// overwritten.
func revokeReplaced(a *cli.App, cmd *cobra.Command, token string) {
	if token == "" {
		return
	}
	// A token that is rejected has expired or was revoked.
	if err := revoke(a.WithToken(token), cmd); err != nil && !fault.Is(err, fault.Unauthenticated) {
		a.Remark("warning: the previous login was not revoked, and stays valid until it expires: %s", errtext.Of(err))
	}
}

// finish stores or prints the token of a login.
func (l *login) finish(a *cli.App, cmd *cobra.Command, r *pb.LoginResponse) error {
	for _, warning := range r.GetWarnings() {
		a.Remark("warning: %s", warning)
	}
	if l.printToken {
		return a.Print(r, func(t *cli.Table) { t.Note("%s", r.GetToken()) })
	}
	replaced, err := a.SavedLogin()
	if err != nil {
		return err
	}
	if err := a.SaveLogin(r.GetToken()); err != nil {
		if e, ok := fault.As(err); ok {
			return e.WithHint("use --print-token if the token cannot be stored")
		}
		return err
	}
	revokeReplaced(a, cmd, replaced)
	if origin := a.TokenOverride(); origin != "" {
		a.Remark("warning: %s takes precedence over this login", origin)
	}
	r.Token = ""
	return a.Print(r, func(t *cli.Table) {
		t.Note("logged in as %s until %s", r.GetIdentity().GetName(), cli.TimeText(r.GetExpires()))
	})
}
