package federation

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/federation/internal/relay"
	"supercluster/federation/link"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// becomePeer is how long a connected region may be missing among the peers. A handshake can succeed just before its certificates lose their trust, after the
// other connections of the region were closed.
const becomePeer = time.Second

// accept serves a connection that a peer opened, until it ends.
func (f *Federation) accept(ctx context.Context, c *link.Conn) error {
	f.uplinks.Retry(c.Peer().Region) // the peer is reachable and trusts this region, so the own link need not wait
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		if lifecycle.Sleep(ctx, becomePeer) && !f.trusts(c) {
			return fault.New(fault.Denied, "the region is no longer a peer")
		}
		return nil
	})
	g.Go(func() error {
		for {
			s, err := c.Accept(ctx)
			if err != nil {
				return ended(ctx, err)
			}
			g.Go(func() error {
				defer s.Close()
				serve := f.exports.Serve
				if s.Class() == link.ClassCalls {
					serve = f.answerCalls
				}
				err := serve(ctx, c.Peer(), s)
				if errors.Is(err, io.EOF) || link.ResetByPeer(err) {
					return nil // the peer closed this stream; the others continue
				}
				return ended(ctx, err)
			})
		}
	})
	return g.Wait()
}

// trusts reports whether the other end of a connection is a peer and has that peer's current CA.
func (f *Federation) trusts(c *link.Conn) bool {
	p := f.peers.Find(c.Peer().Region)
	if p == nil || f.here.Identity.Claimed == nil {
		return p != nil
	}
	_, err := f.here.Identity.Claimed(c.TLS(), p.Doc.GetCaCertificates())
	return err == nil
}

// ended returns err, or nil if ctx has ended.
func ended(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

const (
	// maxCalls bounds the concurrent calls of one peer, apart from forwarded ones.
	maxCalls = 16
	// maxForwards bounds the concurrent forwarded calls of all peers, so that they do not slow local writers down.
	maxForwards = 64
)

// answerCalls answers the calls of a peer on a stream. It leaves room for refusing forwarded calls above the limit without delaying other calls.
func (f *Federation) answerCalls(ctx context.Context, peer link.Peer, s *link.Stream) error {
	limit := maxCalls + f.forwardLimit() + relay.MaxPassing
	return rpc.Serve(ctx, s, limit, func(ctx context.Context, method rpc.Method, payload []byte) ([]byte, error) {
		return f.answer(ctx, peer.Region, method, payload)
	})
}

// answer passes a call to the part that answers it.
func (f *Federation) answer(ctx context.Context, peer [16]byte, method rpc.Method, payload []byte) ([]byte, error) {
	switch method {
	case rpc.Offers:
		return f.exports.Offers(peer, payload)
	case rpc.Clock:
		return binary.AppendVarint(nil, f.progress.Ages.Stamp()), nil
	case rpc.Reach:
		return f.reach.Answer()
	case rpc.Readiness:
		return f.answerReadiness(ctx, peer)
	case rpc.Load:
		return f.answerLoad(peer)
	case rpc.Drain:
		return f.answerDrain(ctx, peer, payload)
	case rpc.Tenants:
		return f.tenants(peer, string(payload))
	case rpc.Kept:
		return f.exports.Kept(peer, payload)
	case rpc.Shown:
		return nil, f.fence.JudgeAll(ctx, payload)
	case rpc.Reserve:
		return f.healer.Reserve(ctx, peer, payload)
	case rpc.Leader:
		return []byte(f.leaderAddress()), nil
	case rpc.Introduce:
		return nil, f.members.Answer(ctx, peer, payload)
	case rpc.Addresses:
		return f.peers.AnswerAddresses(ctx, peer, payload)
	case rpc.SecretCopy:
		return f.answerSecretCopy(peer, payload)
	case rpc.SecretsKey:
		return f.answerSecretsKey(peer, payload), nil
	case rpc.SecretHandover:
		return f.adopter.AnswerSecrets(ctx, peer, payload, f.linkedTenant)
	case rpc.AccessHandover:
		return f.adopter.AnswerAccess(ctx, peer, payload, f.linkedTenant)
	case rpc.DataHandover:
		if err := f.rejectWhileHealing(); err != nil {
			return nil, err
		}
		return f.adopter.AnswerData(ctx, peer, payload, f.linkedTenant)
	case rpc.Move:
		return f.adopter.Answer(ctx, peer, payload)
	case rpc.Leave:
		return f.adopter.AnswerRetiring(ctx, peer, payload)
	case rpc.Remove:
		return f.answerRemove(ctx, peer, payload)
	case rpc.Survival:
		return f.answerSurvival(ctx, peer, payload)
	case rpc.Relay:
		return f.relays.Answer(ctx, peer, payload)
	case rpc.Forward:
		return f.answerForward(ctx, peer, payload)
	default:
		return nil, fault.New(fault.Unsupported, "this version does not support call %d", method).
			WithHint("upgrade this region to the version that the other region runs")
	}
}

// leaderAddress returns the federation address of this region's leader; empty if it is unknown.
func (f *Federation) leaderAddress() string {
	leader := f.here.Store.Leader()
	if leader == "" || f.cfg.AddressOf == nil {
		return ""
	}
	return f.cfg.AddressOf(leader)
}

// HandleAges returns the ages of imported channels to another node of this region (MethodAges).
func (f *Federation) HandleAges(context.Context, string, []byte) ([]byte, error) {
	return f.progress.EncodeAges()
}

// HandleReach applies the reachability that the leader sent (MethodReach).
func (f *Federation) HandleReach(_ context.Context, _ string, payload []byte) ([]byte, error) {
	return f.reach.Told(payload)
}
