package heal

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// lostSetup is a verified copy of this region's control channel. Each step of its recovery can be
// repeated, and leaves alone what an operator has set since the region started.
type lostSetup struct {
	*healing
	from       *loss
	doc        *pb.Region
	placements map[space][]lostPlacement
	tenants    map[string]*pb.Tenant // the local tenants by UID; nil for one that cannot be created
	incomplete bool
	local      *pb.RegionSetup // the setup here, before this recovery
	shared     *pb.Region      // the document at the fork; nil if it is unknown
	dataForks  func() forks
}

// recoverSetup restores the peers, names, tenants, placements and links from a control channel.
func (h *healing) recoverSetup(ctx context.Context, from *loss, found *survey) error {
	s := &lostSetup{healing: h, from: from, doc: &pb.Region{}, placements: map[space][]lostPlacement{}, tenants: map[string]*pb.Tenant{}}
	s.dataForks = sync.OnceValue(func() forks { return h.findDataForks(ctx, found) })
	if err := s.load(); err != nil {
		return err
	}
	// The steps continue after a failure, so that one setting does not hold back unrelated records.
	err := cmp.Or(s.recoverRevocations(ctx),
		s.recoverPeers(ctx, found), s.recoverNames(ctx), s.mergeDocument(ctx), s.recoverPlacements(ctx), s.recoverImports(ctx))
	err = cmp.Or(err, s.recoverVotes(ctx))
	if err == nil && s.incomplete {
		return errBlocked
	}
	return err
}

func (s *lostSetup) load() error {
	for _, item := range s.from.items {
		k, keyErr := record.DecodeFeedKey(item.Key)
		entry, err := record.DecodeFeedEntry(item.Entry)
		if err = errors.Join(keyErr, err); err == nil && k.Kind == record.KindRegion {
			err = proto.Unmarshal(entry.Value, s.doc)
		} else if err == nil && k.Kind == record.KindPlacement {
			err = s.addPlacement(k.Name, entry.Value)
		}
		if err != nil {
			return err
		}
	}
	return s.f.here.Read(func(r state.Reader) error {
		all, err := readTenants(r)
		for _, t := range all {
			s.tenants[t.GetUid()] = t
		}
		if err := cmp.Or(err, s.findShared(r), s.obeyList(r)); err != nil {
			return err
		}
		s.local, err = readSetup(r)
		return err
	})
}

// unlessChanged calls restore unless an operator has changed one of some records here.
func (s *lostSetup) unlessChanged(e effect, restore func() error, keys ...record.Key) error {
	changed := false
	if err := s.f.here.Read(func(r state.Reader) (err error) {
		for i := 0; err == nil && !changed && i < len(keys); i++ {
			var v verdict
			v, err = s.from.changedHere(r, keys[i], 0)
			if changed = v.keeps(e); v.guessed {
				s.from.guessed++
			}
		}
		return err
	}); err != nil || changed {
		return err
	}
	return restore()
}

func (s *lostSetup) propose(ctx context.Context, e effect, op record.Op, key record.Key) error {
	return s.unlessChanged(e, func() error {
		_, err := s.f.here.Propose(ctx, op)
		return err
	}, key)
}

func (s *lostSetup) recoverPeers(ctx context.Context, found *survey) error {
	for _, p := range s.doc.GetSetup().GetPeers() {
		id, _ := peering.ParseID(p.GetId())
		if err := s.unlessChanged(s.peerEffect(p), func() error {
			if p.GetRemoved() {
				delete(s.Asked, p.GetId()) // it has received nothing after this copy
			}
			return s.f.peers.RecoverPeer(ctx, id, p, s.writer())
		}, peering.SetupKeys(id)...); err != nil {
			return err
		}
	}
	if s.doc.GetSetup() != nil {
		return nil
	}
	// A document without a setup does not list the peers, so any region may have been one.
	return s.f.here.Read(func(r state.Reader) error {
		for _, id := range slices.SortedFunc(maps.Keys(found.relayed), func(a, b [16]byte) int { return bytes.Compare(a[:], b[:]) }) {
			if _, _, known, err := state.FindRegion(r, id); err != nil {
				return err
			} else if !known {
				s.incomplete = true
				s.blocked(hex.EncodeToString(id[:]), "supercluster region peer invite",
					"region %x may have been a peer and may have records that this region has lost; join it, or accept the loss", id)
			}
		}
		return nil
	})
}

