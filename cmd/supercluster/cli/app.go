package cli

import (
	"context"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"supercluster/api/diagnosis"
	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
)

// App holds the streams, environment and global flags of one invocation.
type App struct {
	In      io.Reader
	Out     io.Writer
	Err     io.Writer
	Getenv  func(string) string
	Version string
	Commit  string
	// LookupEnv, if set, tells a variable that is empty from one that is not set.
	LookupEnv func(string) (string, bool)
	// Local reads and checks the configuration of a node on this machine.
	Local func(cmd *cobra.Command, file string) diagnosis.Local

	// Flags is set when the command line is parsed.
	Flags Flags
	// terminal: Out is a terminal; colour: and may get that.
	terminal, colour bool
	// stdout wraps the Out that New was given.
	stdout *checkedWriter
	// stdinRead is set once the standard input was read to its end.
	stdinRead bool
	// timeoutGiven is set if the command line has --timeout.
	timeoutGiven bool
	// token caches the result of TokenSource.
	token *tokenState
	// members, if set, replaces the configured servers. See AtServers.
	members []string
	// adjust, if set, completes the configuration of a client. See Subscribing.
	adjust func(*client.Config)
}

// Flags holds the values of the global flags.
type Flags struct {
	Server, context   string
	tenant, Namespace string
	ca, cert, key     string
	token, tokenFile  string
	Timeout           time.Duration
	Output            string
	// How reads are answered, and whether writes may go on to another region.
	level, Session string
	MaxAge         time.Duration
	noForward      bool
}

// Commands are the top-level commands, by their section in the help of the root command.
type Commands struct {
	Run, Registry, Resources, Config, Keys, Access, Operate []*cobra.Command
	// Kinds are the commands of the kinds that have only the common verbs.
	Kinds []*cobra.Command
}

// New returns the root command with the given commands, the commands of this package and the global
// flags. The commands must already have all their subcommands and flags.
func New(a *App, commands Commands) *cobra.Command {
	a.terminal = isTerminal(a.Out)
	a.colour = a.terminal && a.Getenv("NO_COLOR") == "" && a.Getenv("TERM") != "dumb"
	a.stdout = &checkedWriter{Writer: a.Out}
	a.Out, a.token = a.stdout, &tokenState{}
	root := &cobra.Command{
		Use:   "supercluster",
		Short: "A service registry and service mesh control plane for multiple datacenters",
		Long: `supercluster runs a region of the registry (dev, server) and is its command-line client (all other commands).

The server address is taken from --server, then SUPERCLUSTER_SERVER, then the current context, and defaults to
127.0.0.1:8502. Multiple comma-separated servers are tried in order. The region of the first server is the command's own.
Lookups and federated records fail over to the servers of other regions; everything else stays in the own region.
A server can name its region, as in --server dc1=10.0.0.1:8502,dc2=10.1.0.1:8502.

The token is taken from --token or --token-file, then SUPERCLUSTER_TOKEN, then SUPERCLUSTER_TOKEN_FILE, then a saved
login, then the current context.`,
		Example: `  supercluster dev
  supercluster service register web --address 127.0.0.1 --port 9001 --check http:/healthz
  supercluster lookup web`,
		Version: a.Version, SilenceUsage: true, SilenceErrors: true,
		Args: UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.PersistentPreRunE = a.checkFlags
	root.PersistentPostRunE = a.finish
	root.SetHelpTemplate(root.HelpTemplate() + "{{if not .HasParent}}\n" + exitCodes() + "\n{{end}}")
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	root.SetFlagErrorFunc(flagError)
	a.addFlags(root)
	root.AddGroup(
		&cobra.Group{ID: groupRun, Title: "Run a region:"}, &cobra.Group{ID: groupRegistry, Title: "Services and traffic:"},
		&cobra.Group{ID: groupRecords, Title: "Resources of any kind:"},
		&cobra.Group{ID: groupConfig, Title: "Configuration:"}, &cobra.Group{ID: groupKeys, Title: "Keys, leases and locks:"},
		&cobra.Group{ID: groupAccess, Title: "Access control:"},
		&cobra.Group{ID: groupOperate, Title: "Operate:"}, &cobra.Group{ID: groupKinds, Title: "Other kinds (write them with apply or put):"},
	)
	add(root, groupRun, commands.Run...)
	add(root, groupRegistry, commands.Registry...)
	add(root, groupRecords, commands.Resources...)
	add(root, groupConfig, commands.Config...)
	add(root, groupKeys, commands.Keys...)
	add(root, groupAccess, commands.Access...)
	add(root, groupOperate, commands.Operate...)
	add(root, groupOperate, a.contextCommand(), a.versionCommand(), manualCommand())
	add(root, groupKinds, commands.Kinds...)
	addBuiltins(root)
	addVerbAliases(root)
	return root
}

// addBuiltins adds the commands that cobra brings.
func addBuiltins(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		if c.Name() == "completion" {
			c.GroupID = groupOperate
			c.Example = "  source <(supercluster completion bash)"
			c.Args, c.RunE = UnknownCommand, root.RunE
		}
	}
	root.SetHelpCommandGroupID(groupOperate)
	root.InitDefaultHelpCmd()
	if help, _, err := root.Find([]string{"help"}); err == nil {
		help.Args = knownTopic
		shortenHelp(root, help)
	}
}

// The groups of the root's help.
const (
	groupRun      = "run"
	groupRegistry = "registry"
	groupRecords  = "records"
	groupConfig   = "config"
	groupKeys     = "keys"
	groupAccess   = "access"
	groupOperate  = "operate"
	groupKinds    = "kinds"
)

