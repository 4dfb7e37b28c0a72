package importing

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/migrate/verify"
)

const verifyHelp = `Send the same requests to the old proxy and the new gateway, and list the differences in status, headers and body.

Requests come from access logs (--log), or are derived from a configuration (--from): each host and route, and near
misses. Only GET and HEAD are sent unless --method is specified, and only to --old and --new. Redirects are not followed,
and no SuperCluster server is contacted. --timeout applies to each request. See docs/migration/verify-import.md.

A request whose responses differ is repeated. Values that change by themselves are reported as unstable.

The exit code is 0 without differences, 5 with differences, and 6 if a proxy is unreachable.`

// Limits of the flags of `import verify`.
const (
	maxVerifyRequests = 1_000_000
	maxVerifyRepeat   = 20
	maxVerifyBody     = 1 << 30
)

type verifyFlags struct {
	verifySource
	options       verify.Options
	old, gateway  string
	ca, cert, key string
	serverName    string
	skipVerify    bool
}

func verifyCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "verify --old ADDRESS --new ADDRESS", Short: "Compare the responses of the old proxy and the new gateway", Long: verifyHelp,
		Example: `  supercluster import verify --old 127.0.0.1:80 --new 127.0.0.1:8080 --from nginx:/etc/nginx/nginx.conf
  supercluster import verify --old 10.0.0.5:80 --new 10.0.0.6:80 --log access.log.1.gz --host shop.example
  supercluster import verify --old https://10.0.0.5 --new https://10.0.0.6 --from gateway --ignore-header etag -o json`,
		Args: cli.Args(0, 0), ValidArgsFunction: cobra.NoFileCompletions,
	}
	v := &verifyFlags{}
	f, o := cmd.Flags(), &v.options
	f.StringVar(&v.old, "old", "", "the old proxy, as HOST:PORT or an http or https URL")
	f.StringVar(&v.gateway, "new", "", "the new gateway, as HOST:PORT or an http or https URL")
	v.define(cmd)
	f.StringArrayVar(&o.Headers, "header", nil, "header for every request, as 'NAME: VALUE'; can be repeated")
	f.StringSliceVar(&o.IgnoreHeaders, "ignore-header", nil, "response header that is not compared, which can end with *; can be repeated")
	f.BoolVar(&o.IgnoreBody, "ignore-body", false, "do not compare bodies")
	f.BoolVar(&o.Strict, "strict", false, "also compare stock error pages, and count unstable responses as differences")
	f.BoolVar(&o.ShowQueries, "show-queries", false, "show the values of query parameters, which can be secrets")
	f.IntVar(&o.Repeat, "repeat", 2, "how often to repeat a GET or HEAD request whose responses differ; 0 is never")
	f.Float64Var(&o.Rate, "rate", 50, "requests per second to each proxy; 0 is no limit")
	f.IntVar(&o.Concurrency, "concurrency", 4, "number of requests at a time, at most 64")
	f.Int64Var(&o.MaxBody, "max-body", 10<<20, "number of bytes of each body to compare")
	f.StringVar(&v.ca, "tls-ca", "", "PEM file of the CAs that issued the certificates of the proxies (default the system's CAs)")
	f.StringVar(&v.cert, "tls-cert", "", "PEM file of a client certificate for the proxies")
	f.StringVar(&v.key, "tls-key", "", "PEM file of the private key for --tls-cert")
	f.StringVar(&v.serverName, "tls-server-name", "", "server name (SNI) for all requests (default the host of each request)")
	f.BoolVar(&v.skipVerify, "tls-skip-verify", false, "accept any certificate")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return v.run(a, cmd) }
	return cmd
}

func (v *verifyFlags) run(a *cli.App, cmd *cobra.Command) error {
	const why = "applies to SuperCluster's servers; for the proxies, specify --tls-ca, --tls-cert and --tls-key"
	if err := cmp.Or(a.CheckOutput(), cli.RejectFlags(cmd, why, "ca", "cert", "key"), v.check()); err != nil {
		return err
	}
	if err := v.configureTLS(a, cmd); err != nil {
		return err
	}
	plan, err := v.plan(a, cmd, v.options.Old, v.options.New)
	if err != nil {
		return err
	}
	line := a.NewProgress()
	v.options.Timeout = a.Flags.Timeout
	v.options.Progress = func(s verify.Summary) {
		line.Show("compared %d of %s, %d different", s.Compared, cli.CountText(s.Planned, "request"), s.Different)
	}
	report, err := verify.Run(cmd.Context(), plan, v.options)
	if line.Clear(); report == nil || report.Summary.Compared == 0 {
		return err
	}
	if err = cmp.Or(a.PrintPlain(report, verifyTable(report)), err); err == nil && report.Summary.Different > 0 {
		return cli.Exit(fault.Conflict)
	}
	return err
}

