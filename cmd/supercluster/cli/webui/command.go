package webui

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/net/netutil"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/signon"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/secrets/tlsfiles"
	"supercluster/ui"
)

const maxConnections = 256

// options holds the flags of `ui`.
type options struct {
	port    int
	noOpen  bool
	dir     string
	servers []string
}

// Command returns the `ui` command.
func Command(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "ui", Short: "Open the web UI with the credentials of the current context",
		Long: `Serve the web UI on a loopback port and open it in a browser. Its API calls are forwarded to the region with the
token, login or client certificate of the current context, so the browser needs neither credentials nor the server's CA.
If a server fails, the calls go to another member of the region. Press Ctrl-C to stop.

The printed URL contains a random secret. Anyone on this machine who has it can act as you until the command stops.
Other users can see the arguments of the browser's process, so use --no-open on a shared machine.`,
		Example: `  supercluster ui
  supercluster --context prod ui --no-open --port 8080
  supercluster ui --server 127.0.0.1:18502 --http-server 127.0.0.1:18500   # through a tunnel`,
		Args: cli.Args(0, 0),
	}
	o, f := &options{}, cmd.Flags()
	f.IntVar(&o.port, "port", 0, "loopback port to listen on (default: a free port)")
	f.BoolVar(&o.noOpen, "no-open", false, "print the URL without opening a browser")
	f.StringSliceVar(&o.servers, "http-server", nil, "host:port of the HTTP API, or a comma-separated list (default: the addresses that the members advertise)")
	f.StringVar(&o.dir, "ui-dir", "", "directory with a build of the web UI to serve instead of the embedded one")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return o.run(a, cmd) }
	return cmd
}

func (o *options) check() error {
	if o.port < 0 || o.port > 65535 {
		return fault.Field("--port", "is %d; must be between 1 and 65535, or 0 for a free port", o.port)
	}
	if _, err := os.Stat(filepath.Join(o.dir, "index.html")); err != nil && o.dir != "" {
		return fault.Field("--ui-dir", "must be a directory with an index.html: %v", err)
	}
	for _, server := range o.servers {
		if u, err := url.Parse("http://" + server); err != nil || u.Host != server || u.Port() == "" {
			return fault.Field("--http-server", "%q is not host:port", server).WithHint("omit the scheme; --ca enables TLS")
		}
	}
	return nil
}

func (o *options) run(a *cli.App, cmd *cobra.Command) error {
	if err := o.check(); err != nil {
		return err
	}
	up, err := newUpstream(a)
	if err != nil {
		return err
	}
	defer up.transport.CloseIdleConnections()
	pages, scope := ui.Config{Dir: o.dir, Proxied: true}, url.Values{}
	if err := a.Call(cmd, func(ctx context.Context, c *cli.Client) (err error) {
		for name, value := range map[string]string{"tenant": c.Tenant, "namespace": c.Namespace} {
			if value != "" && value != "*" {
				scope.Set(name, value)
			}
		}
		pages.Region, err = o.connect(ctx, c, up)
		return err
	}); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(o.port)))
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot listen on port %d", o.port).WithHint("choose another port with --port, or omit the flag")
	}
	defer func() { _ = listener.Close() }()
	secret := rand.Text()
	address := url.URL{Scheme: "http", Host: listener.Addr().String(), Path: ui.Prefix, RawQuery: scope.Encode(), Fragment: "token=" + secret}
	if err := o.announce(a, pages.Region, address.String()); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(cmd.Context())
	var following sync.WaitGroup
	defer following.Wait()
	defer stop()
	if len(o.servers) == 0 {
		following.Go(func() { up.followMembers(ctx) })
	}
	return serve(ctx, listener, newProxy(secret, ui.New(pages), up))
}

// newUpstream returns an upstream with the TLS settings and the credentials of the context.
func newUpstream(a *cli.App) (*upstream, error) {
	s, err := a.Settings()
	if err != nil {
		return nil, err
	}
	up := &upstream{scheme: "http", authorize: a.Authorize, patience: cli.ConnectTimeout, transport: &http.Transport{
		DialContext: (&net.Dialer{Timeout: cli.ConnectTimeout}).DialContext, TLSHandshakeTimeout: 2 * cli.ConnectTimeout,
		DisableCompression: true, MaxIdleConnsPerHost: 8, IdleConnTimeout: time.Minute,
	}}
	if !s.TLS.Empty() {
		up.scheme = "https"
		if up.transport.TLSClientConfig, err = tlsfiles.ClientConfig(s.TLS, time.Now()); err != nil {
			return nil, err
		}
		up.transport.TLSClientConfig.NextProtos = nil
	}
	return up, nil
}

// connect gives the upstream the HTTP addresses of the region, checks that they lead to that
// region, and returns its name.
func (o *options) connect(ctx context.Context, c *cli.Client, up *upstream) (region string, err error) {
	caller, err := c.RBAC.WhoAmI(ctx, &pb.WhoAmIRequest{})
	if err != nil {
		return "", err
	}
	listed, err := c.Cluster.ListServers(ctx, &pb.ListServersRequest{})
	if err != nil {
		return "", err
	}
	if up.regionID, up.servers = listed.GetRegionId(), o.servers; len(o.servers) == 0 {
		up.servers = listed.GetHttpAddresses()
	}
	if _, err := up.members(ctx); err != nil {
		return "", fault.New(fault.Unavailable, "cannot use the HTTP API of region %s: %s", caller.GetRegion(), errtext.Of(err)).
			WithHint("if this machine reaches it at another address, such as a tunnel, specify that with --http-server")
	}
	return caller.GetRegion(), nil
}

func (o *options) announce(a *cli.App, region, address string) error {
	t := &cli.Table{}
	t.Note("%s", address)
	if err := a.PrintPlain(map[string]string{"region": region, "url": address}, t); err != nil {
		return err
	}
	a.Remark("Serving the web UI of region %s at this URL. Press Ctrl-C to stop.", region)
	if !o.noOpen {
		signon.OpenBrowser(a, address)
	}
	return nil
}

func serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	server := &http.Server{
		Handler: handler, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: time.Minute, IdleTimeout: 2 * time.Minute,
		MaxHeaderBytes: 64 << 10, ErrorLog: log.New(io.Discard, "", 0),
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(netutil.LimitListener(listener, maxConnections)); !errors.Is(err, http.ErrServerClosed) {
		return fault.Wrap(fault.Unavailable, err, "the listener of the web UI failed")
	}
	return nil
}
