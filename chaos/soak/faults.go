package soak

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/wan"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// abandonedClients is how many clients of each kind the fault abandon leaves behind.
const abandonedClients = 10

// injected is a fault that is in effect.
type injected struct {
	target string
	heal   func() error
}

// step injects the faults of a step, waits, and heals them.
func (r *run) step(ctx context.Context, s step) (err error) {
	if r.mover.awaitHandover(ctx) {
		r.report.Handovers++
	}
	var active []injected
	for _, f := range s.faults {
		var in injected
		if in, err = r.inject(ctx, f); err != nil {
			err = fmt.Errorf("%s: %w", f.kind, err)
			break
		}
		active = append(active, in)
		r.report.Faults = append(r.report.Faults, faultRecord{Second: time.Since(r.began).Seconds(), Kind: f.kind, Target: in.target, Seconds: s.hold.Seconds()})
	}
	if err == nil {
		r.say("%s %s and %s %s for %.1f s", s.faults[0].kind, active[0].target, s.faults[1].kind, active[1].target, s.hold.Seconds())
		err = wait.Sleep(ctx, s.hold)
	}
	for _, in := range active {
		err = errors.Join(err, in.heal())
	}
	if err != nil {
		return err
	}
	if err := r.regions[s.faults[0].region].awaitNodes(ctx); err != nil {
		return err
	}
	if len(r.crashes()) > 0 {
		return errors.New("a process crashed")
	}
	return nil
}

func (w *world) inject(ctx context.Context, f fault) (injected, error) {
	r := w.regions[f.region]
	mortal := 1 + f.pick%2 // never the first node
	switch f.kind {
	case killNode:
		return r.stop((*procs.Process).Kill, mortal)
	case killLeader:
		if err := r.lead(ctx, mortal); err != nil {
			return injected{}, err
		}
		return r.stop((*procs.Process).Kill, mortal)
	case killQuorum:
		return r.stop((*procs.Process).Kill, 1, 2)
	case restartNode:
		return r.stop(func(p *procs.Process) error { p.Stop(); return nil }, mortal)
	case pauseLeader, isolateLeader:
		node := f.pick % len(r.Nodes)
		if err := r.lead(ctx, node); err != nil {
			return injected{}, err
		}
		if f.kind == isolateLeader {
			return r.isolate(node), nil
		}
		return r.pause(node)
	case cutLink:
		return w.shape(wan.Line{Cut: true}, r, r.next()), nil
	case cutRegion:
		return w.shape(wan.Line{Cut: true}, r, r.next(), r.next().next()), nil
	case weather:
		return w.shape(wan.Line{Delay: 120 * time.Millisecond, Loss: 0.08, Reorder: 0.2}, r, r.next(), r.next().next()), nil
	case killBackend:
		return w.backends[f.pick%len(w.backends)].kill()
	case killProxy:
		return w.proxies[f.pick%len(w.proxies)].kill()
	default:
		return r.abandon(ctx), nil
	}
}

// stop ends nodes until the fault is healed.
func (r *region) stop(end func(*procs.Process) error, nodes ...int) (injected, error) {
	var names []string
	for _, i := range nodes {
		if r.Servers[i].Exited() {
			return injected{}, fmt.Errorf("%s has crashed", r.Servers[i].Name)
		}
		if err := end(r.Servers[i]); err != nil {
			return injected{}, err
		}
		names = append(names, r.Servers[i].Name)
	}
	return injected{target: strings.Join(names, "+"), heal: func() (err error) {
		for _, i := range nodes {
			err = errors.Join(err, r.Restart(i))
		}
		return err
	}}, nil
}

func (r *region) pause(node int) (injected, error) {
	p := r.Servers[node]
	err := p.Pause()
	for i := 0; err != nil && !p.Exited() && i < 30; i++ { // on a busy machine, stopping can take longer than Pause waits
		err = p.Pause()
	}
	return injected{target: p.Name, heal: p.Resume}, err
}

func (r *region) isolate(node int) injected {
	each := func(change func(from, to int)) {
		for other := range r.Nodes {
			change(node, other)
			change(other, node)
		}
	}
	each(r.lan.Hold)
	return injected{target: r.Servers[node].Name, heal: func() error { each(r.lan.Release); return nil }}
}

