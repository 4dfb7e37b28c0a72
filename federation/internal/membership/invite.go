package membership

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

const (
	invitationPrefix = "member/"
	// keepExpired is how long after its expiry an invitation can still continue an interrupted join.
	keepExpired = 24 * time.Hour
	// maxPruned limits the old invitations that a new one deletes.
	maxPruned = 16
)

func invitationKey(secret []byte) record.Key {
	sum := sha256.Sum256(append([]byte("supercluster member invitation\x00"), secret...))
	return record.Key{Shard: record.ShardSystem, Kind: record.KindInvitation, Scope: record.ScopeRegion, Name: fmt.Sprintf("%s%x", invitationPrefix, sum)}
}

// Invite shares tenants, and creates an invitation for one more region.
func (m *Members) Invite(ctx context.Context, req *pb.InviteMemberRequest, w record.Writer) (*pb.InviteMemberResponse, error) {
	inv, err := m.Admission.NewInvitation(req.GetLifetime().AsDuration())
	if err != nil {
		return nil, err
	}
	inv.Share = &pb.InvitationShare{Tenants: slices.Compact(slices.Sorted(slices.Values(req.GetTenants())))}
	resp := &pb.InviteMemberResponse{Invitation: inv}
	if err := m.change(ctx, func(s *setup) error { return m.invite(ctx, s, resp, w) }); err != nil {
		return nil, err
	}
	return resp, nil
}

func (m *Members) invite(ctx context.Context, s *setup, resp *pb.InviteMemberResponse, w record.Writer) error {
	inv := resp.GetInvitation()
	var tenants []*tenant
	var added []map[string]homes
	for _, name := range inv.GetShare().GetTenants() {
		t := s.named(name)
		if t == nil {
			return fault.New(fault.NotFound, "there is no tenant %q", name).WithHint("`supercluster tenant ls` lists the tenants")
		}
		spaces, warnings, err := m.firstPlacements(t)
		if err != nil {
			return err
		}
		tenants, added, resp.Warnings = append(tenants, t), append(added, spaces), append(resp.Warnings, warnings...)
	}
	stored := &pb.StoredMemberInvitation{Expires: inv.GetExpires(), Inviter: w.Actor}
	for i, t := range tenants {
		if err := m.writePlacements(ctx, t, added[i], w); err != nil {
			return err
		}
		if err := m.enroll(ctx, s, t, nil, w); err != nil {
			return err
		}
		stored.Tenants = append(stored.Tenants, t.uid)
		resp.Grants = append(resp.Grants, m.grant(s, t))
		resp.Placements = append(resp.Placements, listPlacements(t.name, added[i], m.name)...)
	}
	resp.Warnings = append(resp.Warnings, s.exposed(tenants)...)
	return m.storeInvitation(ctx, inv.GetSecret(), stored, 0, w)
}

// firstPlacements returns the namespaces that an invitation federates. Federating cannot be undone,
// so a namespace stays local if its tenant is already shared, or was federated by hand without it.
func (m *Members) firstPlacements(t *tenant) (spaces map[string]homes, warnings []string, err error) {
	numbers, err := m.namespaces(t)
	if err != nil {
		return nil, nil, err
	}
	spaces = map[string]homes{}
	first := t.share == nil && (len(t.links) == 0 || len(t.federated) == 0)
	for _, namespace := range sortedKeys(numbers) {
		if t.federated[namespace] != nil {
			continue
		}
		elsewhere, err := m.Placements.PeersFederating(t.number, namespace)
		if err != nil {
			return nil, nil, err
		}
		if first && len(elsewhere) == 0 {
			spaces[namespace] = homes{"": m.self}
		} else {
			warnings = append(warnings, fmt.Sprintf("namespace %s/%s is not federated; to share it, run `supercluster namespace federate` in every member that has it", t.name, namespace))
		}
	}
	return spaces, warnings, nil
}

