package transfer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"supercluster/api/vault/vaultengines"
	"supercluster/federation/adoption"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/rbac"
)

// The receiver lists in settings what each run of a retiring region adds. If the run is abandoned, it deletes those copies, because the
// sender serves the originals again and would not pass on a revocation.

// ArrivalsPrefix starts the names of those settings. The ID of the sender follows in hex, and then a slash.
const ArrivalsPrefix = "retirement-received/"

// RunsPrefix starts the names of the settings in which the sender stores its runs. The IDs of the receiver, the tenant and the namespace
// follow in hex, each with a slash.
const RunsPrefix = "retirement-sent/"

var errDamagedList = fault.New(fault.Corrupt, "the list of the records that have arrived is damaged")

var (
	etcdRootUser = ID{record.KindSetting, etcdSettings + "user/root"}
	etcdRootRole = ID{record.KindSetting, etcdSettings + "role/root"}
)

// arrival names a record that a merge has added. For the table, it has the mounts instead of a lineage.
type arrival struct {
	Kind record.Kind `json:"kind"`
	Name []byte      `json:"name"`
	// Original is the name in the sender, if that differs.
	Original []byte               `json:"original,omitempty"`
	Lineage  record.Lineage       `json:"lineage,omitzero"`
	Mounts   []vaultengines.Mount `json:"mounts,omitempty"`
	// EtcdEnabledAt is that of the sender. It is only set for the user root.
	EtcdEnabledAt uint64 `json:"etcd_enabled_at,omitempty"`
}

func (a arrival) id() ID { return ID{a.Kind, string(a.Name)} }

func (m *merging) arrivalsKey(rest string) record.Key {
	name := fmt.Sprintf("%s%x/%08x/%08x/%x/%s", ArrivalsPrefix, m.sender.ID, m.tenant, m.namespace, m.Run, rest)
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: name}
}

// markPrefix sorts after the stages of the lists.
const markPrefix = "last/"

// markKey is that of a list with the last token or setting of a rank that the run has stored.
func (m *merging) markKey(like ID) record.Key {
	return m.arrivalsKey(fmt.Sprintf("%s%d-%s", markPrefix, rankOf(like), m.Joins))
}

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

// noteArrivals lists the planned changes. The lists sort by their stages.
func (m *merging) noteArrivals(ctx context.Context) error {
	var stages [lastStage + 1][]arrival
	var a arrival
	for _, c := range m.changes {
		a = arrival{Kind: c.Kind, Name: []byte(c.Name), Lineage: c.Lineage}
		if c.Name != string(c.original) {
			a.Original = c.original
		}
		if c.ID == etcdRootUser {
			a.EtcdEnabledAt = m.From.EtcdEnabledAt
		}
		for k := 0; c.ID == tableID && k < len(m.after.Mounts); k++ {
			if mount := m.after.Mounts[k]; !slices.ContainsFunc(m.before.Mounts, func(old *vaultengines.Mount) bool { return old.ID == mount.ID }) {
				a.Mounts = append(a.Mounts, *mount)
			}
		}
		stage := m.stageOf(c.ID)
		stages[stage] = append(stages[stage], a)
	}
	if m.keyOf(a.id()).Shard == record.ShardSystem {
		last, _ := json.Marshal([]arrival{a}) // only strings, numbers and bytes
		m.mark = &record.TxnOp{Type: record.TxnPut, Key: m.markKey(a.id()), Value: last}
	}
	var lists []record.TxnOp
	for stage, all := range stages {
		if len(all) > 0 {
			value, _ := json.Marshal(all)
			key := m.arrivalsKey(fmt.Sprintf("%d/%x", stage, sha256.Sum256(value)))
			lists = append(lists, record.TxnOp{Type: record.TxnPut, Key: key, Value: value})
		}
	}
	return m.changeArrivals(ctx, lists...)
}

func (m *merging) changeArrivals(ctx context.Context, ops ...record.TxnOp) error {
	w := record.Writer{Time: time.Now().UnixNano(), Actor: m.sender.Actor, Message: "the data of a region that retires"}
	_, err := m.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardSystem, Writer: w, Then: ops}})
	return err
}

func settingsUnder(prefix string) record.Range {
	return record.Range{Kind: record.KindSetting, Scope: record.ScopeRegion, From: prefix, To: record.PrefixEnd(prefix)}
}

// CheckRuns fails while another region has copies of the namespace that this one may still withdraw.
func (s *Space) CheckRuns() error {
	own := fmt.Sprintf("%08x/%08x/", s.tenant, s.namespace)
	return state.EachHead(s.rows, settingsUnder(RunsPrefix), func(rec *record.Record) error {
		if _, rest, _ := strings.Cut(rec.Key.Name[len(RunsPrefix):], "/"); !strings.HasPrefix(rest, own) {
			return nil
		}
		return fault.New(fault.Conflict, "an unfinished `region retire --move-data` has copied data of the namespace to another region; "+
			"finish it, or wait a minute until the copies are withdrawn")
	})
}

