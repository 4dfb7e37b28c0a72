package group

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// The states of a namespace in the group.
const (
	stateOff       = ""
	stateEnabling  = "enabling"
	stateSurviving = "surviving"
	stateDisabling = "disabling"
)

// The steps in which the data of a namespace moves. The group's leader begins each pass, and the leader of a region makes it.
const (
	// stepCopy is the first pass, during which the former store is still in use.
	stepCopy   = "copy"
	stepCopied = "copied"
	// stepCompare follows stepCopied once for each further region with data, which looks for conflicts with the group's copy.
	stepCompare = "compare"
	// stepFinish is the second pass, during which both stores hold the namespace.
	stepFinish   = "finish"
	stepFinished = "finished"
	// stepMerge follows stepFinished once for each further region with data, which adds that to the group's copy.
	stepMerge  = "merge"
	stepFailed = "failed"
	// stepClear deletes what the group has of a namespace that it does not store.
	stepClear = "clear"
)

const (
	settingPrefix = "survival/"
	preferredName = "survival-leader"
)

// setting is the group's record of a namespace. It changes only by compare-and-swap.
type setting struct {
	State string `json:"state,omitempty"`
	// ID identifies the last change, and is the epoch of its holds. It increases with each change. The two epochs before it
	// belong to the passes of the change.
	ID uint64 `json:"id"`
	// Home is the ID of the preferred region, or of the new home while disabling.
	Home      string `json:"home"`
	Principal string `json:"principal"`
	// Stored is set while the group has the data of the namespace. Otherwise, the region with the ID in Source has it.
	Stored bool   `json:"stored,omitempty"`
	Source string `json:"source,omitempty"`
	// Returned is set once Source has got the data back from the group, until the setting is turned on again.
	Returned bool `json:"returned,omitempty"`
	// Return is the ID of the change that has set Returned. Settling has the IDs of the regions that have held the namespace and that
	// record its return, with spaces between them. One of these without that record has outdated data.
	Return   uint64 `json:"return,omitempty"`
	Settling string `json:"settling,omitempty"`
	// Others has the IDs of further regions whose data moves to the group, with spaces between them. Turn counts those that have
	// taken the current step.
	Others string `json:"others,omitempty"`
	Turn   int    `json:"turn,omitempty"`
	Step   string `json:"step,omitempty"`
	// Proved is set with stepFinished by a region that has read the data back from its destination. Release 0.5.0 does not.
	Proved bool `json:"proved,omitempty"`
	// Copying is the progress of a pass, or its last error.
	Copying string `json:"copying,omitempty"`
	// Waiting is what the change or the holds are waiting for. Failure is why the change was given up.
	Waiting string `json:"waiting,omitempty"`
	Failure string `json:"failure,omitempty"`

	revision uint64
}

// settings has the records of all namespaces at one system revision. It is immutable.
type settings struct {
	revision   uint64
	namespaces map[registry.NamespaceKey]setting
	preferred  string
	// raised is the value of the setting raisedName.
	raised int64
	kept   keptSet
	proof  memberProof
}

// of returns the setting of a namespace. s may be nil.
func (s *settings) of(ns registry.NamespaceKey) setting {
	if s == nil {
		return setting{}
	}
	return s.namespaces[ns]
}

func settingKey(name string) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: name}
}

func namespaceKey(ns registry.NamespaceKey) record.Key {
	return settingKey(settingPrefix + ns.Tenant + "/" + ns.Namespace)
}

// current returns the settings that this replica has applied. They are empty while the store cannot be read.
func (r *replica) current() *settings {
	s, err := r.load()
	if err != nil {
		return &settings{}
	}
	return s
}

// fresh returns the settings with all acknowledged changes.
func (r *replica) fresh(ctx context.Context) (*settings, error) {
	at, err := r.store.Linearize(ctx)
	if err == nil {
		err = r.views.Wait(ctx, at)
	}
	if err != nil {
		return nil, err
	}
	return r.load()
}

