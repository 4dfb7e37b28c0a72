package transfer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// This file is the side of a merge that receives.

// maxRevision bounds how far another region can raise the revisions, so that there is always room above them.
const maxRevision = record.MaxRevision / 2

// Sender is the region whose data a merge adds.
type Sender struct {
	ID    [16]byte
	Actor string
	// Ceiling is that of its tenant link, or nil.
	Ceiling *access.RuleSet
	// Member is set if the receiver is its group, which takes its records as they are.
	Member bool
}

// Merged is the answer to a Merge. Nothing was written if it has an obstacle or conflicts.
type Merged struct {
	Obstacle string `json:"obstacle,omitempty"`
	// Conflicts names the records that differ from those of the sender.
	Conflicts []string `json:"conflicts,omitempty"`
	// Widens is set if the logins of one region come to apply to data of the other.
	Widens bool `json:"widens,omitempty"`
	// Joins identifies which mounts and login methods of the two regions become one.
	Joins string `json:"joins,omitempty"`
	Room  Room   `json:"room,omitzero"`
	// KeepsRoot is set if etcd's user root of the sender is left out, because the receiver has its own.
	KeepsRoot bool `json:"keeps_root,omitempty"`
	// Proves is set by a receiver that reads the items of each write as a client would, before it responds.
	Proves bool `json:"proves,omitempty"`
	// More is set if a withdrawal has not ended. List then may name its next step, which Confirm must answer for Copies.
	More   bool     `json:"more,omitempty"`
	List   string   `json:"list,omitempty"`
	Copies []Parcel `json:"copies,omitempty"`
	// Left has the copies of abandoned runs, in the answer to a check without items. More is set if there are further ones.
	Left []LeftCopy `json:"left,omitempty"`
	// Stay names the copies that a step has not deleted.
	Stay []string `json:"stay,omitempty"`
	// Changed has the records that the call has stored or deleted, or has tried to, with the names that users know.
	Changed []ID `json:"-"`
}

// Room compares what a merge adds to the usage of a tenant with its quota.
type Room struct{ Adds, Used, Limit record.Usage }

// Check fails if the merge would exceed the quota.
func (r Room) Check() error {
	for l, limit := range r.Limit {
		if limit > 0 && r.Adds[l] > 0 && r.Used[l]+r.Adds[l] > limit {
			return fault.New(fault.Exhausted, "the tenant's quota max-%s is %d, the usage is %d, and the data adds %d",
				record.Limit(l), limit, r.Used[l], r.Adds[l]).WithHint("raise it there with `supercluster tenant quota`, or delete data")
		}
	}
	return nil
}

// merging is one call of Accept or Withdraw.
type merging struct {
	*Space
	Merge
	Merged
	sender Sender
	own    Outline
	// The tables of the receiver, of the sender, and of both.
	before, sent vaultengines.Table
	after        vaultengines.Union
	// renames turns the names of the sender's mounts and login methods into those of the receiver's, accessors their accessors, and
	// templates its policies.
	renames, accessors map[string]string
	templates          *strings.Replacer
	changes            []edited
	// present has the items that the receiver had already, and staying the copies that a withdrawal leaves.
	present, staying []ID
	// mark stores how far a run has come, together with the changes.
	mark *record.TxnOp
}

// edited is a write that requires its record to be unchanged. The revision of a missing one is 0.
type edited struct {
	*Item
	revision uint64
	deletes  bool
	// original is the name in the sender.
	original []byte
}

// Accept checks or writes one call of a merge. The view must be current.
func (s *Space) Accept(ctx context.Context, call Merge, from Sender) (_ Merged, err error) {
	m, opening := &merging{Space: s, Merge: call, Merged: Merged{Proves: true}, sender: from}, len(call.Items) == 0
	if call.From.Revision > maxRevision || len(call.Items) > batchRecords || len(call.From.Methods) > maxMethods {
		return m.Merged, fault.New(fault.Invalid, "the revision or the number of records is too high")
	}
	if m.own, err = s.outline(opening); err == nil {
		err = m.join()
	}
	if err == nil && opening {
		return m.open(ctx)
	}
	if err == nil && m.Joins != call.FirstJoins { // the earlier records would belong to no mount
		err = fault.New(fault.Conflict, "a Vault mount or login method has been enabled or disabled meanwhile").WithHint("repeat the command")
	}
	for i := 0; err == nil && i < len(call.Items); i++ {
		err = m.plan(ctx, call.Items[i])
	}
	if err == nil && !from.Member {
		var n record.Counters
		n, _, err = state.Count(s.rows, s.tenant, 0)
		m.Room.Used, m.Room.Limit = n.Usage, record.Usage(n.Quota[:len(n.Usage)])
	}
	if err != nil || len(m.Conflicts) > 0 || !call.Write {
		return m.Merged, err
	}
	if err = m.store(ctx); err == nil {
		err = m.prove(ctx)
	}
	return m.Merged, err
}

