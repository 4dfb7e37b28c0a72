package callout

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/net/netutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	grpchealth "google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/telemetry"
	"supercluster/secrets/tlsfiles"
)

const (
	// proxyConnections bounds the connections of proxies, which open one for each worker thread; scrapeConnections those for metrics.
	proxyConnections, scrapeConnections = 4096, 64
	// leaveTime is how long proxies get to learn that an instance is gone, and stopTime how long their calls may take after that.
	leaveTime, stopTime = 500 * time.Millisecond, 10 * time.Second
)

// calloutServer is a gRPC server that proxies call for each request, and that registers itself as
// an instance: `supercluster waf` or `supercluster auth`.
type calloutServer struct {
	// name is the prefix of log messages, and title is the name in sentences.
	name, title string
	// service and namespace are where the server registers. An empty namespace means --namespace.
	service, namespace string
	// maxRequest bounds a call in bytes.
	maxRequest int

	listen, advertise, metrics, logFormat string
	unregistered                          bool
	tls                                   tlsfiles.Files
	hangups                               chan os.Signal
}

// calloutService is the part in which callout servers differ.
type calloutService struct {
	register func(*grpc.Server)
	// run communicates with the region until ctx ends. The server registers after run has called
	// ready.
	run func(ctx context.Context, ready func())
	// reload reads its files again.
	reload func() error
}

func (b *calloutServer) addFlags(flags *pflag.FlagSet, port int) {
	flags.StringVar(&b.listen, "listen", fmt.Sprintf("127.0.0.1:%d", port), "address that proxies connect to; a non-loopback address requires TLS")
	flags.StringVar(&b.advertise, "advertise", "", "IP address to advertise to proxies (defaults to the --listen address)")
	flags.StringVar(&b.metrics, "metrics", "", fmt.Sprintf("address that serves /metrics, such as 127.0.0.1:%d (disabled by default)", port+1))
	flags.StringVar(&b.logFormat, "log-format", "text", "log format: text or json")
	flags.StringVar(&b.tls.Cert, "tls-cert", "", "certificate to present to proxies")
	flags.StringVar(&b.tls.Key, "tls-key", "", "private key of the certificate")
	flags.StringVar(&b.tls.CA, "tls-ca", "", "CA that verifies the client certificates of proxies")
}

func calloutTelemetry(a *cli.App, b *calloutServer) (*telemetry.Telemetry, error) {
	return telemetry.New(telemetry.Config{Level: "info", Format: b.logFormat, Output: a.Err, Service: "supercluster-" + b.name, NoSpans: true, Version: a.Version})
}

// runCallout serves until ctx ends. It deregisters the instance before it stops, so that no
// request fails.
func runCallout(ctx context.Context, a *cli.App, b *calloutServer, t *telemetry.Telemetry, work calloutService) error {
	id, err := b.identity()
	if err != nil {
		return err
	}
	l, err := listenOn(ctx, "--listen", b.listen, proxyConnections)
	if err != nil {
		return err
	}
	defer l.Close()
	stopMetrics, err := b.serveMetrics(ctx, t)
	if err != nil {
		return err
	}
	defer stopMetrics()
	defer startExport(t)()
	return a.Connect(func(c *cli.Client) error { // not that of work: a client belongs to one goroutine
		in, err := b.instance(c, l)
		if err != nil {
			return err
		}
		g := grpc.NewServer(b.serverOptions(id)...)
		work.register(g)
		grpc_health_v1.RegisterHealthServer(g, grpchealth.NewServer())
		ctx, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		if id != nil {
			running.Go(func() { _ = id.Run(ctx, t.Log()) }) // takes renewed certificates, and logs what it refuses
		}
		running.Go(func() { b.reloadOnHangup(ctx, id, work.reload, t.Log()) })
		ready := make(chan struct{})
		running.Go(func() { work.run(ctx, sync.OnceFunc(func() { close(ready) })) })
		running.Go(func() { err = g.Serve(l); cancel() })
		a.Say("%s is listening on %s", b.title, l.Addr())
		select {
		case <-ready:
			if !b.unregistered {
				(&selfRegistration{name: b.name, c: c, in: in, log: t.Log()}).keep(ctx)
			}
		case <-ctx.Done():
		}
		<-ctx.Done()
		defer time.AfterFunc(stopTime, g.Stop).Stop()
		g.GracefulStop()
		if running.Wait(); errors.Is(err, grpc.ErrServerStopped) { // stopped before it began to serve
			return nil
		}
		return err
	})
}