func (r *replica) load() (*settings, error) {
	revision := r.store.Freshness().Positions.System
	if s := r.settings.Load(); s != nil && s.revision >= revision {
		return s, nil
	}
	r.loading.Lock()
	defer r.loading.Unlock()
	if s := r.settings.Load(); s != nil && s.revision >= revision {
		return s, nil
	}
	s := &settings{revision: revision, namespaces: map[registry.NamespaceKey]setting{}, kept: keptSet{}}
	if err := state.Read(r.store, s.read); err != nil {
		return nil, err
	}
	r.settings.Store(s)
	return s, nil
}

func (s *settings) read(rows state.Reader) error {
	preferred, _, err := state.Get(rows, settingKey(preferredName), 0)
	if err != nil {
		return err
	}
	raised, _, err := state.Get(rows, settingKey(raisedName), 0)
	if err != nil {
		return err
	}
	s.preferred = string(preferred.Value)
	s.raised, _ = strconv.ParseInt(string(raised.Value), 10, 64) // 0 unless the group has been restored
	err = eachSetting(rows, settingPrefix, func(name string, rec *record.Record) error {
		tenant, namespace, _ := strings.Cut(name, "/")
		one := setting{revision: rec.ModifyRevision}
		err := json.Unmarshal(rec.Value, &one)
		s.namespaces[registry.NamespaceOf(tenant, namespace)] = one
		return err
	})
	if err != nil {
		return err
	}
	err = eachSetting(rows, proofName, func(_ string, rec *record.Record) error { return json.Unmarshal(rec.Value, &s.proof) })
	if err != nil {
		return err
	}
	return eachSetting(rows, keptPrefix, func(name string, rec *record.Record) error {
		var k keptReplica
		id, err := strconv.ParseInt(name, 10, 64)
		err = errors.Join(err, json.Unmarshal(rec.Value, &k))
		s.kept[id] = k
		return err
	})
}

// eachSetting calls decode with each setting whose name has a prefix, and with the rest of that name.
func eachSetting(rows state.Reader, prefix string, decode func(name string, rec *record.Record) error) error {
	all := record.Range{
		Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, From: prefix, To: record.PrefixEnd(prefix),
	}
	var malformed error
	err := state.EachRecord(rows, all, 0, func(rec *record.Record) bool {
		if err := decode(strings.Clone(rec.Key.Name[len(prefix):]), rec); err != nil {
			malformed = fault.Wrap(fault.Internal, err, "the group's record %s is malformed", rec.Key.Name)
		}
		return malformed == nil
	})
	return errors.Join(err, malformed)
}

// serves reports whether the data of a namespace is in the group, and not about to leave it.
func (r *replica) serves(ns registry.NamespaceKey) bool {
	return r.current().namespaces[ns].Stored && r.views.View().Hold(ns) == 0
}

var errChanged = fault.New(fault.Busy, "the setting has just been changed by another command")

// update stores the record of a namespace, unless it has changed since it was read. A surviving namespace with lead set also
// chooses the preferred region.
func (r *replica) update(ctx context.Context, ns registry.NamespaceKey, s setting, lead bool) error {
	value, err := json.Marshal(s)
	if err != nil {
		return err
	}
	key := namespaceKey(ns)
	txn := &record.Txn{
		Shard: key.Shard, Writer: writer(s.Principal), Then: []record.TxnOp{{Type: record.TxnPut, Key: key, Value: value}},
		Compare: []record.Compare{{Key: key, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: s.revision}},
	}
	if lead {
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: settingKey(preferredName), Value: []byte(s.Home)})
	}
	result, err := r.store.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	if err == nil && !result.Txn.Succeeded {
		return errChanged
	}
	return err
}

// next returns the record that begins a change.
func (s setting) next(state, home, principal string) setting {
	id := max(s.ID+3, uint64(time.Now().UnixMicro()))
	return setting{
		State: state, ID: id, Home: home, Principal: principal, Stored: s.Stored, Source: s.Source, Others: s.Others, revision: s.revision,
		Returned: s.Returned && state == stateDisabling, Return: s.Return, Settling: s.Settling,
	}
}

// due returns the ID of the further region whose turn it is, or "" if none is left.
func (s setting) due() string {
	if others := strings.Fields(s.Others); s.Turn < len(others) {
		return others[s.Turn]
	}
	return ""
}

func writer(actor string) record.Writer {
	return record.Writer{Time: time.Now().UnixNano(), Actor: actor, Message: "survival of a namespace"}
}
