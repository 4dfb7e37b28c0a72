package operate

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"supercluster/api/adminsocket"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
)

const adminSocketHelp = `Run the command on the machine of any running node, as the server's user or as root. It connects to the socket
admin.sock in the node's data directory and requires no other credentials. The token is printed alone on standard
output, and cannot be shown again.`

// RBACInitCommand returns the `rbac init` command.
func RBACInitCommand(a *cli.App) *cobra.Command {
	return administratorCommand(a, false, &cobra.Command{
		Use: "init", Short: "Create the first administrator token of a region",
		Long: `Create a token with the role admin in the whole region. This works only while the region has no administrator.

` + adminSocketHelp + `

Afterwards, servers without TLS reject callers that send no token, including proxies and Prometheus. This cannot be
undone. Certificates in operators, readers, proxies and authenticators keep working, and ` + "`dev`" + ` stays open.`,
		Example: `  supercluster rbac init --config /etc/supercluster/server.yaml > admin.token
  supercluster rbac init --data-dir ./data --ttl 24h`,
	})
}

// RBACResetCommand returns the `rbac reset` command.
func RBACResetCommand(a *cli.App) *cobra.Command {
	return administratorCommand(a, true, &cobra.Command{
		Use: "reset", Short: "Replace the administrator tokens of a region, to recover from a lockout or a leak",
		Long: `Create a token with the role admin in the whole region, and revoke every other token and login that has all
permissions in the region. The command lists what it revoked. Other tokens, roles and bindings are unchanged, so an
administrator with single sign-on can log in again. As after ` + "`rbac init`" + `, servers without TLS require a token.

` + adminSocketHelp,
		Example: `  supercluster rbac reset --config /etc/supercluster/server.yaml > admin.token`,
	})
}

func administratorCommand(a *cli.App, reset bool, cmd *cobra.Command) *cobra.Command {
	file := cmd.Flags().String("config", "", "configuration file of the node on this machine")
	dataDir := cmd.Flags().String("data-dir", "", "data directory of the node; overrides the configuration file")
	ttl := cmd.Flags().Duration("ttl", 0, "lifetime of the token, such as 24h (default: it does not expire)")
	cmd.Args = cli.Args(0, 0)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := a.CheckOutput(); err != nil {
			return err
		}
		if a.Flags.Timeout <= 0 {
			return fault.Field("--timeout", "is %v", a.Flags.Timeout).WithHint("specify a timeout greater than 0, such as 10s")
		}
		dir, err := localDataDir(*file, *dataDir)
		if err != nil {
			return err
		}
		resp, err := adminsocket.Call(cmd.Context(), dir, adminsocket.Request{Reset: reset, TTL: *ttl, Timeout: a.Flags.Timeout})
		if err != nil {
			return err
		}
		return printAdministrator(a, resp, reset)
	}
	return cmd
}

// localDataDir finds the data directory as the server does. The rest of the configuration may be
// incomplete, because a server can also take it from flags.
func localDataDir(file, dataDir string) (string, error) {
	if err := CheckConfigPath(file); err != nil {
		return "", err
	}
	sources := config.Sources{File: file, Env: os.Environ()}
	if dataDir != "" {
		sources.Flags = map[string][]string{"data-dir": {dataDir}}
	}
	c, _, err := config.Load(sources)
	if err == nil && c.DataDir == "" {
		err = fault.New(fault.Invalid, "the data directory of a node on this machine is required").
			WithHint("specify --config with a file that sets data-dir, or --data-dir")
	}
	return c.DataDir, err
}

// printRemaining lists the region-wide access that the holder of a leaked token may have set up.
func printRemaining(a *cli.App, remaining []adminsocket.Remaining) {
	for _, r := range remaining {
		roles, creator := cmp.Or(strings.Join(r.Roles, ", "), "none"), cmp.Or(r.Creator, "unknown")
		if r.Kind == "token" {
			a.Remark("region-wide token %s remains: created by %q; roles: %s", r.Name, creator, roles)
		} else {
			a.Remark("region-wide binding %s remains: last written by %q; roles: %s; subjects: %s", r.Name, creator, roles, strings.Join(r.Subjects, ", "))
		}
	}
	a.Remark("after a leak, review the bindings and tokens that remain, also those of tenants: see docs/operations/token-leak.md")
}

func printAdministrator(a *cli.App, resp *adminsocket.Response, reset bool) (err error) {
	if a.Flags.Output == cli.OutputTable {
		_, err = fmt.Fprintln(a.Out, resp.Secret)
	} else {
		err = a.PrintPlain(resp, nil)
	}
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "the token was created, but cannot be printed").WithHint("run `supercluster rbac reset` to replace it")
	}
	if reset {
		defer printRemaining(a, resp.Remaining)
	}
	if a.Flags.Output != cli.OutputTable {
		return nil
	}
	for _, t := range resp.Revoked {
		what := "token"
		if t.Login {
			what = "login"
		}
		a.Remark("revoked %s %s (accessor %s)", what, t.Name, t.Accessor)
	}
	if reset && len(resp.Revoked) == 0 {
		a.Remark("there was no administrator token to revoke")
	}
	lifetime := "does not expire"
	if !resp.Token.Expires.IsZero() {
		lifetime = "expires at " + resp.Token.Expires.Format(time.RFC3339)
	}
	a.Remark("created administrator token %s of region %s; it %s and cannot be shown again", resp.Token.Name, resp.Region, lifetime)
	if resp.TokenRequired {
		a.Remark("this region requires a token from every caller: use --token-file or SUPERCLUSTER_TOKEN")
	}
	return nil
}
