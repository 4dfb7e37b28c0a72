package state

import (
	"bytes"

	"supercluster/region/record"
	"supercluster/upgrade/floor"
)

// Restore converts the rows of a backup for a region that starts again with a new Raft log and new replica ids.
type Restore struct {
	// AppliedIndex is the applied index at the beginning of the new log.
	AppliedIndex uint64
	// Reason and At describe the fence of the region to users.
	Reason string
	At     int64
}

// Row returns the value of a row after the restore; false if the row is removed. Other regions may have newer data of
// this region than the backup. So a federated region starts fenced: it heals from its peers, and exports nothing
// before its next incarnation. Alarms belong to replicas that do not exist any more. The clock is released, since the
// terms of the new log are lower. The level is raised to the lowest one that serves.
func (s *Restore) Row(key, value []byte) ([]byte, bool, error) {
	switch {
	case bytes.Equal(key, record.HeadKey()):
		head, err := record.DecodeHead(value)
		head.AppliedIndex, head.Alarms = s.AppliedIndex, 0
		head.Clock = record.Clock{Now: head.Clock.Now}
		head.Positions.System += SystemGap(head.Level)
		head.Level = max(head.Level, floor.Level)
		return record.AppendHead(nil, &head), true, err
	case bytes.Equal(key, record.FederationKey()):
		f, err := record.DecodeFederation(value)
		f.Fence, f.FencedAt, f.Reason = max(f.Fence, record.FenceHealing), s.At, s.Reason
		f.Seen = max(f.Seen, f.Incarnation)
		return record.AppendFederation(nil, &f), true, err
	default:
		return value, len(key) == 0 || key[0] != record.SpaceAlarms, nil
	}
}

// MaxReplica returns the highest replica id in the state, of proposers and of alarms.
func MaxReplica(r Reader) (uint64, error) {
	head, err := readHead(r)
	if err != nil {
		return 0, err
	}
	highest := uint64(0)
	for _, p := range head.Proposers {
		highest = max(highest, p.Replica)
	}
	s := Summary{}
	if err := s.addAlarms(r); err != nil {
		return 0, err
	}
	for _, a := range s.Alarms {
		highest = max(highest, a.Replica)
	}
	return highest, nil
}

// SystemGap returns what a restore adds to the system revision of a backup with a feature level. OpRestored requires a newer level
// than an old backup has, and the region may stay at that level for a long time.
func SystemGap(level uint32) uint64 {
	if !regionRules(level).raisesSystemRevision {
		return record.RestoreGap
	}
	return 0
}

// restored applies OpRestored. Every member proposes it, and only the first has an effect.
func (m *machine) restored(op *record.Op, r *record.Result) error {
	a := op.Advance
	if err := m.advance(op, r); err != nil || r.Status != record.StatusOK || a.Revision <= m.head.Positions.System {
		return err
	}
	m.head.Restored = a.Revision
	m.beginPlan(record.ShardSystem, a.Writer, record.Trace{}, "")
	m.plan.revision = a.Revision
	return m.writePlan()
}

// skipLostVersions raises the version of a record that is written for the first time since a restore, because a transaction can
// compare it with one that the restore has lost. A new key still has version 1, which etcd's API promises.
func (m *machine) skipLostVersions(before version, next *record.Record) {
	if m.head.Restored == 0 {
		return
	}
	older := before.live() && before.revision < m.head.Restored && next.CreateRevision == before.head.CreateRevision
	if kind := next.Key.Kind; kind == record.KindKV && older || kind == record.KindConfig && (older || !before.live()) {
		next.Version = max(next.Version, m.head.Restored)
	}
}
