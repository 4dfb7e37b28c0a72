package wire

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/region/regioninfo"
)

// Time limits. They bound how long a peer that is gone, or hostile, can hold resources.
const (
	dialTimeout      = 2 * time.Second
	handshakeTimeout = 5 * time.Second  // TLS and the first frame
	writeTimeout     = 5 * time.Second  // one frame
	chunkTimeout     = 30 * time.Second // one chunk: the receiver writes it to its disk
	readTimeout      = 5 * time.Second  // from a header to the end of its payload
	idleTimeout      = 2 * time.Minute  // between frames; Dragonboat closes idle connections after one
	pingEvery        = 500 * time.Millisecond
)

// DeadAfter is how long a member counts as alive after its last message, with the default election timeout.
const DeadAfter = regioninfo.DeadAfter

// Config names this node and the other members.
type Config struct {
	Region string
	Node   string
	// Members maps names to addresses, host:port; this node included. They count until SetMembers.
	Members map[string]string
	// Listen is the address to listen on; empty means Members[Node].
	Listen string
	// Listener is used instead of Listen when it is set.
	Listener net.Listener
	// Dial replaces TCP when it is set. Its connections, and those of Listener, then implement Named.
	Dial func(ctx context.Context, node, address string) (net.Conn, error)
	// Server and Client are both set, or both nil for plain TCP. Their certificate getters are called at each handshake, so
	// certificates can change while connections stay. An empty Client.ServerName is the host that is dialed.
	Server *tls.Config
	Client *tls.Config
	// Roots gives the CAs of other nodes, for each connection that is dialed; nil: those of Client.
	Roots func() *x509.CertPool
	// Faults is nil outside of tests.
	Faults Faults
	// ElectionTimeout is the setting raft.election-timeout, which extends the other timeouts. Zero means the default.
	ElectionTimeout time.Duration

	Log   *slog.Logger
	Meter metric.Meter
}

// Handler answers the calls of one method of the node channel. It may keep the payload.
type Handler func(ctx context.Context, from string, payload []byte) ([]byte, error)

// Wire is one node's end of all connections of its region.
type Wire struct {
	cfg       Config
	log       *slog.Logger
	metrics   metrics
	listener  net.Listener
	handlers  [256]Handler
	guests    func(context.Context, Guest) ([]byte, error)
	histories Histories

	peers    atomic.Pointer[peers]
	region   atomic.Pointer[regionState]
	probes   atomic.Pointer[func(ctx context.Context, node string) ProbeAnswer]
	receiver atomic.Pointer[receiver]
	working  atomic.Bool
	refusals refusals
	inbound  inbound
	joined   chan struct{} // closed by join
	join     func()

	mu      sync.Mutex
	conns   map[net.Conn]struct{} // every open connection, for shut
	running context.Context       // of Run; nil before
	ended   bool
	group   sync.WaitGroup
}

// receiver passes what arrives to Dragonboat. After close it passes nothing, and no call is running: Dragonboat frees what its handlers
// use then.
type receiver struct {
	batch raftio.MessageHandler
	chunk raftio.ChunkHandler

	mu     sync.RWMutex // held for reading during a call of batch or chunk
	closed bool
}

func (r *receiver) takeBatch(b pb.MessageBatch) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if !r.closed {
		r.batch(b)
	}
}

func (r *receiver) takeChunk(c pb.Chunk) (wanted bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return !r.closed && r.chunk(c)
}

func (r *receiver) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// New checks the configuration. It starts nothing.
func New(cfg Config) (*Wire, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if (cfg.Server == nil) != (cfg.Client == nil) {
		return nil, fault.New(fault.Invalid, "TLS requires both a server and a client configuration, or neither")
	}
	if _, ok := cfg.Members[cfg.Node]; !ok {
		return nil, fault.Field("members", "node %q is not among the members", cfg.Node)
	}
	for name, address := range cfg.Members {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return nil, fault.Field("members", "address %q of node %q is not host:port", address, name)
		}
	}
	m, err := newMetrics(cfg.Meter)
	if err != nil {
		return nil, err
	}
	w := &Wire{
		cfg: cfg, log: cfg.Log, metrics: m,
		conns: map[net.Conn]struct{}{}, joined: make(chan struct{}),
	}
	w.join = sync.OnceFunc(func() { close(w.joined) })
	founders := map[string]Peer{}
	for name, address := range cfg.Members {
		founders[name] = Peer{Address: address}
	}
	w.peers.Store(&peers{})
	w.SetMembers(founders, false)
	w.handlers[noderpc.Liveness] = func(context.Context, string, []byte) ([]byte, error) { return nil, nil }
	return w, nil
}

// Handle sets the handler of a method, before Run. It panics on a second one: two packages would use the same number.
func (w *Wire) Handle(method uint8, h Handler) {
	if w.handlers[method] != nil {
		panic(fmt.Sprintf("method %d of the node channel has two handlers", method))
	}
	w.handlers[method] = h
}

// Listen opens the port. It is apart from Run so that a port in use is found before anything else starts.
func (w *Wire) Listen() error {
	if w.cfg.Listener != nil {
		w.listener = w.cfg.Listener
		return nil
	}
	address := w.cfg.Listen
	if address == "" {
		address = w.cfg.Members[w.cfg.Node]
	}
	l, err := lifecycle.Listen(context.Background(), address)
	if err != nil {
		return listenFault(address, err)
	}
	w.listener = l
	return nil
}

// Run accepts connections until ctx ends. After Join it also keeps a node connection to every other member. It returns when everything
// that it started has ended.
func (w *Wire) Run(ctx context.Context) error {
	if w.listener == nil {
		if err := w.Listen(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(ctx, w.shut)
	defer stop()
	w.mu.Lock()
	w.running = ctx
	for _, l := range w.peers.Load().links {
		w.startLink(l)
	}
	w.mu.Unlock()
	err := w.accept(ctx)
	cancel()
	w.shut()
	w.group.Wait()
	return err
}

// shut closes the port and every connection, and refuses new ones.
func (w *Wire) shut() {
	w.listener.Close()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = true
	for c := range w.conns {
		c.Close()
	}
}

func (w *Wire) accept(ctx context.Context) error {
	for {
		conn, err := w.listener.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				conn.Close()
			}
			return nil
		case errors.Is(err, net.ErrClosed):
			return fault.Wrap(fault.Internal, err, "the Raft port was closed")
		case err != nil: // mostly out of file descriptors, for a moment
			w.log.Warn("failed to accept a connection from a node", "error", err)
			lifecycle.Sleep(ctx, 100*time.Millisecond)
			continue
		}
		if !w.track(conn) {
			conn.Close()
			continue
		}
		c := w.inbound.add(conn)
		w.group.Go(func() {
			defer w.untrack(conn)
			defer w.inbound.remove(c)
			w.serve(ctx, c)
		})
	}
}

// track remembers an open connection for shut; false after it.
func (w *Wire) track(conn net.Conn) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ended {
		return false
	}
	w.conns[conn] = struct{}{}
	return true
}

func (w *Wire) untrack(conn net.Conn) {
	conn.Close()
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.conns, conn)
}

// Close closes the port of a Wire that was never run.
func (w *Wire) Close() { w.shut() }