func add(root *cobra.Command, group string, commands ...*cobra.Command) {
	for _, c := range commands {
		c.GroupID = group
		strictFlags(c)
		root.AddCommand(c)
	}
}

func (a *App) addFlags(root *cobra.Command) {
	f := root.PersistentFlags()
	f.StringVar(&a.Flags.Server, "server", "", "gRPC address of the server, or a comma-separated list of addresses")
	f.StringVar(&a.Flags.context, "context", "", "context to use instead of the current context")
	f.StringVarP(&a.Flags.tenant, "tenant", "t", "", "tenant (default \"default\")")
	f.StringVarP(&a.Flags.Namespace, "namespace", "n", "", "namespace (default \"default\")")
	f.StringVar(&a.Flags.ca, "ca", "", "PEM file of the CA that issued the server's certificate, or a directory of such files")
	f.StringVar(&a.Flags.cert, "cert", "", "PEM file of the client certificate")
	f.StringVar(&a.Flags.key, "key", "", "PEM file of the certificate's private key")
	f.StringVar(&a.Flags.token, "token", "", "API token or JWT; other users can see it in the process list, so prefer --token-file or SUPERCLUSTER_TOKEN")
	f.StringVar(&a.Flags.tokenFile, "token-file", "", "file that contains the API token or JWT, or - for standard input; it is read again when it changes")
	f.DurationVar(&a.Flags.Timeout, "timeout", 10*time.Second, "timeout for each call, including retries")
	f.StringVarP(&a.Flags.Output, "output", "o", "table", "output format: table, json or yaml")
	f.StringVar(&a.Flags.level, "level", "", "read consistency: local, linearizable, bounded, session or home (the default depends on the command)")
	f.DurationVar(&a.Flags.MaxAge, "max-age", 0, "read at level bounded with this maximum age; if the local copy is older, read from the home")
	f.StringVar(&a.Flags.Session, "session", "", "read at level session with the session_token from a write response")
	f.BoolVar(&a.Flags.noForward, "no-forward", false, "do not forward to other regions: reject requests for records whose home is another region")
}

// ClientFlags are the names of the flags that only client verbs take.
func ClientFlags() []string {
	return []string{
		"server", "context", "tenant", "namespace", "ca", "cert", "key", "token", "token-file",
		"timeout", "output", "level", "max-age", "session", "no-forward",
	}
}

// Group returns a command that only holds subcommands.
func Group(use, short, example string, children ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{
		Use: use, Short: short, Example: example, Args: UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	c.AddCommand(children...)
	return c
}

// UnknownCommand is the argument check of a command with subcommands. It rejects any argument, and
// suggests a form that works or the closest subcommand.
func UnknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	var known []string
	for _, c := range cmd.Commands() {
		known = append(append(known, c.Name()), c.Aliases...)
	}
	e := fault.New(fault.Invalid, "unknown command %q for %q", args[0], cmd.CommandPath())
	if form := workingForm(cmd, args); form != "" {
		return e.WithHint("use `%s`", form)
	}
	if hint := deeperHint(cmd, args); hint != "" {
		return e.WithHint("%s", hint)
	}
	if near := config.Nearest(args[0], known); near != "" {
		return e.WithHint("did you mean %q?", near)
	}
	if near := config.Nearest(args[0], mapped(descendants(cmd), (*cobra.Command).Name)); near != "" {
		return e.WithHint("%s", deeperHint(cmd, append([]string{near}, args[1:]...)))
	}
	return e.WithHint("run `%s` to list the commands", listCommand(cmd))
}

// Args requires between least and most arguments. A negative most means no limit.
func Args(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, given []string) error {
		if len(given) >= least && (most < 0 || len(given) <= most) {
			return nil
		}
		what := "accepts"
		if len(given) < least {
			what = "requires"
		}
		return fault.New(fault.Invalid, "%s %s", cmd.CommandPath(), what+" "+countText(least, most)).
			WithHint("usage: %s", cmd.UseLine())
	}
}

func countText(least, most int) string {
	switch {
	case most == 0:
		return "no arguments"
	case least == most && most == 1:
		return "one argument"
	case least == most:
		return "exactly " + strconv.Itoa(most) + " arguments"
	case most < 0:
		return "at least " + CountText(least, "argument")
	default:
		return strconv.Itoa(least) + " to " + strconv.Itoa(most) + " arguments"
	}
}

// Call runs fn with a client and a context that expires after --timeout.
func (a *App) Call(cmd *cobra.Command, fn func(ctx context.Context, c *Client) error) error {
	return a.Connect(func(c *Client) error {
		ctx, cancel := context.WithTimeout(cmd.Context(), a.Flags.Timeout)
		defer cancel()
		c.UseRequestID(cmd)
		return c.WithRetryHint(fn(ctx, c))
	})
}

// Connect runs fn with a client and no timeout, and closes the client afterwards.
func (a *App) Connect(fn func(c *Client) error) error {
	if err := a.CheckOutput(); err != nil {
		return err
	}
	if a.Flags.Timeout <= 0 {
		return fault.Field("--timeout", "is %v", a.Flags.Timeout).WithHint("specify a timeout greater than 0, such as 10s")
	}
	c, err := a.dial()
	if err != nil {
		return err
	}
	defer func() { _ = c.Conn.Close() }()
	return c.withScopeHint(fn(c))
}

func isTerminal(w io.Writer) bool {
	if checked, ok := w.(*checkedWriter); ok {
		w = checked.Writer
	}
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
