package relay

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"io"
	"sync"
	"time"

	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
)

// ErrNoPath reports that no relay reaches the home. The call has had no effect.
var ErrNoPath = fault.New(fault.Unavailable, "no other region can relay the call")

// handshakeWithin is how long the origin waits for a relay that does not respond.
const handshakeWithin = 2 * time.Second

// tunnel is the origin's side of a session.
type tunnel struct {
	header packet
	via    way
	pipe   pipe
	conn   *tls.Conn
}

// Call sends a request to a home through its other peers. The home's own error is in the Answer. An error of the
// kind OutcomeUnknown means that the request may have been executed, and any other that it was not.
func (r *Relay) Call(ctx context.Context, home [16]byte, request []byte) (rpc.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	to := r.routeTo(home)
	select {
	case to.slots <- struct{}{}:
		defer func() { <-to.slots }()
	case <-ctx.Done():
		return rpc.Answer{}, ErrNoPath
	}
	t := r.connect(ctx, to)
	if t == nil {
		return rpc.Answer{}, ErrNoPath
	}
	// The home counts this from the handshake, which has passed. So it starts no call that was given up here.
	deadline, _ := ctx.Deadline()
	if err := writeAll(t.conn, append(binary.AppendVarint(nil, int64(time.Until(deadline))), request...)); err != nil {
		return rpc.Answer{}, ErrNoPath
	}
	t.header.request = 1
	r.bind(ctx, t)
	response, err := io.ReadAll(t.conn)
	if err != nil { // whatever a relay reports, it may have delivered the request
		to.fail(ctx, t.via)
		return rpc.Answer{}, fault.Wrap(fault.OutcomeUnknown, err, "no response arrived through the relay")
	}
	return rpc.DecodeAnswer(response), nil
}

// race returns the first tunnel whose handshake succeeds, or nil.
func (r *Relay) race(ctx context.Context, home [16]byte, relays []way) (first *tunnel) {
	ctx, cancel := context.WithTimeout(ctx, handshakeWithin)
	defer cancel()
	settings, err := r.cfg.Link.Client(home)
	if err != nil {
		return nil
	}
	var all sync.WaitGroup
	var won sync.Once
	for _, via := range relays {
		all.Go(func() {
			t := &tunnel{via: via, header: packet{home: home, second: via.second, origin: r.cfg.Link.Self.Region, sender: r.cfg.Link.Self.Region}}
			_, _ = rand.Read(t.header.session[:]) // never fails
			t.conn = tls.Client(&t.pipe, secure(settings))
			if r.bind(ctx, t); t.conn.HandshakeContext(ctx) != nil {
				return
			}
			if id, err := r.cfg.Link.Identify(t.conn.ConnectionState()); err == nil && id.Region == home {
				won.Do(func() { first = t })
				cancel()
			}
		})
	}
	all.Wait()
	return first
}

// bind makes the next exchanges of a tunnel end with ctx.
func (r *Relay) bind(ctx context.Context, t *tunnel) {
	t.pipe.trade = func(out []byte) ([]byte, error) {
		t.header.records = out
		return r.cfg.Send(ctx, t.via.first, t.header.encode())
	}
}