// Confirm returns the call of a withdrawal that follows an answer.
func Confirm(asked Merged) Merge {
	return Merge{Withdraw: true, Answers: asked.List, Has: slices.Repeat([]bool{true}, len(asked.Copies))}
}

// Withdraw takes a step in deleting what a run has added. While the answer has More, it must be repeated with the result of Confirm.
// The view must be current. See keeps for the copies that stay.
func (s *Space) Withdraw(ctx context.Context, call Merge, from Sender) (_ Merged, err error) {
	m := &merging{Space: s, Merge: call, sender: from}
	list, prefix := "", m.arrivalsKey("").Name
	var all []arrival
	var damaged error
	if err := state.EachRecord(s.rows, settingsUnder(prefix), 0, func(rec *record.Record) bool {
		if list, m.More = strings.Clone(rec.Key.Name[len(prefix):]), true; !strings.HasPrefix(list, markPrefix) {
			damaged = json.Unmarshal(rec.Value, &all)
		}
		return false
	}); err != nil || !m.More {
		return m.Merged, err
	}
	if damaged != nil {
		return m.Merged, errDamagedList
	}
	if len(all) > 0 && (call.Answers != list || len(call.Has) != len(all)) {
		for _, a := range all {
			if a.Original == nil {
				a.Original = a.Name
			}
			m.List, m.Copies = list, append(m.Copies, Parcel{Kind: a.Kind, Name: a.Original, Lineage: a.Lineage})
		}
		return m.Merged, nil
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
		err = m.listCopies(ctx)
	}
	if err == nil {
		err = m.write(ctx, m.own.EtcdEnabledAt)
	}
	if err == nil {
		err = m.changeArrivals(ctx, record.TxnOp{Type: record.TxnDelete, Key: m.arrivalsKey(list)})
	}
	return m.Merged, err
}

func (m *merging) planWithdrawal(all []arrival) error {
	needs, err := m.needs(all)
	if err != nil {
		return err
	}
	for _, a := range all {
		old, err := m.get(a.id())
		switch {
		case err != nil:
			return err
		case old == nil:
		case a.id() == tableID:
			m.withdrawMounts(old, a.Mounts, needs.Needs)
		case old.CreateRevision != a.Lineage.CreateRevision || !m.owns(old):
		case !m.keeps(a, old, needs):
			m.changes = append(m.changes, edited{Item: &Item{ID: a.id()}, revision: old.ModifyRevision, deletes: true})
		case m.stageOf(a.id()) != stageParts:
			m.Stay, m.staying = append(m.Stay, m.show(a.id())), append(m.staying, a.id())
		}
	}
	return nil
}

// withdrawMounts removes those of some mounts that are empty and unchanged.
func (m *merging) withdrawMounts(table *record.Record, arrived []vaultengines.Mount, needs vaultengines.Needs) {
	serving := map[string]bool{}
	for secret := range m.view.SecretsUnder(m.in, "") {
		serving[m.before.PathOf(secret.Message)] = true
	}
	m.after.Mounts = slices.DeleteFunc(slices.Clone(m.before.Mounts), func(mount *vaultengines.Mount) bool {
		return slices.Contains(arrived, *mount) && !needs.Mounts[mount.ID] && !serving[mount.Path]
	})
	m.planTable(table)
}

// ArrivedCredentials returns the accessors of the tokens and secret IDs in a setting under ArrivalsPrefix, and the names of the settings
// of its etcd users.
func ArrivedCredentials(list *record.Record) (names []string, _ error) {
	var all []arrival
	ids, err := spaceOfList(list.Key.Name)
	if err != nil || json.Unmarshal(list.Value, &all) != nil {
		return nil, errDamagedList
	}
	in := Space{tenant: ids.Tenant, namespace: ids.Namespace}
	for _, a := range all {
		if accessor, ok := rbac.AccessorOf(string(a.Name)); ok && a.Kind == record.KindToken {
			names = append(names, accessor)
		} else if isUser(a.id()) {
			names = append(names, in.keyOf(a.id()).Name)
		}
	}
	return names, nil
}

// spaceOfList parses the name of a setting under ArrivalsPrefix.
func spaceOfList(name string) (in adoption.Space, err error) {
	var sender string
	_, err = fmt.Sscanf(name, ArrivalsPrefix+"%x/%x/%x/", &sender, &in.Tenant, &in.Namespace)
	return in, err
}
