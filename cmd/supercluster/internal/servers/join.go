package servers

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/node"
	"supercluster/region/roster"
)

// JoinCommand returns `supercluster join`.
func JoinCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "join TOKEN", Short: "Join an existing region as a new node",
		Long: `Join an existing region as a new node, using a token from ` + "`supercluster members add` or `members replace`" + `.
The node joins as a non-voter, catches up, is promoted automatically and keeps running as a server. For later starts,
use ` + "`supercluster server`" + `.

The configuration is a regular server configuration with an empty data directory; members only has to list this node.
After an interruption, run the same command again. See docs/operations/members.md for the full procedure.`,
		Example: "  supercluster join TOKEN --config n4.yaml\n  supercluster join --token-file n4.token --config n4.yaml --no-start",
		Args:    cli.Args(0, 1),
	}
	keyFlags(cmd, true)
	file := cmd.Flags().String("config", "", "configuration file in YAML or JSON; as with server, each key is also a flag")
	tokenFile := cmd.Flags().String("token-file", "", "file that contains the token, or - for standard input; keeps the token out of the process list")
	noStart := cmd.Flags().Bool("no-start", false, "redeem the token, prepare the data directory and exit, so that a service manager can start the server")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		token, err := readToken(cmd.InOrStdin(), args, *tokenFile)
		if err != nil {
			return err
		}
		c, err := loadConfig(cmd, *file)
		if err != nil {
			return err
		}
		replica, err := node.Join(cmd.Context(), c, token)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "region %s, node %s: admitted as replica %d\n", c.Region, c.Node, replica)
		if *noStart {
			fmt.Fprintln(cmd.OutOrStdout(), "start the server now; `supercluster members` shows its progress")
			return nil
		}
		return runServer(cmd, *file, node.Options{Joined: true, Version: a.Version})
	}
	return noClientFlags(cmd)
}

func readToken(in io.Reader, args []string, path string) (*roster.Token, error) {
	switch {
	case (len(args) == 0) == (path == ""):
		return nil, fault.New(fault.Invalid, "supercluster join requires either a token or --token-file").WithHint("create a token with `supercluster members add NODE`")
	case path == "":
		return roster.ParseToken(args[0])
	case path != "-":
		f, err := os.Open(path)
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, errors.Unwrap(err), "cannot read --token-file") // not the path: it may be the token
		}
		defer f.Close()
		in = f
	}
	text, err := io.ReadAll(io.LimitReader(in, roster.MaxTokenBytes))
	if err == nil {
		text, err = syntax.Text(text)
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read --token-file")
	}
	return roster.ParseToken(string(text))
}