// storeInvitation writes an invitation if its record has the given revision, and deletes old ones.
func (m *Members) storeInvitation(ctx context.Context, secret []byte, stored *pb.StoredMemberInvitation, revision uint64, w record.Writer) error {
	value, err := local.Encode(stored)
	if err != nil {
		return err
	}
	k := invitationKey(secret)
	txn := &record.Txn{
		Shard: k.Shard, Writer: w, Then: []record.TxnOp{{Type: record.TxnPut, Key: k, Value: value}},
		Compare: []record.Compare{{Key: k, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision}},
	}
	if err := m.Here.Read(func(r state.Reader) error {
		all, err := state.ReadRange(r, record.Range{Shard: k.Shard, Kind: k.Kind, Scope: k.Scope, From: invitationPrefix, To: record.PrefixEnd(invitationPrefix)}, 0)
		for i := 0; i < len(all.Records) && len(txn.Then) <= maxPruned; i++ {
			old, key := &pb.StoredMemberInvitation{}, all.Records[i].Key
			if proto.Unmarshal(all.Records[i].Value, old) == nil && m.Here.Now().Sub(old.GetExpires().AsTime()) > keepExpired {
				key.Name = strings.Clone(key.Name)
				txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: key})
			}
		}
		return err
	}); err != nil {
		return err
	}
	result, err := m.Here.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	if err == nil && !result.Txn.Succeeded {
		return m.refuse("has already been used")
	}
	return err
}

// readInvitation returns revision 0 if there is no such invitation.
func (m *Members) readInvitation(secret []byte) (stored *pb.StoredMemberInvitation, revision uint64, err error) {
	stored = &pb.StoredMemberInvitation{}
	err = m.Here.Read(func(r state.Reader) error {
		rec, found, err := state.Get(r, invitationKey(secret), 0)
		if err != nil || !found {
			return err
		}
		revision = rec.ModifyRevision
		return proto.Unmarshal(rec.Value, stored)
	})
	return stored, revision, err
}

func (m *Members) refuse(why string) error {
	return fault.New(fault.Denied, "the invitation %s", why).WithHint("create a new one in any member with `supercluster federation invite`")
}

// Welcome answers the application of a region whose certificate and document are verified. It
// returns nil and no error if the request is an ordinary one to become a peer.
func (m *Members) Welcome(ctx context.Context, doc *pb.Region, req *pb.JoinRequest) (roster *pb.Roster, err error) {
	if _, err := m.Here.Store.Linearize(ctx); err != nil {
		return nil, err
	}
	stored, revision, err := m.readInvitation(req.GetSecret())
	switch applies := req.GetApplication() != nil; {
	case err != nil || !applies && revision == 0:
		return nil, err
	case revision == 0:
		return nil, m.refuse(fmt.Sprintf("has expired or was not issued by region %q", m.name(m.self)))
	case !applies:
		return nil, fault.New(fault.Invalid, "the invitation shares tenants").WithHint("use it with `supercluster federation join`")
	}
	err = m.change(ctx, func(s *setup) error {
		tenants, err := m.invited(s, stored, revision, doc)
		if err != nil {
			return err
		}
		if err := m.checkLevel(tenants, doc, req.GetApplication()); err != nil {
			return err
		}
		roster = m.roster(s, tenants)
		for i, t := range tenants {
			roster.Tenants[i].Members[doc.GetId()] = t.links[doc.GetId()] // so that it finds a conflict before it changes anything
			roster.Placements = append(roster.Placements, listPlacements(t.name, t.federated, func(id string) string { return id })...)
		}
		if len(req.GetApplication().GetTenants()) == 0 {
			return nil
		}
		return m.admit(ctx, s, tenants, doc, req, stored, revision)
	})
	return roster, err
}

func userOf(doc *pb.Region) []byte {
	id := idOf(doc.GetId())
	return append(id[:], doc.GetFeedKey()...)
}

// returningUser is userOf during the readmission of a removed or unlinked region.
func returningUser(doc *pb.Region) []byte { return append(userOf(doc), 1) }

