package link

import (
	"context"
	"crypto/tls"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/quic-go/quic-go/testutils/simnet"

	"supercluster/test/testutil/testca"
)

// router is a simulated router that can lose, delay and reorder packets.
type router struct {
	simnet.PerfectRouter
	mu      sync.Mutex
	random  *rand.Rand
	loss    float64
	every   int // lose this packet of each connection and direction, counting only large ones; the same in each run; 0: none
	sent    map[string]int
	next    bool // lose the next packet that is large enough to hold a message
	reorder float64
	black   bool
	dead    string // address from and to which all packets are lost
	lost    int
}

func (r *router) SendPacket(p simnet.Packet) error {
	r.mu.Lock()
	lose := r.black || r.dead != "" && (p.From.String() == r.dead || p.To.String() == r.dead) || r.random.Float64() < r.loss || r.due(&p)
	if r.next && len(p.Data) > 400 {
		lose, r.next = true, false
	}
	late := r.random.Float64() < r.reorder
	if lose {
		r.lost++
	}
	r.mu.Unlock()
	switch {
	case lose:
		return nil
	case late:
		time.AfterFunc(5*time.Millisecond, func() { _ = r.PerfectRouter.SendPacket(p) })
		return nil
	default:
		return r.PerfectRouter.SendPacket(p)
	}
}

// due reports whether a packet is one that every selects. The connection id after the first byte identifies the connection.
func (r *router) due(p *simnet.Packet) bool {
	if r.every == 0 || len(p.Data) < 500 || p.Data[0]&0x80 != 0 {
		return false
	}
	if r.sent == nil {
		r.sent = map[string]int{}
	}
	key := string(p.Data[1:5])
	r.sent[key]++
	return r.sent[key]%r.every == 0
}

func (r *router) lostCount() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lost
}

func (r *router) set(change func(*router)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(r)
}

// network is a simulated network with endpoints.
type network struct {
	t      testing.TB
	router *router
	net    *simnet.Simnet
	rtt    time.Duration
	ca     map[[16]byte]*testca.Authority
	nodes  int
	start  []func()
	stop   []func()
}

func newNetwork(t testing.TB, rtt time.Duration) *network {
	r := &router{random: rand.New(rand.NewPCG(1, 2))}
	return &network{
		t: t, router: r, net: &simnet.Simnet{Router: r}, rtt: rtt,
		ca: map[[16]byte]*testca.Authority{west: testca.New(), east: testca.New(), north: testca.New()},
	}
}

// config returns the configuration of a server that trusts the CAs of all regions.
func (sim *network) config(region [16]byte, valid time.Duration) Config {
	id := PeerID{Region: region, Server: "node-1"}
	c := tlsConfig(issue(sim.ca[region], id, valid), sim.ca[west], sim.ca[east], sim.ca[north])
	return Config{
		Self: id, Server: c, Identify: identify,
		Client: func([16]byte) (*tls.Config, error) { return c, nil },
		Accept: func(ctx context.Context, c *Conn) error { <-ctx.Done(); return nil },
	}
}

func (sim *network) socket() (net.PacketConn, string) {
	sim.nodes++
	addr := &net.UDPAddr{IP: net.IPv4(1, 0, 0, byte(sim.nodes)), Port: 9000}
	return sim.net.NewEndpoint(addr, simnet.NodeBiDiLinkSettings{Latency: sim.rtt / 2}), addr.String()
}

// add creates an endpoint, which run starts.
func (sim *network) add(cfg Config) (*Endpoint, string) {
	sim.t.Helper()
	socket, address := sim.socket()
	e, err := New(cfg, socket)
	if err != nil {
		sim.t.Fatal(err)
	}
	sim.start = append(sim.start, func() { sim.stop = append(sim.stop, runEndpoint(sim.t, e)) })
	return e, address
}

// run starts the endpoints. The test must call end inside its bubble.
func (sim *network) run() (end func()) {
	for _, start := range sim.start {
		start()
	}
	return func() {
		for _, stop := range sim.stop {
			stop()
		}
		sim.net.Close()
	}
}

func runEndpoint(t testing.TB, e *Endpoint) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- e.Run(ctx) }()
	<-e.Ready()
	return func() {
		cancel()
		select {
		case err := <-done:
			if err != nil {
				t.Errorf("Run: %v", err)
			}
		case <-time.After(20 * time.Second):
			t.Error("Run did not end")
		}
	}
}

// accepting returns a channel that receives the accepted connections.
func accepting(cfg *Config) <-chan *Conn {
	accepted := make(chan *Conn, 16)
	cfg.Accept = func(ctx context.Context, c *Conn) error {
		accepted <- c
		<-ctx.Done()
		return nil
	}
	return accepted
}

// pair creates a network with two regions and one connection between them.
func pair(t testing.TB, rtt time.Duration, change ...func(*Config)) (sim *network, dialed, accepted *Conn, end func()) {
	t.Helper()
	sim = newNetwork(t, rtt)
	a, b := sim.config(west, time.Hour), sim.config(east, time.Hour)
	for _, c := range change {
		c(&a)
		c(&b)
	}
	conns := accepting(&b)
	from, _ := sim.add(a)
	_, to := sim.add(b)
	end = sim.run()
	dialed, err := from.Dial(within(t, 5*time.Second), east, to)
	if err != nil {
		t.Fatal(err)
	}
	return sim, dialed, <-conns, end
}

func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// open opens a stream and returns both of its ends.
func open(t testing.TB, from, to *Conn, class Class) (near, far *Stream) {
	t.Helper()
	near, err := from.Open(within(t, 5*time.Second), class)
	if err != nil {
		t.Fatal(err)
	}
	far, err = to.Accept(within(t, 5*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	if far.Class() != class {
		t.Fatalf("class %s arrived as %s", class, far.Class())
	}
	return near, far
}
