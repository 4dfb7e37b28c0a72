package relay

import (
	"cmp"
	"context"
	"crypto/tls"
	"slices"
	"sync"
	"sync/atomic"

	"supercluster/federation/link"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
)

const (
	// maxCalls is how many calls a region sends to one home at a time. Further ones wait.
	maxCalls = 16
	// MaxPassing is how many packets a node passes on at a time. It leaves room for other calls to the leader.
	MaxPassing = 48
	// Handshakes are rejected earlier, because a rejected request has an unknown outcome for its origin.
	maxPassingHandshakes = 32
)

// Config is what a Relay needs.
type Config struct {
	// Link has the identity of this server and its TLS settings.
	Link link.Config
	// Peers returns all peers, and Responds whether the link to one works.
	Peers    func() [][16]byte
	Responds func(peer [16]byte) bool
	// Send has a peer's Relay answer a packet.
	Send func(ctx context.Context, peer [16]byte, packet []byte) ([]byte, error)
	// Execute answers the call of an authenticated origin.
	Execute func(ctx context.Context, origin [16]byte, request []byte) ([]byte, error)
}

// Relay sends calls, passes those of other regions on, and answers those that are for this region.
type Relay struct {
	cfg     Config
	passing atomic.Int64

	mu      sync.Mutex
	routes  map[[16]byte]*route // by home
	waiting []*session          // oldest first
}

// New returns a Relay.
func New(cfg Config) *Relay {
	return &Relay{cfg: cfg, routes: map[[16]byte]*route{}}
}

// packet is a message from the origin. The response to it has only TLS records. Nothing but the records is
// authenticated.
type packet struct {
	home, origin, session [16]byte
	sender                [16]byte // the region from which the last relay received it
	second                [16]byte // the relay after the next one, if any
	request               uint8    // 0 in the handshake
	records               []byte
}

const headerSize = 5*16 + 1

func (p *packet) encode() []byte {
	return slices.Concat(p.home[:], p.origin[:], p.session[:], p.sender[:], p.second[:], []byte{p.request}, p.records)
}

// Answer responds to a packet from a peer.
func (r *Relay) Answer(ctx context.Context, peer [16]byte, b []byte) ([]byte, error) {
	if len(b) < headerSize {
		return nil, fault.New(fault.Invalid, "a relayed call is malformed")
	}
	p := &packet{home: [16]byte(b), origin: [16]byte(b[16:]), session: [16]byte(b[32:]), sender: [16]byte(b[48:]), second: [16]byte(b[64:]), request: b[80], records: b[headerSize:]}
	if peers := r.cfg.Peers(); !slices.Contains(peers, p.origin) || !slices.Contains(peers, p.sender) {
		return nil, fault.New(fault.Denied, "a relayed call comes from a region that is not a peer")
	}
	if p.home == r.cfg.Link.Self.Region {
		return r.serve(ctx, peer, p)
	}
	limit, within := int64(MaxPassing), rpc.Timeout
	if p.request == 0 {
		limit, within = maxPassingHandshakes, handshakeWithin
	}
	defer r.passing.Add(-1)
	if r.passing.Add(1) > limit {
		return nil, fault.New(fault.Busy, "this region relays too many calls")
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	next := cmp.Or(p.second, p.home)
	p.sender, p.second = peer, [16]byte{}
	return r.cfg.Send(ctx, next, p.encode())
}

// secure returns the settings of a link with another protocol name, so that neither is taken for the other.
func secure(c *tls.Config) *tls.Config { return link.Harden(c, "supercluster-relay") }
