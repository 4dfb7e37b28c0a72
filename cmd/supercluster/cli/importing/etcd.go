package importing

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/migrate/etcd"
	"supercluster/node/config"
)

const etcdHelp = `Copy the keys and leases of an etcd cluster (3.4 or later) or a snapshot file into a namespace, verify them by
digest, and print a report. etcd is not changed. Users, roles and history are not copied.

The import raises the revision of the region above that of etcd, so that clients never see it go back. All tenants
share that revision, so only an administrator of the whole region may import. --verify only reads.

With --follow, the command keeps applying changes. To cut over, stop the clients of etcd, press Ctrl-C or send SIGTERM,
wait for the report, and then start the clients with their new endpoint.

Like etcdctl, it reads ETCDCTL_ENDPOINTS, ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY, ETCDCTL_USER and ETCDCTL_PASSWORD.
--server, --token and the other global flags refer to SuperCluster. --timeout limits each request, not the import.

A namespace that has keys is rejected unless --mirror is specified. Repeating an interrupted import within an hour
continues it.`

type etcdFlags struct {
	settings               etcd.Settings
	options                etcd.Options
	snapshot, passwordFile string
}

func etcdCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "etcd", Short: "Copy keys and leases from an etcd cluster or snapshot file", Long: etcdHelp,
		Example: `  supercluster import etcd --etcd-endpoints 10.0.0.1:2379,10.0.0.2:2379 --dry-run
  supercluster import etcd --etcd-endpoints https://10.0.0.1:2379 --etcd-cacert ca.crt --etcd-cert client.crt --etcd-key client.key --follow
  supercluster import etcd --snapshot backup.db --prefix /service/ -t shop -n postgres
  supercluster import etcd --snapshot backup.db --verify -o json`,
		Args: cli.Args(0, 0), ValidArgsFunction: cobra.NoFileCompletions,
	}
	var e etcdFlags
	f := cmd.Flags()
	f.StringSliceVar(&e.settings.Endpoints, "etcd-endpoints", nil, "client URLs of etcd, separated by commas (default ETCDCTL_ENDPOINTS)")
	f.StringVar(&e.settings.TLS.CA, "etcd-cacert", "", "PEM file of the CA that issued etcd's certificate (default ETCDCTL_CACERT)")
	f.StringVar(&e.settings.TLS.Cert, "etcd-cert", "", "PEM file of a client certificate for etcd (default ETCDCTL_CERT)")
	f.StringVar(&e.settings.TLS.Key, "etcd-key", "", "PEM file of the key of that certificate (default ETCDCTL_KEY)")
	f.StringVar(&e.settings.User, "etcd-user", "", "name of an etcd user (default ETCDCTL_USER)")
	f.StringVar(&e.passwordFile, "etcd-password-file", "", "file that contains the user's password, or - for standard input (default ETCDCTL_PASSWORD)")
	f.StringVar(&e.snapshot, "snapshot", "", "read a snapshot file, or member/snap/db of a stopped member, instead of a cluster")
	f.StringVar(&e.options.Prefix, "prefix", "", "copy only the keys that start with this, and their leases")
	f.BoolVar(&e.options.Follow, "follow", false, "keep applying changes until interrupted, then verify and finish")
	f.BoolVar(&e.options.Mirror, "mirror", false, "allow a namespace that has keys: replace those that differ, and delete those that etcd does not have")
	f.BoolVar(&e.options.KeepOrder, "keep-order", false, "keep the order of creation of all keys, not only of those with a lease; takes one write for each key")
	f.Int64Var(&e.options.Margin, "revision-margin", etcd.DefaultMargin, "how far to raise the revision above that of etcd")
	f.BoolVar(&e.options.DryRun, "dry-run", false, "read, compare and check the quota, but write nothing")
	f.BoolVar(&e.options.VerifyOnly, "verify", false, "only compare both sides, and fail if they differ")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := e.check(cmd); err != nil {
			return err
		}
		return a.Connect(func(c *cli.Client) error { return e.run(cmd.Context(), a, c) })
	}
	return cmd
}

func (e *etcdFlags) check(cmd *cobra.Command) error {
	switch o := e.options; {
	case o.Margin < etcd.MinMargin || o.Margin > etcd.MaxMargin:
		return fault.Field("--revision-margin", "must be between %d and %d", etcd.MinMargin, int64(etcd.MaxMargin))
	case o.VerifyOnly:
		if err := cli.RejectFlags(cmd, "cannot be used with --verify, which only compares", "follow", "mirror", "dry-run", "revision-margin"); err != nil {
			return err
		}
	case o.DryRun && o.Follow:
		return cli.RejectFlags(cmd, "cannot be used with --dry-run", "follow")
	}
	if !cmd.Flags().Changed("snapshot") {
		return nil
	}
	return cmp.Or(cli.CheckLocalPath("--snapshot", e.snapshot), cli.RejectFlags(cmd, "applies to a running cluster, not to --snapshot",
		"follow", "etcd-endpoints", "etcd-cacert", "etcd-cert", "etcd-key", "etcd-user", "etcd-password-file"))
}

