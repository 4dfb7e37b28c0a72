package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/net/netutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	grpchealth "google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/internal/lifecycle"
	"supercluster/internal/telemetry"
	"supercluster/internal/tlsfiles"
)

const (
	// proxyConnections bounds the connections of proxies, which open one for each worker thread; scrapeConnections those for metrics.
	proxyConnections, scrapeConnections = 4096, 64
	// leaveTime is how long proxies get to learn that an instance is gone, and stopTime how long their calls may take after that.
	leaveTime, stopTime = 500 * time.Millisecond, 10 * time.Second
)

// beside is a gRPC service that runs beside the proxies and registers itself: `supercluster waf` and `supercluster auth`.
type beside struct {
	// name begins its log lines, and title is what it is called for people.
	name, title string
	// service and namespace are where it registers; an empty namespace is that of the command line.
	service, namespace string
	// maxRequest bounds a call in bytes.
	maxRequest int

	listen, advertise, metrics, logFormat string
	unregistered                          bool
	tls                                   tlsfiles.Files
}

// besideWork is what one such program does.
type besideWork struct {
	register func(*grpc.Server)
	// run talks to the servers until ctx ends. The program is registered once it has called ready.
	run func(ctx context.Context, ready func())
}

func (b *beside) addFlags(flags *pflag.FlagSet, port int) {
	flags.StringVar(&b.listen, "listen", fmt.Sprintf("127.0.0.1:%d", port), "where proxies ask; addresses other than loopback need TLS")
	flags.StringVar(&b.advertise, "advertise", "", "address that proxies reach it by (default that of --listen)")
	flags.StringVar(&b.metrics, "metrics", "", fmt.Sprintf("where metrics are served at /metrics, such as 127.0.0.1:%d (default nowhere)", port+1))
	flags.StringVar(&b.logFormat, "log-format", "text", "text or json")
	flags.StringVar(&b.tls.Cert, "tls-cert", "", "certificate for proxies")
	flags.StringVar(&b.tls.Key, "tls-key", "", "its private key")
	flags.StringVar(&b.tls.CA, "tls-ca", "", "CA of the certificates that proxies must have")
}

func (a *App) telemetryOf(b *beside) (*telemetry.Telemetry, error) {
	return telemetry.New(telemetry.Config{Level: "info", Format: b.logFormat, Output: a.Err, Version: a.Version})
}

// runBeside serves until ctx ends. It then takes its instance out before it stops, so that no request fails.
func (a *App) runBeside(ctx context.Context, b *beside, t *telemetry.Telemetry, work besideWork) error {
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
	return a.connect(func(c *client) error { // not that of work: a client belongs to one goroutine
		g := grpc.NewServer(b.serverOptions(id)...)
		work.register(g)
		grpc_health_v1.RegisterHealthServer(g, grpchealth.NewServer())
		ctx, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		if id != nil {
			running.Go(func() { _ = id.Run(ctx, t.Log()) }) // takes renewed certificates, and logs what it refuses
		}
		ready := make(chan struct{})
		running.Go(func() { work.run(ctx, sync.OnceFunc(func() { close(ready) })) })
		running.Go(func() { err = g.Serve(l); cancel() })
		a.say("%s listens on %s", b.title, l.Addr())
		select {
		case <-ready:
			b.keepRegistered(ctx, c, b.instance(c, l), t.Log())
		case <-ctx.Done():
		}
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
		return nil, fault.Wrap(fault.Unavailable, err, "%s cannot be listened on", address).WithHint("choose another address with %s", flag)
	}
	return netutil.LimitListener(l, connections), nil
}

func (b *beside) serveMetrics(ctx context.Context, t *telemetry.Telemetry) (stop func(), err error) {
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

// identity checks the address and loads the certificates of the listener; nil: it is on loopback without TLS.
func (b *beside) identity() (*tlsfiles.Identity, error) {
	host, _, err := net.SplitHostPort(b.listen)
	ip := net.ParseIP(host)
	switch {
	case err != nil:
		return nil, fault.Field("--listen", "%q is not host:port", b.listen)
	case b.tls.Empty() && host != "localhost" && !ip.IsLoopback():
		return nil, fault.Field("--listen", "%s is no loopback address, and there is no TLS", b.listen).
			WithHint("give --tls-cert, --tls-key and --tls-ca: whoever reaches it can have it work")
	case b.tls.Empty():
		return nil, nil
	case (host == "" || ip.IsUnspecified()) && b.advertise == "" && !b.unregistered:
		return nil, fault.Field("--advertise", "is missing, and %s is no address to connect to", b.listen).WithHint("give the address that proxies reach this machine by")
	}
	return tlsfiles.Load(b.tls, time.Now())
}

// serverOptions are the limits and certificates of the listener.
func (b *beside) serverOptions(id *tlsfiles.Identity) []grpc.ServerOption {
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

// instance is what is registered of the program.
func (b *beside) instance(c *client, l net.Listener) *pb.Instance {
	at := l.Addr().(*net.TCPAddr)
	address := cmp.Or(b.advertise, at.IP.String())
	check := &pb.Check{Id: "grpc", Type: pb.CheckType_CHECK_TYPE_GRPC}
	if !b.tls.Empty() {
		check = &pb.Check{Id: "tls", Type: pb.CheckType_CHECK_TYPE_TLS}
	}
	return &pb.Instance{
		Tenant: c.tenant, Namespace: cmp.Or(b.namespace, c.namespace), Service: b.service,
		Id:      fmt.Sprintf("%s-%d", strings.TrimLeft(strings.NewReplacer(":", "-", ".", "-").Replace(address), "-"), at.Port),
		Address: address, Port: uint32(at.Port), Checks: []*pb.Check{check},
	}
}

// keepRegistered registers the program once a server takes it, and takes it out when ctx ends.
func (b *beside) keepRegistered(ctx context.Context, c *client, in *pb.Instance, log *slog.Logger) {
	if b.unregistered {
		<-ctx.Done()
		return
	}
	for pause := time.Second; ; pause = min(2*pause, 30*time.Second) {
		err := b.register(ctx, c, in, log)
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			return
		}
		log.Warn(b.name+": it is not registered yet, so proxies do not find it", "error", err)
		if !sleep(ctx, pause) {
			return
		}
	}
	log.Info(b.name+": registered", "service", in.GetService(), "instance", in.GetId())
	<-ctx.Done()
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if _, err := c.registry.DeregisterInstance(ending, &pb.DeregisterInstanceRequest{
		Tenant: in.GetTenant(), Namespace: in.GetNamespace(), Service: in.GetService(), Id: in.GetId(),
	}); err != nil {
		log.Warn(b.name+": it is still registered; its check finds that it ended", "error", err)
		return
	}
	sleep(ending, leaveTime)
}

// register also defines the service, since proxies speak gRPC with it.
func (b *beside) register(ctx context.Context, c *client, in *pb.Instance, log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	_, err := c.resources.PutResource(ctx, &pb.PutResourceRequest{CreateOnly: true, Resource: &pb.Resource{Value: &pb.Resource_Service{Service: &pb.Service{
		Tenant: in.GetTenant(), Namespace: in.GetNamespace(), Name: in.GetService(), Protocol: pb.Protocol_PROTOCOL_GRPC,
	}}}})
	switch {
	case fault.Is(err, fault.Denied):
		log.Info(b.name+": its certificate may not define services, so an operator defines this one with protocol grpc", "service", in.GetService())
	case err != nil && !fault.Is(err, fault.Exists):
		return err
	}
	_, err = c.registry.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: in})
	return err
}