// store writes the planned changes of a merge.
func (m *merging) store(ctx context.Context) error {
	if len(m.changes) == 0 {
		return nil
	}
	if err := m.Room.Check(); err != nil {
		return err
	}
	if !m.sender.Member {
		if err := m.noteArrivals(ctx); err != nil {
			return err
		}
	}
	return m.write(ctx, cmp.Or(m.own.EtcdEnabledAt, m.From.EtcdEnabledAt))
}

// open compares the outlines. For a write, it then raises the revision, so that fencing tokens keep increasing.
func (m *merging) open(ctx context.Context) (Merged, error) {
	own, from := &m.own, &m.From
	m.Widens = from.hasLogins() && (own.Keys || own.Secrets || own.Mounts != nil) ||
		own.hasLogins() && (from.Keys || from.Secrets || from.Mounts != nil)
	if m.sender.Member { // each region keeps that setting, and the group raises its revision by itself
		own.Unrestricted = from.Unrestricted
		m.Obstacle = own.obstacle(from, "another region", "this region")
		return m.Merged, nil
	}
	if err := checkCeiling(ID{Kind: record.KindKV}, m.sender.Ceiling); err != nil {
		return Merged{}, err
	}
	if m.Obstacle = own.obstacle(from, "the new home", "the retiring region"); m.Obstacle != "" {
		return m.Merged, nil
	}
	if err := m.reviewLeft(ctx); err != nil || !m.Write {
		return m.Merged, err
	}
	advance := &record.Advance{Revision: from.Revision + 1, Writer: record.Writer{Time: time.Now().UnixNano(), Actor: m.sender.Actor}}
	_, err := m.Region.Propose(ctx, record.Op{Type: record.OpAdvance, Advance: advance})
	return m.Merged, err
}

// plan adds the write of an item, or its conflict, unless the space has the item.
func (m *merging) plan(ctx context.Context, p Parcel) error {
	x := &Item{p.id(), p.Value, p.Secret, p.Flags, p.LockIndex, p.Lineage}
	if !m.sender.Member {
		if err := cmp.Or(checkCeiling(x.ID, m.sender.Ceiling), m.confine(x)); err != nil {
			return err
		}
	}
	m.rename(x)
	old, err := m.get(x.ID)
	switch fits := m.fits(x); {
	case err != nil:
		return err
	case x.ID == tableID:
		m.planTable(old)
		return nil
	case fits && old == nil:
		revoked, err := m.hasArrived(x)
		if !revoked {
			m.changes = append(m.changes, edited{Item: x, original: p.Name})
			m.charge(x, p.Size)
		}
		return err
	case x.Kind == record.KindSecretValue: // a version never changes, and a comparison would let the sender test guesses
		if old.CreateRevision == x.CreateRevision { // if that is a coincidence, the metadata conflicts
			m.present = append(m.present, x.ID)
			return nil
		}
	case x.Kind == record.KindSetting && strings.HasPrefix(x.Name, methodPrefix):
		m.compareMethods(x, old)
		return nil
	case x.Kind == record.KindSetting && strings.HasPrefix(x.Name, reviewerPrefix): // the methods agree, so either JWT will do
		return nil
	case fits && m.owns(old):
		have, err := m.export(ctx, old)
		if err != nil {
			return err
		}
		if !m.Write {
			have.conceal()
		}
		// The tokens of a login method name the revision at which it was created.
		ownsTokens := x.Kind == record.KindSetting && strings.HasPrefix(x.Name, consulRealm+"auth-method/")
		if have.sameContent(x) && (!ownsTokens || have.CreateRevision == x.CreateRevision) {
			m.present = append(m.present, x.ID)
			return nil
		}
	}
	if (x.ID == etcdRootUser || x.ID == etcdRootRole) && m.own.EtcdEnabledAt != 0 && m.From.EtcdEnabledAt != 0 { // each must have them
		m.KeepsRoot = m.KeepsRoot || x.ID == etcdRootUser
		return nil
	}
	m.conflict(x.ID)
	return nil
}

