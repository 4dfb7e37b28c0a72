package importing

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/migrate/consul"
	"supercluster/node/config"
	"supercluster/registry"
	"supercluster/secrets/tlsfiles"
)

const consulHelp = `Copy the keys, the nodes with their services and checks, and the intentions of a Consul datacenter into a namespace,
and report what was left out. Consul is not changed.

Nothing runs the imported checks. They keep their status until the next import, or until ` + "`supercluster agent`" + ` takes over
their node. Sessions, locked keys, config entries, prepared queries and Connect proxies are not copied. A key
that is locked after its import keeps following its value. A source that is SuperCluster is rejected.

ACLs are copied only if --only includes acl. Tokens keep their secrets, and are then valid in the namespace. That requires
a Consul token with acl = "write", and the role admin here. The anonymous token also requires --anonymous-token.
The permissions of each role and token are compared with Consul's, also by --verify. One that would gain access is not
copied, and an import disables one that has gained some, as by its removal from Consul. The report names both, and what
could not be verified.

Repeating the command copies what has changed in Consul. It keeps what clients have changed or deleted here, unless
--overwrite is specified. To tell the two apart, it keeps a record in the keys under ` + consul.LedgerPrefix + `.
The checks of a kept node or service still follow Consul. After a restore of a federated region, an item that the record
does not explain fails until --assume says who wrote it.

In case Consul has lost its data, --prune changes nothing if Consul has none of several imported keys, nodes, services or
intentions, and it does not delete a default deny. --force overrides both.

Like the consul command, it reads CONSUL_HTTP_ADDR, CONSUL_HTTP_TOKEN, CONSUL_HTTP_TOKEN_FILE, CONSUL_HTTP_AUTH,
CONSUL_HTTP_SSL, CONSUL_HTTP_SSL_VERIFY, CONSUL_CACERT, CONSUL_CAPATH, CONSUL_CLIENT_CERT, CONSUL_CLIENT_KEY,
CONSUL_TLS_SERVER_NAME, CONSUL_NAMESPACE and CONSUL_PARTITION. --server, --token and the other global flags refer to
SuperCluster, whose HTTP port must be reachable as well. --timeout limits each request, not the import.

The exit code is 5 if an item failed or would gain access, if an intention that denies calls is not in effect here, if
--prune needs --force, or if --verify finds a difference or no key under --prefix. It is 3 if Consul reports that its ACLs
have hidden data, or if permissions cannot be compared, which is checked before anything is copied. After an import of
ACLs, keys are only written if the ACLs of both sides can be read. --force accepts what could not be compared.
See docs/migration/moving-from-consul.md.`

type consulFlags struct {
	settings    consul.Settings
	options     consul.Options
	tokenFile   string
	httpServers []string
}

func consulCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "consul", Short: "Copy keys, services, intentions and ACLs from a Consul datacenter", Long: consulHelp,
		Example: `  supercluster import consul --consul-addr consul.example.com:8500 --dry-run
  supercluster import consul --only kv --prefix config/ -t shop -n prod
  supercluster import consul --only services --prune
  supercluster import consul --only acl
  supercluster import consul --verify -o json`,
		Args: cli.Args(0, 0), ValidArgsFunction: cobra.NoFileCompletions,
	}
	var c consulFlags
	parts := []string{consul.PartKV, consul.PartServices, consul.PartIntentions}
	f := cmd.Flags()
	f.StringVar(&c.settings.Address, "consul-addr", "", "address or URL of a Consul agent (default CONSUL_HTTP_ADDR)")
	f.StringVar(&c.settings.TLS.CA, "consul-cacert", "", "PEM file of the CA that issued Consul's certificate (default CONSUL_CACERT)")
	f.StringVar(&c.tokenFile, "consul-token-file", "", "file that contains the Consul token, or - for standard input (default CONSUL_HTTP_TOKEN_FILE, then CONSUL_HTTP_TOKEN)")
	f.StringVar(&c.settings.Datacenter, "datacenter", "", "datacenter to copy (default that of the Consul agent)")
	f.StringSliceVar(&c.httpServers, "http-server", nil, "HTTP addresses of SuperCluster's servers, as host:port (default those that they advertise)")
	f.StringSliceVar(&c.options.Parts, "only", parts, "what to copy, separated by commas: kv, services, intentions, and acl, which is not a default")
	f.BoolVar(&c.options.AnonymousToken, "anonymous-token", false, "with acl, also give requests without a credential the policies of Consul's anonymous token")
	f.StringVar(&c.options.Prefix, "prefix", "", "copy only the keys that start with this; implies --only kv unless --only is specified")
	f.BoolVar(&c.options.Overwrite, "overwrite", false, "also replace what was written or deleted here, except for locked keys and the nodes of agents")
	f.BoolVar(&c.options.Prune, "prune", false, "delete what an earlier import has copied and Consul no longer has")
	f.BoolVar(&c.options.Force, "force", false,
		"accept permissions that cannot be compared; with --prune, also delete a default deny, or all imported items of a kind")
	f.StringVar(&c.options.Assume, "assume", "", "treat the items that fail because their origin is unclear as imported or as local")
	f.BoolVar(&c.options.DryRun, "dry-run", false, "read, compare and validate everything, but write nothing")
	f.BoolVar(&c.options.FromSuperCluster, "from-supercluster", false, "accept a source that is another region or namespace of SuperCluster")
	f.BoolVar(&c.options.VerifyOnly, "verify", false, "only compare both sides, and fail if they differ")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := cmp.Or(c.check(cmd, append(parts, consul.PartACL)), c.readEnvironment(a)); err != nil {
			return err
		}
		source, closeIdle, err := consul.NewSource(c.settings)
		if err != nil {
			return err
		}
		defer closeIdle()
		return a.Connect(func(client *cli.Client) error { return c.run(cmd.Context(), a, client, source) })
	}
	return cmd
}