func (v *verifyFlags) check() (err error) {
	o := &v.options
	switch {
	case v.old == "" || v.gateway == "":
		return fault.New(fault.Invalid, "--old and --new are required").WithHint("specify the addresses of both proxies")
	case o.Concurrency < 1 || o.Concurrency > maxConcurrency:
		return fault.Field("--concurrency", "must be between 1 and %d", maxConcurrency)
	case o.Repeat < 0 || o.Repeat > maxVerifyRepeat:
		return fault.Field("--repeat", "must be between 0 and %d", maxVerifyRepeat)
	case o.MaxBody < 1 || o.MaxBody > maxVerifyBody:
		return fault.Field("--max-body", "must be between 1 and %d", maxVerifyBody)
	case o.Rate != 0 && !(o.Rate >= 0.01):
		return fault.Field("--rate", "must be 0, or at least 0.01")
	case slices.ContainsFunc(o.Headers, func(line string) bool { return !verify.ValidHeader(line) }):
		return fault.Field("--header", "must have the form 'NAME: VALUE', and cannot be Host or describe the connection or a body")
	case slices.ContainsFunc(o.IgnoreHeaders, func(name string) bool { return !verify.ValidName(name) }):
		return fault.Field("--ignore-header", "must be the name of a header")
	}
	if o.Old, err = verify.ParseProxy("--old", v.old); err != nil {
		return err
	}
	if o.New, err = verify.ParseProxy("--new", v.gateway); err == nil && o.Old == o.New {
		return fault.Field("--new", "is the same address as --old")
	}
	return err
}

func (v *verifyFlags) configureTLS(a *cli.App, cmd *cobra.Command) error {
	switch {
	case !v.options.Old.TLS && !v.options.New.TLS:
		return cli.RejectFlags(cmd, "requires an https URL in --old or --new", "tls-ca", "tls-cert", "tls-key", "tls-server-name", "tls-skip-verify")
	case v.skipVerify && v.ca != "":
		return fault.Field("--tls-ca", "cannot be combined with --tls-skip-verify")
	case (v.cert == "") != (v.key == ""):
		return fault.New(fault.Invalid, "--tls-cert and --tls-key must be specified together")
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: v.serverName, InsecureSkipVerify: v.skipVerify} //nolint:gosec // on request
	if v.ca != "" {
		data, err := a.ReadText(v.ca)
		if err != nil {
			return err
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(data) {
			return fault.Field("--tls-ca", "%s contains no PEM certificate", v.ca)
		}
	}
	if v.cert != "" {
		pair, err := inputfile.KeyPair(v.cert, v.key)
		if err != nil {
			return fault.Wrap(fault.Invalid, err, "cannot load --tls-cert and --tls-key")
		}
		config.Certificates = []tls.Certificate{pair}
	}
	v.options.TLS = config
	return nil
}

func verifyTable(r *verify.Report) *cli.Table {
	t := &cli.Table{}
	for _, o := range r.Requests {
		t.Header = []string{"REQUEST", "FROM", "RESULT", "FIELD", "OLD", "NEW"}
		request, origin := o.Method+" "+o.Host+o.Target, o.Origin
		for _, d := range o.Differences {
			result := o.Result
			if d.Unstable {
				result = verify.Unstable
			}
			t.Add(request, origin, result, d.Field, valuesText(d.Old), valuesText(d.New))
			request, origin = "", ""
		}
	}
	s, skipped := r.Summary, r.Skipped
	if len(r.Requests) > 0 {
		t.Note("")
	}
	if len(r.Requests) < s.Compared-s.Same {
		t.Note("%d more requests are not listed", s.Compared-s.Same-len(r.Requests))
	}
	t.Note("%s: %d same, %d different, %d unstable, %d unanswered", cli.CountText(s.Compared, "request"), s.Same, s.Different, s.Unstable, s.Unanswered)
	if skipped.Duplicates+skipped.OtherMethods+skipped.Unreadable > 0 {
		t.Note("not sent: %s, %d with other methods, %s", cli.CountText(skipped.Duplicates, "duplicate"), skipped.OtherMethods,
			cli.CountText(skipped.Unreadable, "unreadable line"))
	}
	if skipped.Unreadable > 0 {
		t.Note("the first unreadable line is %s", skipped.FirstUnreadable)
	}
	if skipped.OverLimit {
		t.Note("there are more requests; raise --max-requests to send them")
	}
	return t
}

func valuesText(values []string) string {
	shown := make([]string, len(values))
	for i, value := range values {
		shown[i] = cli.OrDash(value)
	}
	return strings.Join(shown, " or ")
}