// shape changes the lines between a region and some others.
func (w *world) shape(line wan.Line, r *region, others ...*region) injected {
	set := func(line wan.Line) {
		for _, other := range others {
			w.wan.Both(r.Name, other.Name, line)
		}
	}
	set(line)
	in := injected{target: r.Name, heal: func() error { set(calm); return nil }}
	if len(others) == 1 {
		in.target += "/" + others[0].Name
	}
	return in
}

func (p *program) kill() (injected, error) {
	if p.Exited() {
		return injected{}, fmt.Errorf("%s has crashed", p.Name)
	}
	return injected{target: p.Name, heal: func() error {
		started, err := p.launch()
		if err == nil {
			p.Process = started
		}
		return err
	}}, p.Kill()
}

// sockets are connections that can all be reset at once.
type sockets struct {
	mu    sync.Mutex
	conns []net.Conn
}

func (s *sockets) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // Close sends a reset
		s.mu.Lock()
		defer s.mu.Unlock()
		s.conns = append(s.conns, conn)
	}
	return conn, err
}

func (s *sockets) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, conn := range s.conns {
		_ = conn.Close()
	}
}

// abandon opens connections to the first node that stop in the middle of a handshake, a request or a stream, and resets them when it is
// healed. Errors do not matter, because the other fault of the step may have paused the node.
func (r *region) abandon(ctx context.Context) injected {
	ctx, cancel := context.WithCancel(ctx)
	s, u, listeners := &sockets{}, r.users[0], r.Listen[0]
	var clients sync.WaitGroup
	for range abandonedClients {
		for _, listener := range []string{"grpc", "http", "etcd", "vault", "dns"} {
			clients.Go(func() { _, _ = s.dial(ctx, listeners[listener]) })
		}
		for _, request := range []string{
			http.MethodGet + " /v1/kv/never?index=1000000000 HTTP/1.1\r\n%s\r\n",
			http.MethodPut + " /v1/kv/never HTTP/1.1\r\n%sContent-Length: 100\r\n\r\nhalf",
		} {
			clients.Go(func() {
				if conn, err := s.dial(ctx, listeners["http"]); err == nil {
					_, _ = fmt.Fprintf(tls.Client(conn, r.world.trust), request, "Host: 127.0.0.1\r\nX-Consul-Token: "+u.token+"\r\n")
				}
			})
		}
		for listener, open := range map[string]func(context.Context, grpc.ClientConnInterface){"grpc": openWatch, "etcd": openEtcdWatch} {
			clients.Go(func() {
				conn, err := grpc.NewClient("passthrough:///"+listeners[listener], grpc.WithContextDialer(s.dial),
					grpc.WithTransportCredentials(credentials.NewTLS(r.world.trust)), grpc.WithPerRPCCredentials(bearer(u.token)))
				if err == nil {
					open(ctx, conn)
					<-ctx.Done()
					_ = conn.Close()
				}
			})
		}
	}
	return injected{target: r.Servers[0].Name, heal: func() error {
		s.reset()
		cancel()
		s.reset() // those that were opened meanwhile
		clients.Wait()
		s.reset()
		return nil
	}}
}

// openWatch opens a watch that nobody reads.
func openWatch(ctx context.Context, conn grpc.ClientConnInterface) {
	_, _ = pb.NewWatchServiceClient(conn).Watch(ctx, &pb.WatchRequest{Kind: pb.Kind_KIND_CONFIG})
}

func openEtcdWatch(ctx context.Context, conn grpc.ClientConnInterface) {
	if stream, err := etcdserverpb.NewWatchClient(conn).Watch(ctx); err == nil {
		all := &etcdserverpb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}}
		_ = stream.Send(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: all}})
	}
}

// leak simulates a server that forgets to close watches and their connections.
func (w *world) leak(ctx context.Context) {
	conns, _ := w.regions[0].Connect(0, 2*abandonedClients) // without them, the run passes and shows that nothing leaked
	for _, conn := range conns {
		openWatch(ctx, conn)
		w.onClose(func() { _ = conn.Close() })
	}
}