func (c *consulFlags) check(cmd *cobra.Command, parts []string) error {
	if cmd.Flags().Changed("prefix") && !cmd.Flags().Changed("only") {
		c.options.Parts = []string{consul.PartKV}
	}
	if c.options.AnonymousToken && !slices.Contains(c.options.Parts, consul.PartACL) {
		return fault.Field("--anonymous-token", "requires acl in --only")
	}
	if !slices.Contains([]string{"", consul.AssumeImported, consul.AssumeLocal}, c.options.Assume) {
		return fault.Field("--assume", "must be %s or %s", consul.AssumeImported, consul.AssumeLocal)
	}
	for _, part := range c.options.Parts {
		if !slices.Contains(parts, part) {
			return fault.Field("--only", "%q is not one of %s", part, strings.Join(parts, ", "))
		}
	}
	for _, server := range c.httpServers {
		if _, _, err := net.SplitHostPort(server); err != nil || strings.Contains(server, "/") {
			return fault.Field("--http-server", "%q is not host:port", server)
		}
	}
	if !slices.Contains(c.options.Parts, consul.PartKV) {
		if err := cli.RejectFlags(cmd, "applies to keys, which --only leaves out", "prefix"); err != nil {
			return err
		}
	}
	if c.options.VerifyOnly {
		return cli.RejectFlags(cmd, "cannot be used with --verify, which only compares", "overwrite", "prune", "dry-run", "assume")
	}
	return nil
}

// readEnvironment completes the settings. Consul's default address is not used, because it is also SuperCluster's.
func (c *consulFlags) readEnvironment(a *cli.App) error {
	s := &c.settings
	if s.Address = cmp.Or(s.Address, strings.TrimSpace(a.Getenv("CONSUL_HTTP_ADDR"))); s.Address == "" {
		return fault.New(fault.Invalid, "the address of Consul is not specified").WithHint("specify --consul-addr, or set CONSUL_HTTP_ADDR")
	}
	s.ServerName, s.BasicAuth, s.Timeout = a.Getenv("CONSUL_TLS_SERVER_NAME"), a.Getenv("CONSUL_HTTP_AUTH"), a.Flags.Timeout
	s.Namespace, s.Partition = a.Getenv("CONSUL_NAMESPACE"), a.Getenv("CONSUL_PARTITION")
	boolean := func(name, fallback string) (bool, error) {
		value, err := strconv.ParseBool(cmp.Or(a.Getenv(name), fallback))
		if err != nil {
			return false, fault.Field(name, "must be true or false")
		}
		return value, nil
	}
	var errs [6]error
	var verify bool
	s.TLS.CA, errs[0] = config.Path(cmp.Or(s.TLS.CA, a.Getenv("CONSUL_CACERT"), a.Getenv("CONSUL_CAPATH")))
	s.TLS.Cert, errs[1] = config.Path(a.Getenv("CONSUL_CLIENT_CERT"))
	s.TLS.Key, errs[2] = config.Path(a.Getenv("CONSUL_CLIENT_KEY"))
	s.UseTLS, errs[3] = boolean("CONSUL_HTTP_SSL", "false")
	verify, errs[4] = boolean("CONSUL_HTTP_SSL_VERIFY", "true")
	s.Token, errs[5] = consulToken(a, cmp.Or(c.tokenFile, a.Getenv("CONSUL_HTTP_TOKEN_FILE")))
	if s.SkipVerify = !verify; s.SkipVerify && errs[4] == nil {
		a.Remark("warning: Consul's certificate is not verified, because CONSUL_HTTP_SSL_VERIFY is false")
	}
	return cmp.Or(errs[:]...)
}

