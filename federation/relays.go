package federation

import (
	"bytes"
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/metric"

	"supercluster/federation/imports"
	"supercluster/federation/internal/relay"
	"supercluster/federation/link"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
)

// relays forwards calls over the link to their home, or else through other regions.
type relays struct {
	*relay.Relay
	f        *Federation
	duration metric.Float64Histogram
}

func newRelays(f *Federation, l link.Config) (r *relays, err error) {
	r = &relays{f: f}
	r.Relay = relay.New(relay.Config{
		Link: l, Responds: f.uplinks.Responds, Send: r.send, Execute: r.execute,
		Peers: func() (ids [][16]byte) {
			peers, _ := f.peers.List()
			for _, p := range peers {
				ids = append(ids, p.ID)
			}
			return ids
		},
	})
	r.duration, err = f.here.Meter.Float64Histogram("supercluster.federation.relayed.duration", metric.WithUnit("s"),
		metric.WithDescription("Duration of the calls that this region forwarded through a relay, because the link to their home was down."),
		metric.WithExplicitBucketBoundaries(.05, .1, .25, .5, 1, 2.5, 5))
	return r, err
}

// forward sends a call from the leader.
func (r *relays) forward(ctx context.Context, home [16]byte, call []byte) ([]byte, error) {
	body, err := r.deliver(ctx, home, call)
	return body, r.f.explainPeer(home, err)
}

func (r *relays) deliver(ctx context.Context, home [16]byte, call []byte) ([]byte, error) {
	body, direct := r.f.uplinks.Forward(ctx, home, call)
	if !errors.Is(direct, imports.ErrNoLink) {
		return body, direct
	}
	began := time.Now()
	a, err := r.Call(ctx, home, call)
	if err != nil && !fault.Is(err, fault.OutcomeUnknown) {
		return nil, direct
	}
	r.duration.Record(ctx, time.Since(began).Seconds())
	if err != nil {
		return nil, fault.Wrap(fault.OutcomeUnknown, err, "region %q did not respond through a relay: the request may have been applied", r.f.peers.Name(home)).
			WithHint("retry with the same request id, or read the record to check the outcome")
	}
	return a.Body, a.Err
}

// removalPrefix marks a relayed rpc.Remove. No forwarded call starts with it.
const removalPrefix = "\x00remove\x00"

// remove sends rpc.Remove from the leader.
func (r *relays) remove(ctx context.Context, peer [16]byte, payload []byte) ([]byte, error) {
	if !r.f.uplinks.Responds(peer) {
		a, err := r.Call(ctx, peer, append([]byte(removalPrefix), payload...))
		if err == nil { // otherwise try the link, because a removal can be repeated
			return a.Body, a.Err
		}
	}
	return r.f.uplinks.Ask(ctx, peer, rpc.Remove, payload)
}

// execute serves a call that has arrived through a relay.
func (r *relays) execute(ctx context.Context, from [16]byte, call []byte) ([]byte, error) {
	if payload, isRemoval := bytes.CutPrefix(call, []byte(removalPrefix)); isRemoval {
		return r.f.answerRemove(ctx, from, payload)
	}
	return r.f.answerForward(ctx, from, call)
}

// relayedPacket takes the place of the region in a MethodForward that has a peer and a packet for it.
var relayedPacket [16]byte

// send sends a packet to a peer. Packets can arrive at any node, but only the leader has links.
func (r *relays) send(ctx context.Context, peer [16]byte, packet []byte) ([]byte, error) {
	if leads, _ := r.f.here.Store.Leads(); !leads {
		return r.f.throughLeader(ctx, relayedPacket, append(peer[:], packet...))
	}
	return r.sendOnLink(ctx, peer, packet)
}

func (r *relays) sendOnLink(ctx context.Context, peer [16]byte, packet []byte) ([]byte, error) {
	if !r.f.uplinks.Responds(peer) {
		return nil, imports.ErrNoLink
	}
	return r.f.uplinks.Ask(ctx, peer, rpc.Relay, packet)
}