// recoverNames restores the name, the former names, the costs, the drains, the milestones of adoptions and the shared tenants.
func (s *lostSetup) recoverNames(ctx context.Context) error {
	if s.doc.GetName() == "" {
		return nil
	}
	s.inheritLineage(s.doc.GetRecovered())
	return s.unlessChanged(neutral, func() error {
		_, err := s.f.peers.ChangeSelf(ctx, s.writer(), func(doc *pb.Region) error {
			known := append(slices.Clone(s.doc.GetAliases()), s.doc.GetName())
			if slices.Contains(known, doc.GetName()) { // otherwise it was renamed after the copy
				doc.Name = s.doc.GetName()
			}
			doc.Aliases = slices.DeleteFunc(slices.Concat(known, slices.DeleteFunc(doc.Aliases, func(name string) bool {
				return slices.Contains(known, name)
			})), func(name string) bool { return name == doc.GetName() })
			doc.Drains = s.doc.GetDrains()
			for _, lost := range s.doc.GetMilestones() { // they tell sessions which writes an adoption has set aside
				same := func(m *pb.RegionMilestone) bool { return m.GetEvent() == lost.GetEvent() }
				if strings.HasPrefix(lost.GetEvent(), "adoption/") && !slices.ContainsFunc(doc.Milestones, same) {
					doc.Milestones = append(doc.Milestones, lost)
				}
			}
			for _, lost := range s.doc.GetSharedTenants() {
				doc.SharedTenants = append(slices.DeleteFunc(doc.SharedTenants, func(t *pb.SharedTenant) bool { return t.GetUid() == lost.GetUid() }), lost)
			}
			s.mergeRoots(doc)
			return s.mergeCosts(doc)
		})
		return err
	}, registry.RegionRecordKey(s.f.here.Identity.RegionID))
}

// mergedMessage marks the writes of mergeDocument. It is a stored format that other releases read too, so it must not be reworded.
const mergedMessage = "merged the recovered members and costs with a local change"

func isMerge(w record.Writer) bool { return w.Message == mergedMessage }

// mergeDocument restores the members and costs if recoverNames has left the document alone because an
// operator has changed it. A mark of removal on either side takes precedence.
func (s *lostSetup) mergeDocument(ctx context.Context) error {
	if s.doc.GetName() == "" {
		return nil
	}
	key, changed := registry.RegionRecordKey(s.f.here.Identity.RegionID), true
	if err := s.unlessChanged(neutral, func() error { changed = false; return nil }, key); err != nil || !changed {
		return err
	}
	// With s.writer(), a repeated recoverNames would no longer notice the operator's change.
	w := record.Writer{Actor: "membership", Message: mergedMessage}
	_, err := s.f.peers.ChangeSelf(ctx, w, func(doc *pb.Region) error {
		for _, lost := range s.doc.GetSharedTenants() {
			at := slices.IndexFunc(doc.SharedTenants, func(t *pb.SharedTenant) bool { return t.GetUid() == lost.GetUid() })
			if at < 0 {
				doc.SharedTenants = append(doc.SharedTenants, lost)
				continue
			}
			members := map[string]string{}
			maps.Copy(members, doc.SharedTenants[at].GetMembers())
			for region, uid := range lost.GetMembers() {
				if _, listed := members[region]; !listed || uid == "" {
					members[region] = uid
				}
			}
			doc.SharedTenants[at].Members = members
			removed := slices.Concat(doc.SharedTenants[at].GetRemovedPlacements(), lost.GetRemovedPlacements())
			doc.SharedTenants[at].RemovedPlacements = slices.Compact(slices.Sorted(slices.Values(removed)))
		}
		s.mergeRoots(doc)
		return s.mergeCosts(doc)
	})
	return err
}

