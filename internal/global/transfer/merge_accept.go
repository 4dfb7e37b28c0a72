package transfer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/compat/vaultengines"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/secretspec"
)

// This file is the side of a merge that receives. It trusts the sender only with the tenant, and within the ceiling of its link.

// maxRevision bounds how far another region can raise the revisions, so that there is always room above them.
const maxRevision = record.MaxRevision / 2

// Merged is the answer to a Merge. Nothing was written if it has an obstacle or conflicts.
type Merged struct {
	Obstacle string `json:"obstacle,omitempty"`
	// Conflicts names the records that differ from those of the sender.
	Conflicts []string `json:"conflicts,omitempty"`
	// Widens is set if the logins of one region come to apply to data of the other.
	Widens bool `json:"widens,omitempty"`
}

// merging is one call of Accept.
type merging struct {
	*Space
	Merge
	Merged
	own Outline
	// The tables of the receiver, of the sender, and of both.
	before, sent, after vaultengines.Table
	puts                []put
}

// put is a write that requires its record to be unchanged. The revision of a missing one is 0.
type put struct {
	*Item
	revision uint64
}

// Accept checks or writes one call of a merge. ceiling is that of the sender's link, or nil. The view must be current.
func (s *Space) Accept(ctx context.Context, call Merge, ceiling *access.RuleSet, actor string) (_ Merged, err error) {
	m, opening := &merging{Space: s, Merge: call}, len(call.Items)+len(call.Gone) == 0
	if call.From.Revision > maxRevision || len(call.Items) > batchRecords {
		return m.Merged, fault.New(fault.Invalid, "the revision or the number of records is too high")
	}
	if m.own, err = s.outline(opening); err == nil {
		err = m.mergeMounts()
	}
	if err == nil && opening {
		return m.open(ctx, ceiling, actor)
	}
	for i := 0; err == nil && i < len(call.Items); i++ {
		err = m.plan(ctx, call.Items[i], ceiling)
	}
	for i := 0; err == nil && i < len(call.Gone); i++ {
		err = m.checkGone(call.Gone[i].id(), ceiling)
	}
	if err != nil || len(m.Conflicts) > 0 || !call.Write {
		return m.Merged, err
	}
	return m.Merged, m.write(ctx, actor)
}

// open compares the outlines. For a write, it then raises the revision, so that fencing tokens keep increasing.
func (m *merging) open(ctx context.Context, ceiling *access.RuleSet, actor string) (Merged, error) {
	own, from := &m.own, &m.From
	if err := checkCeiling(ID{Kind: record.KindKV}, ceiling); err != nil {
		return Merged{}, err
	}
	m.Obstacle = own.obstacle(from)
	m.Widens = from.hasLogins() && (own.Keys || own.Secrets || own.Mounts != nil) ||
		own.hasLogins() && (from.Keys || from.Secrets || from.Mounts != nil)
	if m.Obstacle != "" || !m.Write {
		return m.Merged, nil
	}
	advance := &record.Advance{Revision: from.Revision + 1, Writer: record.Writer{Time: time.Now().UnixNano(), Actor: actor}}
	_, err := m.Region.Propose(ctx, record.Op{Type: record.OpAdvance, Advance: advance})
	return m.Merged, err
}