func (m *merging) planTable(old *record.Record) {
	value := m.after.Encode()
	if bytes.Equal(value, m.before.Encode()) {
		return
	}
	x := &Item{ID: tableID, Value: value}
	m.changes = append(m.changes, edited{Item: x, revision: revisionOf(old), deletes: value == nil})
	if old == nil {
		m.charge(x, 0)
	} else {
		m.Room.Adds[record.LimitBytes] += uint64(max(0, len(value)-len(old.Value)))
	}
}

// fits reports whether an item is free of clashes with records of other names.
func (m *merging) fits(x *Item) bool {
	if secret := (&pb.Secret{}); x.Kind == record.KindSecret && proto.Unmarshal(x.Value, secret) == nil {
		return m.after.PathOf(secret) == m.sent.PathOf(secret)
	}
	t := &pb.StoredToken{}
	if x.Kind != record.KindToken || proto.Unmarshal(x.Value, t) != nil {
		return true
	}
	accessor, g := strings.TrimPrefix(x.Name, "api/"), t.GetGrant()
	same, taken := m.view.Policy().Token(accessor)
	aliased, known := m.view.Policy().GrantedAs(m.prefixOf(loginSettings+g.GetApi()+"/"), g.GetAlias())
	return (!taken || !same.IsRegional()) && (!known || aliased.Accessor == accessor)
}

// charge adds what a new record counts against the quota. stored is its size in the sender, for an item that does not show that.
func (m *merging) charge(x *Item, stored uint32) {
	if m.keyOf(x.ID).Shard != record.ShardData {
		return
	}
	size := len(x.Value)
	if secret := (&pb.Secret{}); x.Kind == record.KindSecret && proto.Unmarshal(x.Value, secret) == nil {
		secret.Status = nil
		size = proto.Size(secret) + 1 // of the status, only the tag counts
	} else if x.Kind == record.KindSecretValue || x.Kind == record.KindKV && !m.Write {
		size = max(int(stored), len(x.Secret))
	}
	m.Room.Adds[record.LimitBytes] += uint64(len(x.Name) + size)
	if x.Kind != record.KindSecretValue {
		m.Room.Adds[record.LimitEntries]++
	}
}

func revisionOf(rec *record.Record) uint64 {
	if rec == nil {
		return 0
	}
	return rec.ModifyRevision
}

// write commits the planned changes. A change of the settings of an API also writes its state, on which caches and concurrent
// changes depend.
func (m *merging) write(ctx context.Context, etcdEnabledAt uint64) error {
	changes := slices.Clip(m.changes)
	for _, api := range []string{etcdSettings, vaultRealm, consulRealm} {
		if !slices.ContainsFunc(m.changes, func(c edited) bool { return c.Kind == record.KindSetting && strings.HasPrefix(c.Name, api) }) {
			continue
		}
		x := &Item{ID: ID{record.KindSetting, api + "state"}}
		if x.ID == etcdStateID {
			x.Value = binary.BigEndian.AppendUint64(nil, max(m.own.EtcdChanges, m.From.EtcdChanges)+1)
			x.Value = binary.BigEndian.AppendUint64(x.Value, etcdEnabledAt)
		}
		old, err := m.get(x.ID)
		if err != nil {
			return err
		}
		changes = append(changes, edited{Item: x, revision: revisionOf(old)})
	}
	for _, c := range m.changes {
		m.Changed = append(m.Changed, ID{c.Kind, m.nameOf(c.ID)})
	}
	w := m.Writer(m.sender.Actor)
	for _, c := range changes {
		var err error
		if c.deletes {
			err = w.add(ctx, record.TxnOp{Type: record.TxnDelete, Key: m.keyOf(c.ID)}, record.Lineage{})
		} else {
			err = w.Put(ctx, c.Item)
		}
		if err != nil {
			return err
		}
		w.txn.Compare = append(w.txn.Compare, record.Compare{
			Key: m.keyOf(c.ID), Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: c.revision,
		})
	}
	if m.mark != nil {
		if err := w.add(ctx, *m.mark, record.Lineage{}); err != nil {
			return err
		}
	}
	return w.Flush(ctx)
}
