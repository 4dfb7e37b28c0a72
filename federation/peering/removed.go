package peering

import (
	"context"
	"encoding/binary"
	"fmt"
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
	note := binary.BigEndian.AppendUint64(nil, uint64(a.here.Now().UnixNano()))
	if a.Fates != nil && a.Fates.IsSilent(region) {
		note = append(note, 1)
	}
	if err := a.peers.system(ctx, w, nil, record.TxnOp{Type: record.TxnPut, Key: removalKey(region), Value: note}); err != nil {
		return err
	}
	_, err = a.here.Propose(ctx, record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: region, Removed: true, Writer: w}})
	return err
}

// Fates tells the removal of a lost region from that of a working one.
type Fates interface {
	// IsSilent reports whether a peer counts as lost.
	IsSilent(region [16]byte) bool
	// IsHome reports whether a region is the home of a placement.
	IsHome(region [16]byte) (bool, error)
	// TakenOverAt returns when a region was last taken over, or the zero time.
	TakenOverAt(region [16]byte) (time.Time, error)
}

// removalKey is the key of the setting with the time of a peer's last removal, followed by a byte if the peer was silent.
func removalKey(peer [16]byte) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: fmt.Sprintf("removal/%x", peer)}
}

// A peer that has removed this region rejects its certificate, and so does one that has lost its data. Only the first
// has a record of the removal.

// untrustedWithin allows for a handshake and a call over a slow link.
const untrustedWithin = 3 * time.Second

// The responses to rpc.Removed. It is empty for a region that was not removed.
const (
	onlyRemoved  byte = 1
	alsoReplaced byte = 2 // the other regions have taken its place
)

// WasReplacedBy reports whether a peer has removed this region while it was lost, or after its retirement. Any other
// removal leaves a working region. Each turn asks another of the peer's servers.
func (a *Admission) WasReplacedBy(ctx context.Context, p *Peer, turn int) bool {
	answer, responded := a.callUntrusted(ctx, p, turn, rpc.Removed, nil)
	if !responded || answer.Err != nil || len(answer.Body) == 0 {
		return false
	}
	retired := false
	err := a.here.Read(func(r state.Reader) (err error) {
		_, retired, err = state.Get(r, RetirementKey(p.ID), 0)
		return err
	})
	return answer.Body[0] == alsoReplaced || retired && err == nil
}

// callUntrusted makes one call to a peer that may not trust this region.
func (a *Admission) callUntrusted(ctx context.Context, p *Peer, turn int, method rpc.Method, payload []byte) (rpc.Answer, bool) {
	addresses := p.Doc.GetAddresses()
	if len(addresses) == 0 {
		return rpc.Answer{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, untrustedWithin)
	defer cancel()
	c, err := a.dial(ctx, p.ID, addresses[turn%len(addresses)])
	if err != nil {
		return rpc.Answer{}, false
	}
	defer c.Close(nil)
	if who, err := a.here.Identity.Claimed(c.TLS(), p.Doc.GetCaCertificates()); err != nil || who.Region != p.ID {
		return rpc.Answer{}, false
	}
	s, err := c.Open(ctx, link.ClassCalls)
	if err != nil {
		return rpc.Answer{}, false
	}
	defer s.Close()
	answer, _, err := rpc.Once(ctx, s, method, payload)
	return answer, err == nil
}

// answerRemoved serves rpc.Removed. The CA of a removed region was deleted with it, so the caller is not
// authenticated. A healing region may have lost a later invitation.
func (a *Admission) answerRemoved(caller [16]byte) (body []byte, err error) {
	if _, healing := a.peers.HealingSince(); healing {
		return nil, nil
	}
	var note record.Record
	err = a.here.Read(func(r state.Reader) error {
		regions, err := state.Regions(r)
		if err == nil && slices.ContainsFunc(regions, func(g record.Region) bool { return g.ID == caller && g.Removed }) {
			body = []byte{onlyRemoved}
			note, _, err = state.Get(r, removalKey(caller), 0)
		}
		return err
	})
	if err != nil || body == nil || a.Fates == nil {
		return body, err
	}
	replaced, err := a.isReplaced(caller, note.Value)
	if replaced {
		body[0] = alsoReplaced
	}
	return body, err
}

// isReplaced judges a removed region. Old removals have no note, and a healing recovers none.
func (a *Admission) isReplaced(region [16]byte, note []byte) (bool, error) {
	const timeBytes = 8
	if len(note) > timeBytes {
		home, err := a.Fates.IsHome(region)
		return !home, err
	}
	var removed time.Time
	if len(note) == timeBytes {
		removed = time.Unix(0, int64(binary.BigEndian.Uint64(note)))
	}
	at, err := a.Fates.TakenOverAt(region)
	return at.After(removed), err
}
