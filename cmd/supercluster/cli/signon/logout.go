package signon

import (
	"context"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
)

// LogoutCommand returns the `logout` command.
func LogoutCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "logout", Short: "Revoke the token of your login and remove it",
		Long: `Revoke the token that ` + "`supercluster login`" + ` stored for the current context, and remove it. If a flag or an environment
variable specifies a token, that login is revoked instead. Your session at the identity provider is not affected.`,
		Example: "  supercluster logout\n  supercluster logout --token-file login.token", Args: cli.Args(0, 0),
	}
	force := cmd.Flags().Bool("force", false, "remove the stored token even if it cannot be revoked")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		done := func(text string) error {
			return a.Print(&pb.LogoutResponse{}, func(t *cli.Table) { t.Note("%s", text) })
		}
		if a.TokenOverride() != "" {
			if err := revoke(a, cmd); err != nil {
				return err
			}
			return done("logged out")
		}
		token, err := a.SavedLogin()
		if err != nil {
			return err
		}
		if token == "" {
			return done("not logged in")
		}
		if err := forget(a, revoke(a.WithToken(token), cmd), *force); err != nil {
			return err
		}
		return done("logged out")
	}
	return cmd
}

func revoke(a *cli.App, cmd *cobra.Command) error {
	return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		_, err := pb.NewLoginServiceClient(c.Conn).Logout(ctx, &pb.LogoutRequest{})
		return err
	})
}

// forget removes the stored token, unless the attempt to revoke it has left it valid.
func forget(a *cli.App, revokeErr error, force bool) error {
	e, isFault := fault.As(revokeErr)
	switch {
	case revokeErr == nil, fault.Is(revokeErr, fault.Unauthenticated): // it had expired or was revoked
	case force:
		a.Remark("warning: the token was not revoked, and stays valid until it expires: %s", errtext.Of(revokeErr))
	case isFault:
		return e.WithHint("you are still logged in; try again, or use --force to remove the token without revoking it")
	default:
		return revokeErr
	}
	return a.ForgetLogin()
}
