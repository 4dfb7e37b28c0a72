package importing

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"supercluster/api/document"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
	"supercluster/migrate/gatewayapi"
	"supercluster/migrate/haproxy"
	"supercluster/migrate/nginx"
	"supercluster/migrate/verify"
)

// verifySource has the flags that say which requests `import verify` sends.
type verifySource struct {
	logs, methods []string
	from, host    string
	port, limit   int
	options       func(*cli.App) (conversion.Options, error)
}

func (s *verifySource) define(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringArrayVar(&s.logs, "log", nil, "access log of NGINX, HAProxy or Envoy, as text, JSON lines or gzip, or - for standard input; can be repeated")
	f.StringVar(&s.from, "from", "", "configuration to derive requests from: the directory of an import, nginx:FILE, haproxy:FILE or gateway-api:FILE")
	f.IntVar(&s.port, "port", 0, "with --from, the port of the listener in the configuration (default that of --old or --new, or the only one)")
	f.StringVar(&s.host, "host", "", "Host header of requests whose log line or route names none (default the host of --old)")
	f.StringSliceVar(&s.methods, "method", nil, "method to send in addition to GET and HEAD, without a body; the backends receive each request twice")
	f.IntVar(&s.limit, "max-requests", 10_000, "maximum number of distinct requests")
	s.options = sourceFlags(cmd)
}

func (s *verifySource) plan(a *cli.App, cmd *cobra.Command, old, gateway verify.Proxy) (*verify.Plan, error) {
	address := old.Address()
	plan := &verify.Plan{Methods: []string{"GET", "HEAD"}, Host: cmp.Or(s.host, address[:strings.LastIndex(address, ":")]), Limit: s.limit}
	plan.NeedsName = s.host == "" && (old.TLS || gateway.TLS) && net.ParseIP(old.Host) != nil
	for _, method := range s.methods {
		if method = strings.ToUpper(method); !verify.ValidName(method) || method == "CONNECT" {
			return nil, fault.Field("--method", "must be an HTTP method other than CONNECT")
		}
		plan.Methods = append(plan.Methods, method)
	}
	var err error
	switch {
	case len(s.logs) == 0 && s.from == "":
		err = fault.New(fault.Invalid, "there are no requests to send").WithHint("specify --log or --from")
	case s.limit < 1 || s.limit > maxVerifyRequests:
		err = fault.Field("--max-requests", "must be between 1 and %d", maxVerifyRequests)
	case !verify.ValidHost(plan.Host):
		err = fault.Field("--host", "must be a host name or an IP address, with an optional port")
	case s.from == "":
		err = cli.RejectFlags(cmd, "requires --from", "port", "env", "root")
	default:
		err = s.derive(a, cmd, plan, old.Port, gateway.Port)
	}
	derived := plan.WithoutHost
	for i := 0; err == nil && i < len(s.logs); i++ {
		err = readLog(a, plan, s.logs[i])
	}
	if err != nil {
		return nil, err
	}
	if len(plan.Requests) == 0 {
		return nil, fault.New(fault.Invalid, "the log has no request to send: %s, and %d with other methods",
			cli.CountText(plan.Skipped.Unreadable, "unreadable line"), plan.Skipped.OtherMethods).WithHint("see docs/migration/verify-import.md for the formats")
	}
	if plan.WithoutHost > derived && s.host == "" {
		a.Remark("warning: the log names no host for %s, so %s is used; specify --host", cli.CountText(plan.WithoutHost-derived, "request"), plan.Host)
	}
	return plan, nil
}

func readLog(a *cli.App, plan *verify.Plan, file string) error {
	if file == "-" {
		if err := a.ClaimInput(); err != nil {
			return err
		}
		return plan.ReadLog("stdin", a.In)
	}
	if err := cli.CheckLocalPath("--log", file); err != nil {
		return err
	}
	in, err := os.Open(file)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot read %s", file)
	}
	defer func() { _ = in.Close() }()
	return plan.ReadLog(file, in)
}

// derive adds the requests for one listener. usual are the ports that are tried without --port.
func (s *verifySource) derive(a *cli.App, cmd *cobra.Command, plan *verify.Plan, usual ...int) error {
	c := &verify.Configuration{}
	if err := s.read(a, cmd, c); err != nil {
		return err
	}
	ports := c.Ports()
	switch {
	case len(ports) == 0:
		return fault.Field("--from", "%s has no gateway with an HTTP or HTTPS listener", s.from)
	case cmd.Flags().Changed("port"):
		usual = []int{s.port}
	case len(ports) == 1:
		usual = ports
	}
	for _, port := range usual {
		if slices.Contains(ports, port) {
			plan.Derive(c, port)
			return nil
		}
	}
	return fault.Field("--port", "must be the port of one of the listeners: %s", strings.Trim(fmt.Sprint(ports), "[]"))
}

func (s *verifySource) read(a *cli.App, cmd *cobra.Command, c *verify.Configuration) error {
	format, file, _ := strings.Cut(s.from, ":")
	convert := map[string]importer{"nginx": nginx.Import, "haproxy": haproxy.Import, "gateway-api": gatewayapi.Import}[format]
	if file == "" || convert == nil || format == "gateway-api" {
		if err := cli.RejectFlags(cmd, "requires --from nginx:FILE or haproxy:FILE", "env", "root"); err != nil {
			return err
		}
	}
	if file == "" || convert == nil {
		return readImported(a, c, s.from)
	}
	options, err := s.options(a)
	if err != nil {
		return err
	}
	result, err := convert(file, options)
	if err != nil {
		return err
	}
	files, err := result.Files(document.Scope{})
	for i := 0; err == nil && i < len(files); i++ {
		err = c.Read(files[i].Name, files[i].Data)
	}
	c.Unconverted(result.Report(files).Directives)
	return err
}

func readImported(a *cli.App, c *verify.Configuration, directory string) error {
	entries, err := os.ReadDir(directory)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot read the directory %s", directory).
			WithHint("specify the directory of an import, nginx:FILE, haproxy:FILE or gateway-api:FILE")
	}
	for _, entry := range entries {
		if entry.IsDir() || !slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(entry.Name())) {
			continue
		}
		file := filepath.Join(directory, entry.Name())
		data, err := a.ReadFile(file)
		if err != nil {
			return err
		}
		if err := c.Read(file, data); err != nil {
			return err
		}
	}
	return nil
}
