package traffic

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/proxy"
	"supercluster/xds/ir"
	"supercluster/xds/proxystatus"
	"supercluster/xds/resources"
)

// statusFlags configure the status port of `proxy run`.
type statusFlags struct {
	listen, probes string
	// These are set by serveStatus, even if there is no port. close can be called repeatedly.
	server *proxystatus.Server
	close  func()
	// shared is set if the built-in proxy passes the port from one process to the next.
	shared *proxy.StatusPort
}

func (s *statusFlags) add(f *pflag.FlagSet) {
	f.StringVar(&s.listen, "status-listen", "", `host:port for /ready, /live, --probes and "proxy drain", such as :15021`)
	f.StringVar(&s.probes, "probes", "", "JSON object of the application's Kubernetes probes by name, which are served as /probe/NAME")
}

// parse validates the flags. taken are other ports of the proxy.
func (s *statusFlags) parse(cmd *cobra.Command, taken []boundPort) (proxystatus.Probes, error) {
	if !cmd.Flags().Changed("status-listen") {
		return nil, cli.RejectFlags(cmd, "requires --status-listen", "probes")
	}
	_, text, _ := net.SplitHostPort(s.listen) // an error leaves no port
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || port == 0 {
		return nil, fault.Field("--status-listen", "%q is not host:port", s.listen).WithHint("use :15021 for all addresses")
	}
	reserved := []uint16{uint16(port)}
	for _, p := range taken {
		if p.addr.Port() == uint16(port) {
			return nil, fault.New(fault.Invalid, "--status-listen and %s both use port %d", p.owner, port).WithHint("choose a different port for one of them")
		}
		reserved = append(reserved, p.addr.Port())
	}
	if !cmd.Flags().Changed("probes") {
		return nil, nil
	}
	return proxystatus.ParseProbes("--probes", s.probes, reserved...)
}

// serveStatus serves the status port, if there is one, until stop is called.
func (r *proxyRun) serveStatus(cmd *cobra.Command) (stop func(), err error) {
	ports, _ := r.envoy.outboundPorts() // the bootstrap reports an invalid one
	probes, err := r.status.parse(cmd, append(ports, r.envoy.redirectPorts()...))
	if err != nil {
		return nil, err
	}
	r.status.server, r.patient = proxystatus.New(probes), r.status.listen != ""
	r.status.close = func() {}
	if r.status.listen == "" || r.engine.checkOnly {
		return r.status.close, nil
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(cmd.Context())) // probes continue during a drain
	var running sync.WaitGroup
	r.status.close = func() { cancel(); running.Wait() }
	serveOn := func(l net.Listener) error {
		serve, err := r.prepareStatus(ctx, l)
		if err == nil {
			running.Go(serve)
		}
		return err
	}
	l, err := r.listenStatus(ctx)
	switch passesOn := r.engine.name == engineBuiltin && r.envoy.Role != string(ir.RoleEdge); {
	case err != nil && isSuccessor():
		running.Go(func() { r.awaitStatus(ctx, serveOn) })
	case err != nil && passesOn && errors.Is(err, syscall.EADDRINUSE):
		inUse := statusError(err)
		r.status.shared = &proxy.StatusPort{Address: r.status.listen, Taken: func(taken net.Listener) error {
			if taken == nil {
				return inUse
			}
			return serveOn(taken)
		}}
	case err != nil:
		cancel()
		return nil, statusError(err)
	default:
		if passesOn {
			r.status.shared = &proxy.StatusPort{Address: r.status.listen, Socket: l.(*net.TCPListener)}
		}
		if err := serveOn(l); err != nil {
			cancel()
			return nil, err
		}
	}
	return r.status.close, nil
}

func (r *proxyRun) listenStatus(ctx context.Context) (net.Listener, error) {
	return new(net.ListenConfig).Listen(ctx, "tcp", r.status.listen)
}

func statusError(err error) error {
	return fault.Field("--status-listen", "%v", err).WithHint("choose a free port on an address of this machine")
}

// awaitStatus opens the status port in a package upgrade. The previous process has it until this one is ready.
func (r *proxyRun) awaitStatus(ctx context.Context, serveOn func(net.Listener) error) {
	for lifecycle.Sleep(ctx, 20*time.Millisecond) {
		if l, err := r.listenStatus(ctx); err == nil && serveOn(l) == nil {
			return
		}
	}
}

// prepareStatus returns a function that serves the status port until ctx ends.
func (r *proxyRun) prepareStatus(ctx context.Context, l net.Listener) (serve func(), err error) {
	removeSecret, err := r.status.server.AllowDrain(l.Addr().String())
	if err != nil {
		_ = l.Close() // nothing was accepted
		return nil, err
	}
	if at := l.Addr().(*net.TCPAddr); r.envoy.Transparent && !at.IP.IsLoopback() && at.Port != resources.StatusPort {
		r.app.Remark("warning: intentions and strict mutual TLS apply to the status port: use port %d, or `proxy redirect --exclude-inbound-port %d`", resources.StatusPort, at.Port)
	}
	return func() {
		defer removeSecret()
		if err := r.status.server.Run(ctx, l); err != nil && !errors.Is(err, net.ErrClosed) { // the built-in proxy passes it on
			r.app.Remark("warning: the status port has closed: %v", err)
		}
	}, nil
}
