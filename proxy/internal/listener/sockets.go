package listener

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const (
	// busyPort is how long an address in use is tried again, since its owner may be closing it.
	busyPort = 300 * time.Millisecond
	// socketMode lets every user connect to a Unix socket. The directory restricts access.
	socketMode = 0o666
)

// binding identifies a socket.
type binding struct {
	network string // tcp, udp or unix
	ip      netip.AddrPort
	path    string
}

func bindingOf(a net.Addr) binding {
	if a.Network() == "unix" {
		return binding{network: "unix", path: a.String()}
	}
	return binding{network: a.Network(), ip: addressOf(a)}
}

// addressOf returns the zero value for an address that is not an IP address.
func addressOf(a net.Addr) netip.AddrPort {
	if ip, ok := a.(interface{ AddrPort() netip.AddrPort }); ok {
		at := ip.AddrPort()
		return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
	}
	return netip.AddrPort{}
}

func (b binding) String() string {
	if b.path != "" {
		return "unix:" + b.path
	}
	return b.ip.String()
}

// overlaps reports whether two sockets cannot be open together.
func (b binding) overlaps(o binding) bool {
	x, y := b.ip.Addr(), o.ip.Addr()
	return b == o || b.network == o.network && b.ip.Port() == o.ip.Port() && x.Is4() == y.Is4() && (x.IsUnspecified() || y.IsUnspecified())
}

// descriptor is a *net.TCPListener, *net.UnixListener or *net.UDPConn.
type descriptor interface {
	io.Closer
	syscall.Conn
}

func boundTo(d descriptor) binding {
	if l, ok := d.(net.Listener); ok {
		return bindingOf(l.Addr())
	}
	return bindingOf(d.(net.PacketConn).LocalAddr())
}

// BindError reports a socket that could not be opened.
type BindError struct{ error }

// Unwrap returns the cause, which is a fault.Error.
func (e BindError) Unwrap() error { return e.error }

// Sockets opens the sockets of a proxy. It takes them from a running proxy with the same ID or from
// systemd if it can, and offers them to the next process.
type Sockets struct {
	id       string
	log      *slog.Logger
	systemd  *systemd
	tasks    sync.WaitGroup
	taking   atomic.Bool
	ready    context.Context
	setReady func()
	replaced context.Context
	replace  func()
	// StoreLater is set before any socket is opened if systemd accepts sockets from this process only after Ready.
	StoreLater bool
}

// NewSockets returns the sockets of the proxy with an ID.
func NewSockets(id string, log *slog.Logger) *Sockets {
	s := &Sockets{id: id, log: log, systemd: newSystemd(lifecycle.NewNotifier(os.Getenv, log), passedFiles())}
	s.ready, s.setReady = context.WithCancel(context.Background())
	s.replaced, s.replace = context.WithCancel(context.Background())
	return s
}

// Ready starts to serve the sockets that were taken over, and tells their previous owner to drain. Nothing
// is taken over afterwards.
func (s *Sockets) Ready() {
	s.setReady()
	s.systemd.discard(func(binding) bool { return true })
}

// TakingOver reports whether a socket came from a running proxy.
func (s *Sockets) TakingOver() bool { return s.taking.Load() }

// Replaced is closed when a new process has taken over and is ready.
func (s *Sockets) Replaced() <-chan struct{} { return s.replaced.Done() }

// Replace closes Replaced, for a new process that is known to be ready.
func (s *Sockets) Replace() { s.replace() }

// Close releases what is left after every socket has been closed.
func (s *Sockets) Close() {
	s.tasks.Wait()
	s.systemd.close()
}

// Listen opens a TCP port.
func (s *Sockets) Listen(address string) (net.Listener, error) {
	a, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot listen on %s", address).WithHint("specify a host and a port, such as 127.0.0.1:9901")
	}
	if a.IP == nil {
		a.IP = net.IPv4zero
	}
	k, err := s.open(bindingOf(a))
	if err != nil {
		return nil, err
	}
	return k, nil
}

// socket is an open socket. Unless it is for datagrams, it is a net.Listener.
type socket struct {
	owner  *Sockets
	at     binding
	fd     descriptor
	open   context.Context
	cancel func()
	once   sync.Once

	offers    *net.UnixListener // where the next process asks for it; may be nil
	previous  *net.UnixConn     // to the process that it came from; may be nil
	alone     chan struct{}     // closed when that process has closed its copy
	contested bool              // set before that, if the process did not respond and may still read
	lent      atomic.Bool       // the next process has a copy
	stored    bool              // systemd's descriptor store has a copy
	ofUnit    bool              // it belongs to a socket unit

	gateway atomic.Pointer[port] // nil unless its connections pass to the next process too
}

