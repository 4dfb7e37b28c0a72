package peering

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// A peer's keys are replaced by a join to which an operator of this region has consented. The peer
// keeps its alias, so nothing that was imported from it changes.
//
// The region with the new keys remembers its former feed keys, because its peers still have heads
// that those have signed. If it got the new keys together with a restore or a rebuild, it heals from
// such heads once. Otherwise, a head that it does not know was signed by someone else.

const formerKeys = "former-key"

// formerKey is a feed key that this region has had.
type formerKey struct {
	key ed25519.PublicKey
	// heals is the incarnation in which the region accepts its records under the key, or 0.
	heals uint64
}

// replacedKey is the key of the setting that is written when the keys of a peer are replaced.
func replacedKey(region [16]byte) record.Key { return settingKey("replaced-key", region[:]) }

// InviteNewKeys is Invite for a peer that has new keys. No other region can use the invitation.
func (a *Admission) InviteNewKeys(ctx context.Context, region [16]byte, lifetime time.Duration, w record.Writer) (*pb.Invitation, error) {
	p := a.peers.Find(region)
	if p == nil {
		return nil, fault.Field("replace_keys", "region %q is not a peer", a.peers.Name(region)).
			WithHint("run the command in each peer of the region that has new keys")
	}
	inv, err := a.invite(ctx, lifetime, region[:], w)
	if err == nil {
		inv.ReplacedKey = p.Doc.GetFeedKey()
	}
	return inv, err
}

// AcceptNewKeys is Accept with the consent that a region has new keys: the inviting one or this one.
func (a *Admission) AcceptNewKeys(ctx context.Context, region [16]byte, inv *pb.Invitation, w record.Writer) (*pb.Peer, error) {
	inviter, _ := ParseID(inv.GetRegionId())
	switch {
	case region == a.peers.self && len(inv.GetReplacedKey()) == 0:
		return nil, fault.Field("replace_keys", "the invitation does not replace the keys of this region").
			WithHint("create it with `supercluster region peer invite --replace-keys %s`", a.peers.Name(region))
	case region != a.peers.self && region != inviter:
		return nil, fault.Field("replace_keys", "region %q is neither this region nor the inviting one", a.peers.Name(region))
	}
	return a.accept(ctx, inv, region, w)
}

// invitedPeer returns the ID of the peer whose keys an invitation replaces, or nothing.
func (a *Admission) invitedPeer(ctx context.Context, secret []byte) (id []byte, err error) {
	if _, err := a.here.Store.Linearize(ctx); err != nil {
		return nil, err
	}
	err = a.here.Read(func(r state.Reader) error {
		rec, _, err := state.Get(r, invitationKey(secret), 0)
		id = bytes.Clone(rec.Value[min(len(rec.Value), expiryBytes):])
		return err
	})
	return id, err
}

// mayJoin checks the keys in a join request against the invitation, without using it up.
func (a *Admission) mayJoin(ctx context.Context, region [16]byte, doc *pb.Region, m *pb.JoinRequest) error {
	invited, err := a.invitedPeer(ctx, m.GetSecret())
	switch own := a.peers.Name(a.peers.self); {
	case err != nil:
		return err
	case len(invited) > 0 && (!bytes.Equal(invited, region[:]) || a.peers.Find(region) == nil):
		return fault.New(fault.Denied, "the invitation only replaces the keys of the peer %x", invited)
	case len(m.GetReplacedKey()) > 0 && !a.peers.hasHad(m.GetReplacedKey()):
		return fault.New(fault.Conflict, "region %q does not know the key that is replaced, so it could not recover its records", own).
			WithHint("run `supercluster region peer invite --replace-keys %s` in this region, and accept the invitation there", own)
	}
	return a.peers.fits(region, doc, len(invited) > 0)
}

// confirmFormerKey handles an invitation that replaces a key of this region. A key that the region
// does not know requires consent, because whoever has it can supply the region's records.
func (g *Registry) confirmFormerKey(ctx context.Context, key []byte, consent bool) error {
	switch {
	case len(key) == 0 || g.hasHad(key):
		return nil
	case len(key) != ed25519.PublicKeySize:
		return fault.Field("invitation.replaced_key", "is not a valid feed key")
	case bytes.Equal(key, g.key):
		return keysUnchanged(g.Name(g.self))
	case !consent:
		return fault.New(fault.Conflict, "the invitation replaces a feed key that this region does not know").
			WithHint("if this region was rebuilt with new keys, add `--replace-keys %s` to recover the records that the old key signed", g.Name(g.self))
	}
	return g.keepFormerKey(ctx, key, true)
}

func keysUnchanged(region string) error {
	return fault.New(fault.Conflict, "region %q still has the feed key or the CA that is to be replaced", region).
		WithHint("restart all its nodes with a new identity first; if the keys were already replaced, omit --replace-keys")
}

// keepFormerKey stores a feed key that this region has had, unless it is the current one.
func (g *Registry) keepFormerKey(ctx context.Context, key []byte, rebuilt bool) error {
	if len(key) != ed25519.PublicKeySize || bytes.Equal(key, g.key) {
		return nil
	}
	var heals uint64
	if err := g.here.Read(func(r state.Reader) (err error) {
		heals, err = healsIn(r, rebuilt)
		return err
	}); err != nil {
		return err
	}
	w := record.Writer{Actor: "federation", Message: "the region has a new feed key", Time: g.here.Now().UnixNano()}
	return g.system(ctx, w, nil, record.TxnOp{
		Type: record.TxnPut, Key: settingKey(formerKeys, key), Value: binary.BigEndian.AppendUint64(bytes.Clone(key), heals),
	})
}

