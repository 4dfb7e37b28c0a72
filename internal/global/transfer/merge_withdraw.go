package transfer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/compat/vaultengines"
	"supercluster/region/record"
	"supercluster/region/state"
)

// The receiver lists in settings what each run of a retiring region adds. If the run is abandoned, it deletes those copies, because the
// sender serves the originals again and would not pass on a revocation.

// ArrivalsPrefix starts the names of those settings. The ID of the sender follows in hex, and then a slash.
const ArrivalsPrefix = "retirement-received/"

// maxRank exceeds every result of rankOf.
const maxRank = 99

var errDamagedList = fault.New(fault.Corrupt, "the list of the records that have arrived is damaged")

var (
	etcdRootUser = ID{record.KindSetting, etcdSettings + "user/root"}
	etcdRootRole = ID{record.KindSetting, etcdSettings + "role/root"}
)

// arrival names a record that a merge has added. For the table, it has the IDs of the mounts instead of a lineage.
type arrival struct {
	Kind    record.Kind    `json:"kind"`
	Name    []byte         `json:"name"`
	Lineage record.Lineage `json:"lineage,omitzero"`
	Mounts  []string       `json:"mounts,omitempty"`
}

func (m *merging) arrivalsKey(rest string) record.Key {
	name := fmt.Sprintf("%s%x/%08x/%08x/%x/%s", ArrivalsPrefix, m.sender.ID, m.tenant, m.namespace, m.Run, rest)
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: name}
}

// listKey returns the key of a list of records like one. The lists sort in the reverse order of their ranks, but the table comes
// last, when it is known which mounts are empty.
func (m *merging) listKey(like ID, name string) record.Key {
	position := maxRank - 1 - rankOf(like)
	if like == tableID {
		position = maxRank
	}
	return m.arrivalsKey(fmt.Sprintf("%02d/%s", position, name))
}

// markKey is that of a list with the last token or setting of a rank that the run has stored.
func (m *merging) markKey(like ID) record.Key { return m.listKey(like, "last-"+m.Merged.Joins) }

// hasArrived reports whether the run has stored a token or a setting before. If that is missing now, it has been revoked here, and a
// repeated pass must not bring it back.
func (m *merging) hasArrived(x *Item) (bool, error) {
	if m.sender.Member || m.keyOf(x.ID).Shard != record.ShardSystem {
		return false, nil
	}
	var last [1]arrival
	rec, found, err := state.Get(m.rows, m.markKey(x.ID), 0)
	if !found || err != nil {
		return false, err
	}
	if json.Unmarshal(rec.Value, &last) != nil {
		return false, errDamagedList
	}
	return cmp.Or(cmp.Compare(x.CreateRevision, last[0].Lineage.CreateRevision), cmp.Compare(x.Name, string(last[0].Name))) <= 0, nil
}

// noteArrivals lists the planned changes.
func (m *merging) noteArrivals(ctx context.Context) error {
	all := make([]arrival, len(m.changes))
	for i, c := range m.changes {
		all[i] = arrival{Kind: c.Kind, Name: []byte(c.Name), Lineage: c.Lineage}
		for k := 0; c.ID == tableID && k < len(m.after.Mounts); k++ {
			if id := m.after.Mounts[k].ID; !slices.ContainsFunc(m.before.Mounts, func(old *vaultengines.Mount) bool { return old.ID == id }) {
				all[i].Mounts = append(all[i].Mounts, id)
			}
		}
	}
	first := m.changes[0].ID
	if m.keyOf(first).Shard == record.ShardSystem {
		last, _ := json.Marshal(all[len(all)-1:]) // only strings, numbers and bytes
		m.mark = &record.TxnOp{Type: record.TxnPut, Key: m.markKey(first), Value: last}
	}
	value, _ := json.Marshal(all)
	key := m.listKey(first, fmt.Sprintf("%x", sha256.Sum256(value)))
	return m.changeArrivals(ctx, record.TxnOp{Type: record.TxnPut, Key: key, Value: value})
}

func (m *merging) changeArrivals(ctx context.Context, op record.TxnOp) error {
	w := record.Writer{Time: time.Now().UnixNano(), Actor: m.sender.Actor, Message: "the data of a region that retires"}
	_, err := m.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: op.Key.Shard, Writer: w, Then: []record.TxnOp{op}}})
	return err
}

