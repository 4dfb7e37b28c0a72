package state

import (
	"slices"
	"strings"

	"supercluster/region/record"
)

// This file decides which puts pass while the disk alarm is raised. Like all of Apply, the rules of
// a feature level never change.

// stateSlack is how many bytes a record may grow by and still count as a change of state, such as
// a draining mark or another weight.
const stateSlack = 64

var (
	// Records that keep traffic healthy and protected, or the region running, always pass.
	essentialKinds = []record.Kind{
		record.KindCheckStatus, record.KindSummary, record.KindAccess, record.KindWAF, record.KindLimit, record.KindNode, record.KindSetting,
		record.KindRole, record.KindBinding, record.KindAuditHead,
	}
	// Records that expire or move through states may be replaced by a value of any size.
	renewableKinds = []record.Kind{record.KindCertificate, record.KindRegion, record.KindRollout, record.KindSecret}
	// Other regions may add these too: a channel is ordered, so a rejected instance would hold back
	// every change of health after it.
	importedKinds = []record.Kind{record.KindInstance, record.KindCheck, record.KindRegion, record.KindPlacement}
)

// passesAlarm reports whether a record may get a value of size bytes. before is the size of its
// present value, or -1 if there is none.
func passesAlarm(kind record.Kind, name string, before, size int) bool {
	switch {
	case slices.Contains(essentialKinds, kind):
		return true
	case before < 0:
		policy, _, _ := strings.Cut(name, "/")
		return kind == record.KindRollout && slices.Contains(essentialKinds, record.KindNamed(policy))
	case kind == record.KindConfig || kind == record.KindKV:
		return false // applications write it without limit, and each version is kept
	default:
		return slices.Contains(renewableKinds, kind) || size <= before+stateSlack
	}
}

// putGrows reports whether the disk alarm rejects a put.
func (m *machine) putGrows(op *record.TxnOp) (bool, error) {
	if !m.full() || m.rules.changesMembers(op.Key.Kind) {
		return false, nil
	}
	if !m.rules.alarmAdmitsChanges {
		return true, nil
	}
	v, row, err := m.newest(op.Key)
	if err != nil {
		return false, err
	}
	before := -1
	if v.live() {
		var old record.Record
		if _, err := record.DecodeVersion(row, &old); err != nil {
			return false, err
		}
		before = len(old.Value)
	}
	return !passesAlarm(op.Key.Kind, op.Key.Name, before, len(op.Value)), nil
}

// importGrows reports whether the disk alarm rejects feed records of another region.
func (m *machine) importGrows(in *inbound, recs []record.FeedRecord) (bool, error) {
	for i := 0; m.full() && i < len(recs); i++ {
		for _, c := range recs[i].Changes {
			if c.Op != record.FeedPut {
				continue
			}
			if grows, err := m.itemGrows(in, c.Key, c.Entry); grows || err != nil {
				return grows, err
			}
		}
	}
	return false, nil
}

// chunkGrows reports whether the disk alarm rejects a chunk of another region's snapshot.
func (m *machine) chunkGrows(in *inbound, items []record.FeedItem) (bool, error) {
	for i := 0; m.full() && i < len(items); i++ {
		if grows, err := m.itemGrows(in, items[i].Key, items[i].Entry); grows || err != nil {
			return grows, err
		}
	}
	return false, nil
}

func (m *machine) itemGrows(in *inbound, key, entry []byte) (bool, error) {
	k, malformed := record.DecodeFeedKey(key)
	if !m.rules.alarmAdmitsChanges || malformed != nil {
		return true, nil
	}
	if slices.Contains(importedKinds, k.Kind) {
		return false, nil
	}
	old, found, err := m.imported(in, key)
	before := -1
	if found {
		before = len(old.Entry)
	}
	return !passesAlarm(k.Kind, k.Name, before, len(entry)), err
}
