package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/syntax"
	"supercluster/internal/config"
	"supercluster/region"
	"supercluster/region/roster"
)

const (
	// joinWithin is how long the members are asked to take a token.
	joinWithin = 30 * time.Second
	// progressEvery is how often a node that joins looks at how far it is.
	progressEvery = 500 * time.Millisecond
)

func joinCommand() *cobra.Command {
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
		replica, err := useToken(cmd.Context(), c, token)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "region %s, node %s: admitted as replica %d\n", c.Region, c.Node, replica)
		if *noStart {
			fmt.Fprintln(cmd.OutOrStdout(), "start the server now; `supercluster members` shows its progress")
			return nil
		}
		return runServer(cmd, *file, start{joined: true})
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

// useToken prepares the data folder. It first checks files and ports, so that a node that could not start costs no token.
func useToken(ctx context.Context, c config.Server, token *roster.Token) (_ uint64, err error) {
	p, now := &process{start: start{config: c}}, time.Now()
	if p.tlsFiles, err = loadTLS(c, now); err != nil {
		return 0, err
	}
	if p.identity, err = readIdentity(c, now); err != nil {
		return 0, err
	}
	certain, likely := misfits(c, p.tlsFiles, now)
	_, err = p.keys.configure(c)
	if err := cmp.Or(certain, likely, err); err != nil {
		return 0, err
	}
	if err := p.listeners.open(c, false); err != nil {
		return 0, err
	}
	p.listeners.close()
	ctx, cancel := context.WithTimeout(ctx, joinWithin)
	defer cancel()
	return region.Join(ctx, p.memberConfig(), token)
}

// memberConfig is what makes this node a member of its region.
func (p *process) memberConfig() region.Config {
	c := p.config
	cfg := region.Config{
		Region: firstName(c, p.identity), ID: p.regionID(), Node: c.Node, Members: c.Members, DataDir: c.DataDir,
		ServerTLS: p.serverTLS(), ClientTLS: p.clientTLS(), NodeCAs: p.nodeCAs(),
		Standby: roster.Role(c.Role) == roster.Standby, ManualFinish: c.Upgrade.Finish == "manual",
	}
	if cfg.Standby {
		cfg.TakeOverAfter = c.Standby.After
	}
	if roster.Role(c.Role) == roster.Replica {
		cfg.Standby, cfg.Replica = true, true
	}
	if key := p.keys.load().Key; key != nil {
		cfg.KeyID = key.ID()
	}
	if p.tlsFiles != nil {
		cfg.Fingerprints = p.tlsFiles.Fingerprints
	}
	return cfg
}

// showProgress prints how far this node is for as long as it joins.
func (p *process) showProgress(ctx context.Context) error {
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	for said := ""; ; {
		if !lifecycle.Await(ctx, tick.C) {
			return nil
		}
		text := ""
		switch role := p.region.Members().Role(); role {
		case "":
		case roster.Joining:
			text = p.region.Members().Progress(ctx)[p.config.Node]
		default:
			tick.Stop()
			if role != roster.Leaving && (p.joined || said != "") {
				text = "is a " + string(role)
			}
		}
		if text != "" && text != said && p.say != nil {
			said = text
			p.say(text)
		}
	}
}