func (e *etcdFlags) open(ctx context.Context, a *cli.App) (etcd.Source, error) {
	if e.snapshot != "" {
		path, err := config.Path(e.snapshot)
		if err != nil {
			return nil, err
		}
		return etcd.OpenSnapshot(ctx, path)
	}
	s := e.settings
	if list := strings.TrimSpace(a.Getenv("ETCDCTL_ENDPOINTS")); len(s.Endpoints) == 0 && list != "" {
		s.Endpoints = strings.Split(list, ",")
	}
	if len(s.Endpoints) == 0 {
		return nil, fault.New(fault.Invalid, "no source is specified").WithHint("specify --etcd-endpoints or --snapshot, or set ETCDCTL_ENDPOINTS")
	}
	var errs [4]error
	s.TLS.CA, errs[0] = config.Path(cmp.Or(s.TLS.CA, a.Getenv("ETCDCTL_CACERT")))
	s.TLS.Cert, errs[1] = config.Path(cmp.Or(s.TLS.Cert, a.Getenv("ETCDCTL_CERT")))
	s.TLS.Key, errs[2] = config.Path(cmp.Or(s.TLS.Key, a.Getenv("ETCDCTL_KEY")))
	s.User, s.Password, errs[3] = e.credentials(a)
	if err := cmp.Or(errs[:]...); err != nil {
		return nil, err
	}
	s.Timeout = a.Flags.Timeout
	return etcd.NewCluster(s)
}

func (e *etcdFlags) credentials(a *cli.App) (user, password string, err error) {
	user, password = e.settings.User, a.Getenv("ETCDCTL_PASSWORD")
	if strings.Contains(user, ":") && password == "" && e.passwordFile == "" {
		return "", "", fault.Field("--etcd-user", "must not contain the password, because other users can see the arguments of a process").
			WithHint("specify --etcd-password-file, or set ETCDCTL_PASSWORD")
	}
	if user == "" {
		if user = a.Getenv("ETCDCTL_USER"); password == "" {
			user, password, _ = strings.Cut(user, ":")
		}
	}
	if e.passwordFile != "" {
		if password, err = readPassword(a, e.passwordFile); err != nil {
			return "", "", err
		}
	}
	switch {
	case user == "" && password != "":
		err = fault.New(fault.Invalid, "a password for etcd is specified, but no user").WithHint("specify --etcd-user, or set ETCDCTL_USER")
	case user != "" && password == "":
		err = fault.New(fault.Invalid, "the etcd user has no password").WithHint("specify --etcd-password-file, or set ETCDCTL_PASSWORD")
	}
	return user, password, err
}

// readPassword keeps spaces, which can be part of a password.
func readPassword(a *cli.App, file string) (string, error) {
	file, err := config.Path(file)
	if err != nil {
		return "", err
	}
	text, err := a.ReadLines(file)
	if errors.Is(err, fs.ErrNotExist) { // the name may be a password
		return "", fault.Field("--etcd-password-file", "the file does not exist")
	}
	if err != nil {
		return "", err
	}
	lines := slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return strings.TrimSpace(line) == "" })
	if len(lines) != 1 {
		return "", fault.Field("--etcd-password-file", "the file must contain one line with the password, but has %d", len(lines))
	}
	return lines[0], nil
}

func (e *etcdFlags) run(ctx context.Context, a *cli.App, c *cli.Client) error {
	source, err := e.open(ctx, a)
	if err != nil {
		return err
	}
	defer source.Close()
	line, options := a.NewProgress(), e.options
	options.Progress = func(s etcd.Status) { showEtcdStatus(line, s) }
	options.Notice = func(format string, args ...any) {
		line.Clear()
		a.Remark(format, args...)
	}
	report, err := etcd.Import(ctx, source, etcd.Target{
		Conn: c.Conn, Tenant: c.Tenant, Namespace: c.Namespace, Timeout: a.Flags.Timeout, PrepareWrite: c.Conn.PrepareWrite,
	}, options)
	if line.Clear(); report == nil {
		return err
	}
	for _, w := range report.Warnings {
		a.Remark("warning: %s", w)
	}
	return cmp.Or(a.PrintPlain(report, etcdTable(report)), err)
}