func (s *Sockets) open(at binding) (*socket, error) {
	k := &socket{owner: s, at: at, alone: make(chan struct{})}
	err := k.acquire()
	for end := time.Now().Add(busyPort); errors.Is(err, syscall.EADDRINUSE) && time.Now().Before(end); err = k.acquire() {
		time.Sleep(busyPort / 10)
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, BindError{fault.Wrap(fault.Conflict, err, "cannot listen on %s", at).
			WithHint("stop the program that uses the address, or choose another; only a proxy with the same name and user can be replaced, by one process at a time, and not while it hangs")}
	} else if err != nil {
		return nil, BindError{fault.Wrap(fault.Invalid, err, "cannot listen on %s", at).WithHint("check that the address exists on this machine, and that this user may bind it")}
	}
	k.at = boundTo(k.fd)
	k.open, k.cancel = context.WithCancel(context.Background())
	if !k.ofUnit && k.at == at { // nobody asks again for a port that the kernel chose
		k.store()
	}
	k.offer()
	return k, nil
}

func (k *socket) store() {
	s := k.owner
	if !s.StoreLater || s.ready.Err() != nil {
		k.stored = s.systemd.notifier.Store(storedName(k.at), k.fd)
		return
	}
	k.stored = true
	s.tasks.Go(func() {
		if lifecycle.Await(k.open, s.ready.Done()) {
			s.systemd.notifier.Store(storedName(k.at), k.fd)
		}
	})
}

func (k *socket) acquire() (err error) {
	if k.owner.ready.Err() == nil && k.takeOver() {
		k.owner.taking.Store(true)
		return nil
	}
	if k.fd, k.ofUnit = k.owner.systemd.take(k.at); k.fd != nil {
		return nil
	}
	k.owner.systemd.discard(k.at.overlaps)
	k.fd, err = bind(k.at)
	return err
}

func bind(at binding) (descriptor, error) {
	family := "6"
	if at.ip.Addr().Is4() {
		family = "4"
	}
	switch at.network {
	case "unix":
		return bindPath(at.path)
	case "udp":
		return net.ListenUDP("udp"+family, net.UDPAddrFromAddrPort(at.ip))
	}
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	l, err := config.Listen(context.Background(), "tcp"+family, at.String())
	if err != nil {
		return nil, err
	}
	return l.(descriptor), nil
}

func bindPath(path string) (descriptor, error) {
	l, err := listenUnix(path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, socketMode); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// listenUnix replaces a socket file on which nothing listens, but no other file.
func listenUnix(path string) (*net.UnixListener, error) {
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == os.ModeSocket {
		if c, err := net.DialTimeout("unix", path, busyPort); err == nil {
			_ = c.Close()
		} else if errors.Is(err, syscall.ECONNREFUSED) {
			_ = os.Remove(path)
		}
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err == nil {
		l.SetUnlinkOnClose(false)
	}
	return l, err
}

// await waits until this process may serve the socket. It returns false if ctx ends first.
func (k *socket) await(ctx context.Context) bool {
	return k.previous == nil || lifecycle.Await(ctx, k.owner.ready.Done())
}

// Accept implements net.Listener.
func (k *socket) Accept() (net.Conn, error) {
	if !k.await(k.open) {
		return nil, net.ErrClosed
	}
	return k.fd.(net.Listener).Accept()
}

// Addr implements net.Listener.
func (k *socket) Addr() net.Addr { return k.fd.(net.Listener).Addr() }

// Close closes this process's copy of the socket.
func (k *socket) Close() error {
	k.release(false)
	return nil
}

// release closes the socket. If its listener was removed, systemd closes it too.
func (k *socket) release(removed bool) {
	k.once.Do(func() {
		shared := k.lent.Load() || k.previous != nil && k.owner.ready.Err() == nil
		if removed && k.stored {
			k.owner.systemd.notifier.Forget(storedName(k.at))
		}
		if k.at.path != "" && !shared && !k.ofUnit && (removed || !k.stored) {
			_ = os.Remove(k.at.path)
		}
		if k.offers != nil {
			k.offers.SetUnlinkOnClose(!shared)
			_ = k.offers.Close()
		}
		_ = k.fd.Close()
		k.cancel()
	})
}