func consulToken(a *cli.App, file string) (string, error) {
	if file == "" {
		return strings.TrimSpace(a.Getenv("CONSUL_HTTP_TOKEN")), nil
	}
	file, err := config.Path(file)
	if err != nil {
		return "", err
	}
	text, err := a.ReadLines(file)
	if errors.Is(err, fs.ErrNotExist) { // the name may be a token
		return "", fault.New(fault.Invalid, "the file with the Consul token does not exist").WithHint("check --consul-token-file and CONSUL_HTTP_TOKEN_FILE")
	}
	if text = strings.TrimSpace(text); err == nil && text == "" {
		return "", fault.New(fault.Invalid, "the file with the Consul token is empty")
	}
	return text, err
}

func (c *consulFlags) run(ctx context.Context, a *cli.App, client *cli.Client, source *consul.API) error {
	transport := &http.Transport{DialContext: (&net.Dialer{Timeout: cli.ConnectTimeout}).DialContext, MaxIdleConnsPerHost: 8}
	defer transport.CloseIdleConnections()
	target, err := c.target(ctx, a, client, transport)
	if err != nil {
		return err
	}
	if slices.Contains(target.URLs, source.URLs[0]) {
		return fault.New(fault.Invalid, "%s is SuperCluster, not Consul", source.URLs[0]).WithHint("specify the address of Consul with --consul-addr")
	}
	if c.options.Region, err = survivedRegion(ctx, a, client); err != nil {
		return err
	}
	line := a.NewProgress()
	c.options.Progress = func(kind string, done int) {
		if done%100 == 0 {
			line.Show("%s done", cli.CountText(done, kind))
		}
	}
	report, err := consul.Import(ctx, source, &consul.Target{
		API: target, Conn: client.Conn, Timeout: a.Flags.Timeout, PrepareWrite: client.Conn.PrepareWrite,
		Namespace: registry.NamespaceKey{Tenant: target.Query.Get("partition"), Namespace: target.Query.Get("ns")},
	}, c.options)
	if line.Clear(); report == nil {
		return err
	}
	if report.DryRun && report.Complete {
		added := func(kind string) int {
			return report.Counts[kind][consul.Created] - report.Counts[kind][consul.Deleted]
		}
		err = cmp.Or(checkQuota(ctx, a, client, growth{
			entries: added(consul.KindKey) + added(consul.KindIntention), instances: added(consul.KindNode) + added(consul.KindService), bytes: report.AddedBytes,
		}), err)
	}
	for _, w := range report.Warnings {
		a.Remark("warning: %s", w)
	}
	return cmp.Or(a.PrintPlain(report, consulTable(report)), err)
}

// target returns the Consul API of the region, with the TLS settings and the credentials of the command.
func (c *consulFlags) target(ctx context.Context, a *cli.App, client *cli.Client, transport *http.Transport) (*consul.API, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	tenant := cmp.Or(client.Tenant, "default")
	if err := client.CheckScope(ctx, tenant); err != nil {
		return nil, err
	}
	s, err := a.Settings()
	if err != nil {
		return nil, err
	}
	scheme := "http://"
	if !s.TLS.Empty() {
		scheme = "https://"
		if transport.TLSClientConfig, err = tlsfiles.ClientConfig(s.TLS, time.Now()); err != nil {
			return nil, err
		}
	}
	servers := c.httpServers
	if len(servers) == 0 {
		if servers, err = httpAddresses(ctx, client); err != nil {
			return nil, err
		}
	}
	target := &consul.API{
		Name: "SuperCluster", Transport: transport, Authorize: a.Authorize, Timeout: a.Flags.Timeout,
		Query: url.Values{"partition": {tenant}, "ns": {cmp.Or(client.Namespace, "default")}},
		Hints: map[fault.Kind]string{
			fault.Unavailable: "if the advertised HTTP address is not reachable from here, specify another with --http-server",
			fault.NotFound:    "the namespace must exist, and the servers must serve the Consul API (consul.enabled)",
		},
	}
	for _, server := range servers {
		target.URLs = append(target.URLs, scheme+server)
	}
	return target, nil
}

func httpAddresses(ctx context.Context, client *cli.Client) (addresses []string, err error) {
	const hint = "specify the HTTP address of a server with --http-server"
	list, err := client.Cluster.ListMembers(ctx, &pb.ListMembersRequest{})
	if fault.Is(err, fault.Denied) {
		return nil, fault.Wrap(fault.Denied, err, "cannot list the servers").WithHint(hint)
	}
	if err != nil {
		return nil, err
	}
	for _, m := range list.GetMembers() {
		if address := m.GetNode().GetHttpAddress(); address != "" && (m.GetAlive() || m.GetSelf()) {
			addresses = append(addresses, address)
		}
	}
	if len(addresses) == 0 {
		return nil, fault.New(fault.Unavailable, "no server advertises an HTTP address").WithHint(hint)
	}
	return addresses, nil
}