// tenant returns the tenant with a UID, and creates it if necessary. The links of the peers refer to
// the UID. It returns nil if that is blocked.
func (s *lostSetup) tenant(ctx context.Context, uid, name string) (*pb.Tenant, error) {
	if t, known := s.tenants[uid]; known {
		return t, nil
	}
	name = cmp.Or(s.doc.GetSetup().GetTenants()[uid], name, s.doc.GetMesh().GetTenants()[uid], "recovered-"+uid)
	id, _ := peering.ParseID(uid)
	result, err := s.f.here.Propose(ctx, record.Op{Type: record.OpCreateTenant, Tenancy: &record.Tenancy{Tenant: name, UID: id, Writer: s.writer()}})
	switch {
	case fault.Is(err, fault.Exists):
		s.tenants[uid], s.incomplete = nil, true
		s.blocked("", "supercluster tenant delete "+name, "the peers have records of an earlier tenant %q, whose name a different tenant has here; "+
			"save and delete the records of that tenant and then the tenant, so that the earlier one can be recovered", name)
	case err != nil:
		return nil, err
	default:
		s.tenants[uid] = &pb.Tenant{Id: result.ID, Name: name, Uid: uid}
	}
	return s.tenants[uid], nil
}

// recoverImports restores the import selector and the tenant links of each peer, and then what the links accept.
func (s *lostSetup) recoverImports(ctx context.Context) error {
	if err := s.eachPeer(ctx, s.recoverImport); err != nil {
		return err
	}
	return s.eachPeer(ctx, s.recoverAccess)
}

// eachPeer calls restore with the present setup of each peer, and the one in the copy.
func (s *lostSetup) eachPeer(ctx context.Context, restore func(ctx context.Context, have, want *pb.PeerSetup) error) error {
	var have *pb.RegionSetup
	err := s.f.here.Read(func(r state.Reader) (err error) {
		have, err = readSetup(r)
		return err
	})
	for _, want := range s.doc.GetSetup().GetPeers() {
		if p := findPeer(have, want.GetId()); err == nil && p != nil {
			err = restore(ctx, p, want)
		}
	}
	return err
}

func (s *lostSetup) recoverImport(ctx context.Context, have, want *pb.PeerSetup) (err error) {
	if err := s.withdrawAccess(ctx, have, want); err != nil {
		return err
	}
	peer, _ := peering.ParseID(want.GetId())
	if encoded := want.GetImportSelector(); !bytes.Equal(encoded, have.GetImportSelector()) {
		take := &record.Take{RegionID: peer, Writer: s.writer()}
		if len(encoded) > 0 {
			take.Selector, err = record.DecodeSelectorRow(encoded)
		}
		if err == nil {
			err = s.propose(ctx, selectorEffect(have, take.Selector), record.Op{Type: record.OpTake, Take: take}, importKey(want))
		}
	}
	link := func(e effect, remote string, tenant uint32) error {
		id, _ := peering.ParseID(remote)
		op := record.Op{Type: record.OpLink, Link: &record.Link{RegionID: peer, Remote: id, Tenant: tenant, Writer: s.writer()}}
		if err := s.propose(ctx, e, op, linkKey(want, remote)); !fault.Is(err, fault.Exists) {
			return err
		}
		return nil // an operator has linked the tenant differently
	}
	for remote, uid := range have.GetLinks() {
		// A setup without the tenant can come from a region that was started empty by mistake.
		if err == nil && want.GetLinks()[remote] != uid && s.doc.GetSetup().GetTenants()[uid] != "" {
			err = link(revokes, remote, 0)
		}
	}
	for remote, uid := range want.GetLinks() {
		var t *pb.Tenant
		if err == nil && have.GetLinks()[remote] != uid {
			t, err = s.tenant(ctx, uid, "")
		}
		if t != nil {
			err = link(grants, remote, t.GetId())
		}
	}
	return err
}