// resumes reports whether a region continues an interrupted readmission, and has not been removed
// again since the revision at which that began.
func (m *Members) resumes(s *setup, stored *pb.StoredMemberInvitation, revision uint64, doc *pb.Region) (ok bool, err error) {
	if ok = bytes.Equal(stored.GetUsedBy(), returningUser(doc)); ok && s.removed[doc.GetId()] {
		err = m.Here.Read(func(r state.Reader) error {
			removal, err := state.LastChange(r, registry.RegionRecordKey(idOf(doc.GetId())))
			ok = removal.Revision < revision
			return err
		})
	}
	return ok, err
}

// invited returns the tenants of an invitation if a region may use it. The region that has used it
// may do so again, but not to undo its removal or that of its link. For an interrupted readmission,
// the invitation counts as unused, so it ends at its normal expiry.
func (m *Members) invited(s *setup, stored *pb.StoredMemberInvitation, revision uint64, doc *pb.Region) (tenants []*tenant, err error) {
	resumes, err := m.resumes(s, stored, revision, doc)
	if err != nil {
		return nil, err
	}
	region, used := doc.GetId(), len(stored.GetUsedBy()) > 0 && !resumes
	deadline := stored.GetExpires().AsTime()
	if used {
		deadline = deadline.Add(keepExpired)
	}
	if used && (!bytes.Equal(stored.GetUsedBy(), userOf(doc)) || s.removed[region]) {
		return nil, m.refuse("has already been used")
	}
	if m.Here.Now().After(deadline) {
		return nil, m.refuse(fmt.Sprintf("expired at %s according to the clock of the inviting region", stored.GetExpires().AsTime().Format(time.RFC3339)))
	}
	for _, uid := range stored.GetTenants() {
		t := find(s.tenants, func(t *tenant) bool { return t.uid == uid })
		if t == nil {
			return nil, m.refuse("is for a tenant that has been deleted")
		}
		if used && s.left(t, region) {
			return nil, m.refuse("has already been used")
		}
		if err := checkRoom(t, region); err != nil {
			return nil, err
		}
		tenants = append(tenants, t)
	}
	return tenants, m.Peers.CheckPeer(doc)
}

// admit binds the invitation to a region, and makes that region a member.
func (m *Members) admit(ctx context.Context, s *setup, tenants []*tenant, doc *pb.Region, req *pb.JoinRequest, stored *pb.StoredMemberInvitation, revision uint64) error {
	theirs := req.GetApplication().GetTenants()
	if len(theirs) != len(tenants) || len(slices.Compact(slices.Sorted(maps.Values(theirs)))) != len(tenants) {
		return fault.New(fault.Invalid, "the joining region must have a separate tenant for each shared tenant")
	}
	for _, t := range tenants {
		if err := m.checkMember(s, t, doc, theirs[t.uid]); err != nil {
			return err
		}
	}
	w := record.Writer{Actor: stored.GetInviter(), Message: "the region joined with an invitation", Time: m.Here.Now().UnixNano()}
	if len(stored.GetUsedBy()) == 0 {
		stored.UsedBy = userOf(doc)
		if slices.ContainsFunc(tenants, func(t *tenant) bool { return s.left(t, doc.GetId()) }) {
			stored.UsedBy = returningUser(doc)
		}
		if err := m.storeInvitation(ctx, req.GetSecret(), stored, revision, w); err != nil {
			return err
		}
	}
	if err := m.Peers.AddMember(ctx, doc, true, w); err != nil {
		return err
	}
	for _, t := range tenants {
		if err := m.enroll(ctx, s, t, map[string]string{doc.GetId(): theirs[t.uid]}, w); err != nil {
			return err
		}
	}
	m.Here.Log.Info("a region joined the federation", "region", doc.GetName(), "id", doc.GetId(), "ca", m.Here.Identity.Fingerprints(doc.GetCaCertificates()))
	return m.finishReadmission(ctx, req.GetSecret(), doc, w)
}

// finishReadmission uses up an invitation with which a region has returned.
func (m *Members) finishReadmission(ctx context.Context, secret []byte, doc *pb.Region, w record.Writer) error {
	stored, revision, err := m.readInvitation(secret)
	if err != nil || !bytes.Equal(stored.GetUsedBy(), returningUser(doc)) {
		return err
	}
	stored.UsedBy = userOf(doc)
	return m.storeInvitation(ctx, secret, stored, revision, w)
}