// mergeMounts reports the conflicts of the tables in the call that compares the outlines, and in the one that has the table.
func (m *merging) mergeMounts() (err error) {
	if m.before, err = vaultengines.ParseTable(m.own.Mounts); err != nil {
		return err
	}
	if m.sent, err = vaultengines.ParseTable(m.From.Mounts); err != nil {
		return err
	}
	var paths []string
	m.after, paths = m.before.Merge(m.sent, m.own.Secrets || m.own.Vault, m.From.Secrets || m.From.Vault)
	if len(m.Gone) > 0 || len(m.Items) > 0 && !slices.ContainsFunc(m.Items, func(p Parcel) bool { return p.id() == tableID }) {
		return nil
	}
	for secret := range m.view.SecretsUnder(m.in, "") {
		if path := m.after.PathOf(secret.Message); path != m.before.PathOf(secret.Message) && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	for _, path := range paths {
		m.Conflicts = append(m.Conflicts, fmt.Sprintf("Vault mount %q", path))
	}
	return nil
}

// checkCeiling fails unless a link allows its region to write a record. Logins, policies and mounts can grant anything in the tenant.
func checkCeiling(id ID, ceiling *access.RuleSet) error {
	what, allowed := "the mounts, logins and policies of the Vault, Consul and etcd APIs", ceiling != nil && ceiling.Full()
	switch {
	case id.Kind == record.KindKV:
		what, allowed = "keys", ceiling != nil && ceiling.AllowsAll(access.VerbPut, access.KindKV)
	case id.Kind == record.KindSecret, id.Kind == record.KindSecretValue && !isMaterial(id.Name):
		what, allowed = "secrets", ceiling != nil && ceiling.AllowsAll(access.VerbPut, record.KindSecret)
	}
	if allowed {
		return nil
	}
	return fault.New(fault.Denied, "the tenant link does not allow the retiring region to write %s", what)
}

// plan adds the write of an item, or its conflict, unless the space has the item.
func (m *merging) plan(ctx context.Context, p Parcel, ceiling *access.RuleSet) error {
	x := &Item{p.id(), p.Value, p.Secret, p.Flags, p.LockIndex, p.Lineage}
	if err := checkCeiling(x.ID, ceiling); err != nil {
		return err
	}
	fits, err := m.confine(x)
	if err != nil {
		return err
	}
	old, err := m.get(x.ID)
	switch {
	case err != nil:
		return err
	case x.ID == tableID:
		if value := m.after.Encode(); !bytes.Equal(value, m.before.Encode()) {
			m.puts = append(m.puts, put{&Item{ID: tableID, Value: value}, revisionOf(old)})
		}
		return nil
	case fits && old == nil:
		m.puts = append(m.puts, put{x, 0})
		return nil
	case x.Kind == record.KindSecretValue: // a version never changes, and a comparison would let the sender test guesses
		if old.CreateRevision == x.CreateRevision {
			return nil
		}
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
			return nil
		}
	}
	m.conflict(x.ID, "")
	return nil
}

func (m *merging) conflict(id ID, more string) {
	m.Conflicts = append(m.Conflicts, describe(id)+more)
}

func revisionOf(rec *record.Record) uint64 {
	if rec == nil {
		return 0
	}
	return rec.ModifyRevision
}

func (m *merging) checkGone(id ID, ceiling *access.RuleSet) error {
	if rankOf(id) < 0 {
		return errUnmergeable
	}
	if err := checkCeiling(id, ceiling); err != nil {
		return err
	}
	old, err := m.get(id)
	if old != nil && m.owns(old) && (id.Kind != record.KindToken || m.offers(old)) {
		m.conflict(id, " (deleted since an earlier run copied it)")
	}
	return err
}

var errUnmergeable = fault.New(fault.Invalid, "a record is not of a sort that can move to another region")

