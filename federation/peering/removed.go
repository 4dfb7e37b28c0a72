package peering

import (
	"context"
	"slices"
	"time"

	"supercluster/federation/link"
	"supercluster/federation/rpc"
	"supercluster/region/record"
	"supercluster/region/state"
)

// A peer that has removed this region rejects its certificate, and so does one that has lost its data. Only the first
// has a record of the removal.

// askRemovedWithin allows for a handshake and a call over a slow link.
const askRemovedWithin = 3 * time.Second

// WasRemovedBy reports whether a peer confirms that it has removed this region. Each turn asks another of its servers.
func (a *Admission) WasRemovedBy(ctx context.Context, p *Peer, turn int) bool {
	addresses := p.Doc.GetAddresses()
	if len(addresses) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askRemovedWithin)
	defer cancel()
	c, err := a.dial(ctx, p.ID, addresses[turn%len(addresses)])
	if err != nil {
		return false
	}
	defer c.Close(nil)
	if who, err := a.here.Identity.Claimed(c.TLS(), p.Doc.GetCaCertificates()); err != nil || who.Region != p.ID {
		return false
	}
	s, err := c.Open(ctx, link.ClassCalls)
	if err != nil {
		return false
	}
	defer s.Close()
	answer, _, err := rpc.Once(ctx, s, rpc.Removed, nil)
	return err == nil && answer.Err == nil && len(answer.Body) > 0
}

// answerRemoved returns one byte for a removed region, and none otherwise. The CA of that region was deleted with it, so
// the caller is not authenticated. A healing region may have lost a later invitation.
func (a *Admission) answerRemoved(caller [16]byte) (body []byte, err error) {
	if _, healing := a.peers.HealingSince(); healing {
		return nil, nil
	}
	err = a.here.Read(func(r state.Reader) error {
		regions, err := state.Regions(r)
		if slices.ContainsFunc(regions, func(g record.Region) bool { return g.ID == caller && g.Removed }) {
			body = []byte{1}
		}
		return err
	})
	return body, err
}