// healsIn returns formerKey.heals for a key that is replaced now.
func healsIn(r state.Reader, rebuilt bool) (uint64, error) {
	row, _, err := state.ReadFederation(r)
	if rebuilt || row.Fence == record.FenceHealing {
		return max(row.Incarnation, 1), err
	}
	return 0, err
}

// readFormerKeys returns the stored former keys, and that of the stored document if it is outdated.
func (g *Registry) readFormerKeys(r state.Reader, own *pb.Region) (all []formerKey, err error) {
	k := settingKey(formerKeys, nil)
	found, err := state.ReadRange(r, record.Range{Shard: k.Shard, Kind: k.Kind, Scope: k.Scope, From: k.Name, To: record.PrefixEnd(k.Name)}, 0)
	if err != nil {
		return nil, err
	}
	const size = ed25519.PublicKeySize
	for i := range found.Records {
		if value := found.Records[i].Value; len(value) == size+8 && !bytes.Equal(value[:size], g.key) {
			all = append(all, formerKey{bytes.Clone(value[:size]), binary.BigEndian.Uint64(value[size:])})
		}
	}
	if key := own.GetFeedKey(); len(key) == size && !bytes.Equal(key, g.key) {
		heals, err := healsIn(r, false)
		return append(all, formerKey{key, heals}), err
	}
	return all, nil
}

func (g *Registry) hasHad(key []byte) bool {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return slices.ContainsFunc(g.former, func(f formerKey) bool { return bytes.Equal(f.key, key) })
}

// formerKeysThat returns the former keys under which the region accepts its records, or the others.
func (g *Registry) formerKeysThat(heal bool) (keys []ed25519.PublicKey) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	for _, f := range g.former {
		if (f.heals == max(g.incarnation, 1)) == heal {
			keys = append(keys, f.key)
		}
	}
	return keys
}

func signedByAny(keys []ed25519.PublicKey, message []byte, signature [64]byte) bool {
	return slices.ContainsFunc(keys, func(key ed25519.PublicKey) bool { return ed25519.Verify(key, message, signature[:]) })
}

// CheckFormerKeys fences this region like a clone if a peer has records that were signed with a
// replaced key and that the region has not written. The region neither takes them nor, until an
// operator decides, overwrites them.
func (g *Registry) CheckFormerKeys(ctx context.Context, encoded []byte) error {
	keys := g.formerKeysThat(false)
	head, malformed := record.DecodeFeedHead(encoded)
	const maxIncarnation = 4_000_000_000 // beyond it, no incarnation would be left to end the fence
	if len(keys) == 0 || malformed != nil || head.Region != g.self || head.Position.Incarnation > maxIncarnation {
		return nil
	}
	foreign := false
	if err := g.here.Read(func(r state.Reader) error {
		row, _, err := state.ReadFederation(r)
		if err != nil || row.Fence != record.FenceNone {
			return err
		}
		relation, err := state.RelateHead(r, &head)
		foreign = relation.Foreign()
		return err
	}); err != nil || !foreign || !signedByAny(keys, head.Signed(), head.Signature) {
		return err
	}
	reason := record.SelfFenceReason("sequence %d of channel %d, which is unknown here and was signed with a replaced key of this region",
		head.Position.Sequence, head.Channel)
	_, err := g.here.Propose(ctx, record.Op{Type: record.OpFence, SetFence: &record.SetFence{Fence: record.FenceClone, Proof: encoded, Reason: reason}})
	if err == nil {
		g.here.Log.Error("this region fenced itself", "fence", record.FenceClone, "reason", reason)
	}
	return err
}

// markReplaced invalidates the imported document of a peer whose feed key is about to change.
func (g *Registry) markReplaced(ctx context.Context, id [16]byte, doc *pb.Region, w record.Writer) error {
	var stored *pb.Region
	if err := g.here.Read(func(r state.Reader) (err error) {
		stored, _, err = readDocument(r, registry.RegionRecordKey(id))
		return err
	}); err != nil || stored == nil || bytes.Equal(stored.GetFeedKey(), doc.GetFeedKey()) {
		return err
	}
	g.here.Log.Warn("replacing the keys of a peer", "region", g.Name(id), "ca", g.here.Identity.Fingerprints(doc.GetCaCertificates()))
	return g.system(ctx, w, nil, record.TxnOp{Type: record.TxnPut, Key: replacedKey(id), Value: stored.GetFeedKey()})
}

// admitPeer adds a region that has joined, and waits until this node trusts its keys. If it has been
// a peer before, its addresses take precedence over the imported ones.
func (g *Registry) admitPeer(ctx context.Context, id [16]byte, doc *pb.Region, w record.Writer) error {
	known := false
	var row record.Region
	err := g.here.Read(func(r state.Reader) (err error) {
		_, row, known, err = state.FindRegion(r, id)
		return err
	})
	if err == nil && row.Removed {
		err = g.endGrants(ctx, doc.GetId(), w)
	}
	if err == nil {
		err = g.endRetirement(ctx, id, w)
	}
	if err == nil && known {
		err = g.storeAnnounced(ctx, id, doc)
	}
	if err != nil {
		return err
	}
	if p := g.Find(id); p != nil && sameKeys(p.Doc, doc) {
		// The rest of the document may come from a backup.
		return g.keepJoinedName(ctx, id, doc.GetName(), w)
	}
	for err = g.addPeer(ctx, id, doc, w); err == nil; {
		_, changed := g.knows(id)
		if p := g.Find(id); p == nil || sameKeys(p.Doc, doc) {
			break
		}
		if !lifecycle.Await(ctx, changed) {
			err = ctx.Err()
		}
	}
	return err
}