// confine removes from an item what would reach beyond the tenant. It returns false if the item clashes with a record of
// another name.
func (m *merging) confine(x *Item) (fits bool, err error) {
	under := func(prefix string) bool { return strings.HasPrefix(x.Name, prefix) }
	switch fits = true; {
	case rankOf(x.ID) < 0 || x.CreateRevision > maxRevision || x.Version > maxRevision:
		return false, errUnmergeable
	case x.Kind == record.KindSetting && (x.ID == etcdStateID || !under(etcdSettings) && !under(vaultRealm) && !under(consulRealm)):
		return false, errUnmergeable
	case x.Kind == record.KindSetting && under(etcdSettings+"user/"):
		x.Value = editJSON(x.Value, func(user map[string]json.RawMessage) { deleteField(user, "region_wide") })
	case x.Kind == record.KindVaultEngine && under("mount/") && strings.HasPrefix(sortOf(x.Name), "connection/"):
		x.Value = editJSON(x.Value, func(connection map[string]json.RawMessage) {
			deleteField(connection, "tenant_bound")
			connection["tenant_bound"] = json.RawMessage("true")
		})
	case x.Kind == record.KindSecret:
		x.Value, err = edit(x.Value, func(secret *pb.Secret) error {
			if !isRegional(secret) || secret.GetStatus() == nil {
				return errUnmergeable
			}
			secret.Tenant, secret.Namespace, secret.Name, secret.Status.Replicas = m.in.Tenant, m.in.Namespace, x.Name, nil
			if paused := cmp.Or(secret.GetRotation(), secret.GetStatus().GetPausedRotation()); paused != nil {
				secret.Rotation, secret.Status.PausedRotation, secret.Status.TenantBound = nil, paused, true
			}
			fits = m.after.PathOf(secret) == m.sent.PathOf(secret)
			return cmp.Or(secretspec.Name("name", x.Name), secretspec.Check(proto.CloneOf(secret)))
		})
	case x.Kind == record.KindToken:
		x.Value, err = edit(x.Value, func(t *pb.StoredToken) (err error) {
			fits, err = m.confineToken(x.Name, t)
			return err
		})
	}
	return fits, err
}

// sortOf returns what follows the ID of the mount in the name of an engine's record.
func sortOf(name string) string {
	_, rest, _ := strings.Cut(strings.TrimPrefix(name, "mount/"), "/")
	return rest
}

// deleteField deletes a field in each spelling that a decoder accepts.
func deleteField(object map[string]json.RawMessage, name string) {
	for field := range object {
		if strings.EqualFold(field, name) {
			delete(object, field)
		}
	}
}

func (m *merging) confineToken(name string, t *pb.StoredToken) (fits bool, _ error) {
	accessor, ok := strings.CutPrefix(name, "api/")
	g, realm := t.GetGrant(), loginSettings+t.GetGrant().GetApi()+"/"
	if !ok || realm != vaultRealm && realm != consulRealm || g.GetInherits() || g.GetParentRegion() != "" || t.GetName() != "" ||
		len(t.GetRegions()) > 0 || t.GetShared() != nil {
		return false, errUnmergeable
	}
	_, login, _ := strings.Cut(t.GetLogin().GetName(), ":")
	t.Login = &pb.Identity{Name: m.in.Tenant + "/" + g.GetApi() + ":" + login, Tenant: m.in.Tenant}
	same, taken := m.view.Policy().Token(accessor)
	aliased, known := m.view.Policy().GrantedAs(m.prefixOf(realm), g.GetAlias())
	return (!taken || !same.IsRegional()) && (!known || aliased.Accessor == accessor), nil
}

// write stores the planned items. A change of the settings of an API also writes its state, on which caches and concurrent
// changes depend.
func (m *merging) write(ctx context.Context, actor string) error {
	for _, api := range []string{etcdSettings, vaultRealm, consulRealm} {
		if !slices.ContainsFunc(m.Items, func(p Parcel) bool { return p.Kind == record.KindSetting && bytes.HasPrefix(p.Name, []byte(api)) }) {
			continue
		}
		x := &Item{ID: ID{record.KindSetting, api + "state"}}
		if x.ID == etcdStateID {
			x.Value = binary.BigEndian.AppendUint64(nil, max(m.own.EtcdChanges, m.From.EtcdChanges)+1)
			x.Value = binary.BigEndian.AppendUint64(x.Value, cmp.Or(m.own.EtcdEnabledAt, m.From.EtcdEnabledAt))
		}
		old, err := m.get(x.ID)
		if err != nil {
			return err
		}
		m.puts = append(m.puts, put{x, revisionOf(old)})
	}
	w := m.Writer(actor)
	for _, p := range m.puts {
		if err := w.Put(ctx, p.Item); err != nil {
			return err
		}
		w.txn.Compare = append(w.txn.Compare, record.Compare{
			Key: m.keyOf(p.ID), Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: p.revision,
		})
	}
	return w.Flush(ctx)
}
