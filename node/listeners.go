package node

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"sync"
	"time"

	"supercluster/api/server"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/node/config"
)

// listeners are the TCP ports of a process, opened before anything runs, so that one in use is found at once.
//
// Those of the API are closed again until it serves: who connects to a node that is still starting is refused and
// goes to another one, instead of waiting in a queue that nobody reads.
type listeners struct {
	http, grpc, raft, probe, admin net.Listener
	// compat has nil for each of compatAPIs that is disabled. keepCompat is set for those that stay open while the
	// node starts.
	compat     [compatCount]net.Listener
	keepCompat [compatCount]bool
	// ofFeatures are the ports that constructors open. If the start fails, their features may never run and close them.
	ofFeatures []io.Closer
}

// apiPort is a listener that is closed while the node starts.
type apiPort struct {
	at        *net.Listener
	key, flag string
}

func (l *listeners) nativePorts() []apiPort {
	return []apiPort{{&l.http, "listen.http", "--http"}, {&l.grpc, "listen.grpc", "--grpc"}}
}

func (l *listeners) compatPorts() (ports []apiPort) {
	for i, api := range compatAPIs {
		if l.compat[i] != nil && !l.keepCompat[i] {
			ports = append(ports, apiPort{&l.compat[i], "listen." + api.flag, "--" + api.flag})
		}
	}
	return ports
}

// all lists the listeners, including nil ones.
func (l *listeners) all() []net.Listener {
	return append([]net.Listener{l.http, l.grpc, l.raft, l.probe, l.admin}, l.compat[:]...)
}

// release closes the ports of the API until reopen.
func (l *listeners) release() (err error) {
	for _, one := range append(l.nativePorts(), l.compatPorts()...) {
		err = errors.Join(err, (*one.at).Close())
	}
	return err
}

// reopen opens some ports of the API where they were.
func reopen(ctx context.Context, ports []apiPort) (err error) {
	for _, one := range ports {
		addr := (*one.at).Addr().String()
		if *one.at, err = lifecycle.Listen(ctx, addr); err != nil {
			return portFault(err, one.key, one.flag, addr)
		}
	}
	return nil
}

// open opens every port, or none.
func (l *listeners) open(c config.Server, noAdmin bool) error {
	for _, one := range []struct {
		to              *net.Listener
		key, flag, addr string
	}{
		{&l.http, "listen.http", "--http", c.Listen.HTTP},
		{&l.grpc, "listen.grpc", "--grpc", c.Listen.GRPC},
		{&l.raft, "listen.raft", "--raft", raftAddress(c)},
		{&l.probe, "listen.probe", "--probe", c.Listen.Probe},
		{&l.admin, "listen.admin", "--admin", c.Listen.Admin},
	} {
		if noAdmin && one.to == &l.admin {
			continue
		}
		var err error
		if *one.to, err = lifecycle.Listen(context.Background(), one.addr); err != nil {
			l.close()
			return portFault(err, one.key, one.flag, one.addr)
		}
	}
	return nil
}

// raftAddress is where the Raft port listens: as configured, else as the members name it.
func raftAddress(c config.Server) string {
	if c.Listen.Raft != "" {
		return c.Listen.Raft
	}
	return c.Members[c.Node]
}

// ownAddresses lists where this process listens. It is asked while the ports are open.
func (p *process) ownAddresses() (all []netip.AddrPort) {
	l := &p.listeners
	addresses := append([]string{p.config.Listen.DNS, p.config.Listen.Federation}, p.beside...)
	for _, one := range l.all() {
		if one != nil {
			addresses = append(addresses, one.Addr().String())
		}
	}
	for _, a := range addresses {
		if at, err := net.ResolveTCPAddr("tcp", a); err == nil { // localhost, or no host at all
			ip, _ := netip.AddrFromSlice(at.IP)
			if at.IP == nil {
				ip = netip.IPv6Unspecified()
			}
			all = append(all, netip.AddrPortFrom(ip, uint16(at.Port)))
		}
	}
	return all
}

// close closes what is open; parts that ran have closed theirs already.
func (l *listeners) close() {
	for _, one := range l.ofFeatures {
		_ = one.Close()
	}
	for _, one := range l.all() {
		if one != nil {
			_ = one.Close()
		}
	}
}

// The probe listener answers every connection with one fixed line and closes it: what other regions measure.
const (
	probeAnswer  = "supercluster ok\n"
	probeTimeout = time.Second
	probeLimit   = 256 // connections at once
)

func serveProbe(ctx context.Context, l net.Listener) error {
	stop := context.AfterFunc(ctx, func() { _ = l.Close() })
	defer stop()
	slots := make(chan struct{}, probeLimit)
	var answers sync.WaitGroup
	defer answers.Wait()
	for {
		conn, err := l.Accept()
		if err != nil {
			return endOf(ctx, err)
		}
		select {
		case slots <- struct{}{}:
		default:
			_ = conn.Close()
			continue
		}
		answers.Go(func() {
			defer func() { <-slots }()
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(probeTimeout))
			_, _ = io.WriteString(conn, probeAnswer)
		})
	}
}

// askProbe connects to a probe listener and wants its line. The round trip is what connecting takes.
func askProbe(ctx context.Context, dialer *net.Dialer, address string) (time.Duration, error) {
	began := time.Now()
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	roundTrip := time.Since(began)
	if deadline, ok := ctx.Deadline(); ok {
		_ = conn.SetReadDeadline(deadline)
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	answer := make([]byte, len(probeAnswer))
	if _, err := io.ReadFull(conn, answer); err != nil {
		return 0, fault.Wrap(fault.Unavailable, err, "%s did not send a probe response", address)
	}
	if string(answer) != probeAnswer {
		return 0, fault.New(fault.Unavailable, "%s is not a probe listener", address)
	}
	return roundTrip, nil
}

// serveAdmin serves this process's admin listener, if it is its own.
func (p *process) serveAdmin(ctx context.Context) error {
	if p.listeners.admin == nil {
		<-ctx.Done()
		return nil
	}
	return serveAdmin(ctx, p.listeners.admin, nil)
}

// serveAdmin serves pprof, and what more is added. Its address is loopback, which the configuration checks; a page in a browser of
// this machine reaches it as well, and must not read the heap.
func serveAdmin(ctx context.Context, l net.Listener, more func(*http.ServeMux)) error {
	mux := http.NewServeMux()
	if more != nil {
		more(mux)
	}
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	s := &http.Server{Handler: server.RefuseForeign(mux), ReadHeaderTimeout: 5 * time.Second}
	stop := context.AfterFunc(ctx, func() { _ = s.Close() })
	defer stop()
	return endOf(ctx, s.Serve(l))
}

// endOf hides the error of a listener that was closed on purpose.
func endOf(ctx context.Context, err error) error {
	if ctx.Err() != nil || errors.Is(err, net.ErrClosed) || errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// portFault says which setting names an address that could not be opened.
func portFault(err error, key, flag, addr string) error {
	return fault.Wrap(fault.Unavailable, err, "cannot open %s %s", key, addr).
		WithHint("another program may be using it: stop that program, or choose another address with %s", flag)
}

// advertised is the address that others use: as configured, else the one listened on.
func advertised(given, listen string) string {
	if given != "" {
		return given
	}
	return listen
}