// Withdraw deletes some of what a run has added. It must be repeated while the answer has More. The view must be current.
//
// Keys, secrets and transit keys that have been written here since stay, and so does what they and this region's leases depend on.
// Tokens, leases and the settings of logins are deleted in any case.
func (s *Space) Withdraw(ctx context.Context, run uint64, from Sender) (_ Merged, err error) {
	m := &merging{Space: s, Merge: Merge{Run: run}, sender: from}
	list, prefix := record.Key{}, m.arrivalsKey("").Name
	lists := record.Range{Kind: record.KindSetting, Scope: record.ScopeRegion, From: prefix, To: record.PrefixEnd(prefix)}
	var all []arrival
	var damaged error
	if err := state.EachRecord(s.rows, lists, 0, func(rec *record.Record) bool {
		list, m.More, damaged = m.arrivalsKey(rec.Key.Name[len(prefix):]), true, json.Unmarshal(rec.Value, &all)
		return false
	}); err != nil || !m.More {
		return m.Merged, err
	}
	if damaged != nil {
		return m.Merged, errDamagedList
	}
	if m.own, err = s.outline(false); err == nil {
		m.before, err = vaultengines.ParseTable(m.own.Mounts)
	}
	m.after.Table = m.before
	if err == nil {
		err = m.planWithdrawal(all)
	}
	if slices.ContainsFunc(m.changes, func(c edited) bool { return c.ID == etcdRootUser }) { // the merge has enabled it, if anything
		m.own.EtcdEnabledAt = 0
	}
	if err == nil {
		err = m.write(ctx, m.own.EtcdEnabledAt)
	}
	if err == nil {
		err = m.changeArrivals(ctx, record.TxnOp{Type: record.TxnDelete, Key: list})
	}
	return m.Merged, err
}

func (m *merging) planWithdrawal(all []arrival) error {
	needs := vaultengines.Needs{Mounts: map[string]bool{}, Records: map[string]bool{}, Secrets: map[string]bool{}}
	needed := slices.ContainsFunc(all, func(a arrival) bool {
		return a.Kind == record.KindVaultEngine || a.Kind == record.KindSecret || a.Kind == record.KindSecretValue
	})
	for rec, err := range m.records(func(kind record.Kind) bool { return needed && kind == record.KindVaultEngine }) {
		if err != nil {
			return err
		}
		m.before.AddNeeds(needs, rec.Key.Name, rec.Value)
	}
	for _, a := range all {
		id := ID{a.Kind, string(a.Name)}
		old, err := m.get(id)
		switch {
		case err != nil:
			return err
		case old == nil:
		case id == tableID:
			m.withdrawMounts(old, a.Mounts, needs)
		case old.CreateRevision == a.Lineage.CreateRevision && m.owns(old) && !m.keeps(id, old, a.Lineage, needs):
			m.changes = append(m.changes, edited{&Item{ID: id}, old.ModifyRevision, true})
		}
	}
	return nil
}

// keeps reports whether a copy has become data of this region.
func (m *merging) keeps(id ID, rec *record.Record, arrived record.Lineage, needs vaultengines.Needs) bool {
	switch {
	case id == etcdRootUser, id == etcdRootRole: // the keys that stay must neither lose their protection nor their administrator
		return m.own.Keys && m.own.EtcdEnabledAt != 0
	case id.Kind == record.KindToken, id.Kind == record.KindSetting, vaultengines.IsLease(rec.Key):
		return false
	case id.Kind == record.KindSecretValue:
		_, exists := m.view.Secret(m.in, secretOf(id.Name).Name)
		return exists || needs.Secrets[secretOf(id.Name).Name]
	}
	return rec.Version != arrived.Version ||
		id.Kind == record.KindSecret && needs.Secrets[id.Name] || id.Kind == record.KindVaultEngine && needs.Records[id.Name]
}

// withdrawMounts removes those of some mounts that are empty.
func (m *merging) withdrawMounts(table *record.Record, ids []string, needs vaultengines.Needs) {
	serving := map[string]bool{}
	for secret := range m.view.SecretsUnder(m.in, "") {
		serving[m.before.PathOf(secret.Message)] = true
	}
	m.after.Mounts = slices.DeleteFunc(slices.Clone(m.before.Mounts), func(mount *vaultengines.Mount) bool {
		return slices.Contains(ids, mount.ID) && !needs.Mounts[mount.ID] && !serving[mount.Path]
	})
	m.planTable(table)
}
