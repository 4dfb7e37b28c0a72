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

// RemovePeer ends the exchange with a region. What came from it is no longer shown.
func (a *Admission) RemovePeer(ctx context.Context, name string, w record.Writer) error {
	region, err := a.peers.RegionID(name)
	if err != nil {
		return err
	}
	_, err = a.here.Propose(ctx, record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: region, Removed: true, Writer: w}})
	return err
}

// A peer that has removed this region rejects its certificate, and so does one that has lost its data. Only the first
// has a record of the removal.

// askRemovedWithin allows for a handshake and a call over a slow link.
const askRemovedWithin = 3 * time.Second

// The responses to rpc.Removed. It is empty for a region that was not removed.
const (
	onlyRemoved  byte = 1
	alsoReplaced byte = 2 // it was taken over too
)

// WasReplacedBy reports whether a peer has removed this region after its takeover or retirement. A removal alone leaves
// a working region. Each turn asks another of the peer's servers.
func (a *Admission) WasReplacedBy(ctx context.Context, p *Peer, turn int) bool {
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
	if err != nil || answer.Err != nil || len(answer.Body) == 0 {
		return false
	}
	retired := false
	err = a.here.Read(func(r state.Reader) (err error) {
		_, retired, err = state.Get(r, RetirementKey(p.ID), 0)
		return err
	})
	return answer.Body[0] == alsoReplaced || retired && err == nil
}

// answerRemoved serves rpc.Removed. The CA of a removed region was deleted with it, so the caller is not
// authenticated. A healing region may have lost a later invitation.
func (a *Admission) answerRemoved(caller [16]byte) (body []byte, err error) {
	if _, healing := a.peers.HealingSince(); healing {
		return nil, nil
	}
	err = a.here.Read(func(r state.Reader) error {
		regions, err := state.Regions(r)
		if slices.ContainsFunc(regions, func(g record.Region) bool { return g.ID == caller && g.Removed }) {
			body = []byte{onlyRemoved}
		}
		return err
	})
	if err != nil || body == nil || a.TakenOverAt == nil {
		return body, err
	}
	at, err := a.TakenOverAt(caller)
	if !at.IsZero() {
		body[0] = alsoReplaced
	}
	return body, err
}