func listenOn(ctx context.Context, flag, address string, connections int) (net.Listener, error) {
	l, err := lifecycle.Listen(ctx, address)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "cannot listen on %s", address).WithHint("choose another address with %s", flag)
	}
	return netutil.LimitListener(l, connections), nil
}

func (b *calloutServer) serveMetrics(ctx context.Context, t *telemetry.Telemetry) (stop func(), err error) {
	if b.metrics == "" {
		return func() {}, nil
	}
	l, err := listenOn(ctx, "--metrics", b.metrics, scrapeConnections)
	if err != nil {
		return nil, err
	}
	s := &http.Server{Handler: t.Metrics(), ReadTimeout: 10 * time.Second, WriteTimeout: time.Minute}
	var running sync.WaitGroup
	running.Go(func() { _ = s.Serve(l) }) // it retries what can pass, and ends with Close
	return func() { _ = s.Close(); running.Wait() }, nil
}

// identity validates the addresses and loads the certificates of the listener. It returns nil for
// a loopback listener without TLS.
func (b *calloutServer) identity() (*tlsfiles.Identity, error) {
	host, _, err := net.SplitHostPort(b.listen)
	ip := net.ParseIP(host)
	switch {
	case err != nil:
		return nil, fault.Field("--listen", "%q is not host:port", b.listen)
	case b.advertise != "" && net.ParseIP(b.advertise) == nil:
		return nil, fault.Field("--advertise", "%q is not an IP address", b.advertise).WithHint("omit the port; the port of --listen is used")
	case b.advertise != "" && b.unregistered:
		return nil, fault.Field("--advertise", "has no effect with --unregistered").WithHint("omit one of the flags")
	case b.tls.Empty() && host != "localhost" && !ip.IsLoopback():
		return nil, fault.Field("--listen", "%s is not a loopback address, so TLS is required", b.listen).
			WithHint("specify --tls-cert, --tls-key and --tls-ca; without TLS, anyone who can connect could use the service")
	case b.tls.Empty():
		return nil, nil
	case (host == "" || ip.IsUnspecified()) && b.advertise == "" && !b.unregistered:
		return nil, fault.Field("--advertise", "is required, because proxies cannot connect to %s", b.listen).WithHint("specify the address at which proxies can reach this machine")
	}
	return tlsfiles.Load(b.tls, time.Now())
}

// serverOptions are the limits and certificates of the listener.
func (b *calloutServer) serverOptions(id *tlsfiles.Identity) []grpc.ServerOption {
	options := []grpc.ServerOption{
		grpc.MaxRecvMsgSize(b.maxRequest), grpc.MaxConcurrentStreams(1000), grpc.MaxHeaderListSize(256 << 10), grpc.ConnectionTimeout(10 * time.Second),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Minute, Timeout: 20 * time.Second}),
		// Workers keep their grown stacks, and fixed windows spare a ping for each read.
		grpc.NumStreamWorkers(64), grpc.InitialWindowSize(1 << 20), grpc.InitialConnWindowSize(1 << 20),
	}
	if id != nil {
		options = append(options, grpc.Creds(credentials.NewTLS(id.Server("h2"))))
	}
	return options
}

// startExport exports the telemetry of `auth` or `waf` until stop is called.
func startExport(t *telemetry.Telemetry) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		export := lifecycle.Part{Name: "metrics export", Run: t.ExportMetrics}
		err := new(lifecycle.Group).Run(ctx, lifecycle.Part{Name: "telemetry", Run: t.Run}, export)
		if err != nil {
			t.Log().Error("cannot export telemetry", "error", err)
		}
	}()
	return func() { cancel(); <-done }
}
