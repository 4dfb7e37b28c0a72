package state

import (
	"fmt"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// Outcome is the result of applying an entry.
type Outcome struct {
	// Results has one result for each operation.
	Results []record.Result
	// Commits has one commit for each revision, in the order in which they were made.
	Commits []record.Commit
	// Leases has the grants, renewals and ends of leases, in order.
	Leases []record.LeaseChange
	// Erased is the newest data revision whose secret version the entry has removed from the history, or 0.
	Erased uint64
}

// limits are limits that tests reduce. All replicas must use the same, so they are part of the format.
type limits struct {
	rangeKeys      int
	readBytes      int
	entryReadBytes int
	requests       uint64
	requestNanos   int64
	history        uint64
	without        Without
}

// Without disables rules of federation, so that the property test of package feed can show that each is necessary.
// Only that test uses it.
type Without struct {
	Cursor bool // an import must continue the channel's position: incarnation, sequence, chain and digest
	Order  bool // a snapshot must be newer than what it replaces
}

// Apply applies one entry. An error means that the entry or a row cannot be read, or that the KV failed. The replica
// must then stop, since it cannot know what the others did. The commits keep the entry's values. To apply many
// entries, use Scratch.Apply.
func Apply(kv KV, index uint64, e *record.Entry) (Outcome, error) {
	return ApplyWithout(kv, index, e, Without{})
}

// ApplyWithout is Apply with some rules disabled.
func ApplyWithout(kv KV, index uint64, e *record.Entry, w Without) (Outcome, error) {
	return apply(&Scratch{}, kv, index, e, usualLimits(w))
}

func usualLimits(w Without) limits {
	return limits{
		rangeKeys:      record.MaxRangeKeys,
		readBytes:      record.MaxReadBytes,
		entryReadBytes: record.MaxEntryReadBytes,
		requests:       record.MaxRequests,
		requestNanos:   record.RequestNanos,
		history:        record.MaxHistoryBytes,
		without:        w,
	}
}

func apply(s *Scratch, kv KV, index uint64, e *record.Entry, l limits) (Outcome, error) {
	m := &machine{kv: kv, meter: Meter{Reader: kv}, entry: e, limits: l}
	m.borrow(s)
	defer m.giveBack()
	if err := m.begin(index); err != nil {
		return Outcome{}, err
	}
	known, err := m.recallGroup()
	if err != nil {
		return Outcome{}, err
	}
	if !known {
		if err := m.run(); err != nil {
			return Outcome{}, err
		}
	}
	if err := m.finish(); err != nil {
		return Outcome{}, err
	}
	return m.out, nil
}

// machine applies one entry. It lives for one call of Apply.
type machine struct {
	kv     KV
	entry  *record.Entry
	limits limits
	head   record.Head
	rules  rules
	out    Outcome

	fed     *federation
	fedRead bool
	cleared []uint32 // aliases of homes whose records may be shown now, since a record of this region with the same name was deleted

	tallies  []tally
	requests []requestTable
	plan     plan
	hash     record.RequestHash // of the current operation
	meter    Meter              // reads kv on behalf of the current transaction
	answered int                // bytes of records returned by the operations so far

	// Buffers that each operation reuses. Those in scratch are reused by later entries too.
	scratch            *Scratch
	from, to, key, row []byte
	outcomes           []byte
	changes            []record.Change

	// Slabs with the parts of the outcome.
	events     []record.Event
	txnResults []record.TxnResult
	opResults  []record.TxnOpResult
}

func (m *machine) begin(index uint64) error {
	var err error
	if m.head, err = readHead(m.kv); err != nil {
		return err
	}
	if index <= m.head.AppliedIndex {
		return fault.New(fault.Internal, "received log entry %d after entry %d was applied", index, m.head.AppliedIndex)
	}
	m.head.AppliedIndex = index
	if need := max(m.entry.Level, m.head.Level); need > record.FeatureLevel {
		return fault.New(fault.Unsupported, "log entry %d requires feature level %d; this version supports %d", index, need,
			record.FeatureLevel).WithHint("upgrade this node to the version that the other nodes run, then restart it")
	}
	m.raiseLevel(m.entry.Level)
	n := len(m.entry.Ops)
	m.out.Results = make([]record.Result, n)
	m.outcomes = make([]byte, n)
	buffer := make([]byte, 384)
	m.from, m.to, m.key = buffer[:0:128], buffer[128:128:256], buffer[256:256:384]
	return nil
}

// readHead reads the head row. A new store is at revision 1 in every shard.
func readHead(r Reader) (record.Head, error) {
	b, found, err := r.Get(record.HeadKey())
	if err != nil {
		return record.Head{}, err
	}
	if !found {
		return record.Head{
			Level: 1, Positions: record.Positions{System: 1, Data: 1}, NextTenant: 1, NextNamespace: 1,
		}, nil
	}
	return record.DecodeHead(b)
}

// run applies the operations and records the group for dedupe.
func (m *machine) run() error {
	before := m.head.Positions
	limit := record.MaxBytes(m.entry.Ops)
	oversized := len(m.entry.Ops) > record.MaxOps || m.entry.Size() > limit
	for i := range m.entry.Ops {
		op, r := &m.entry.Ops[i], &m.out.Results[i]
		if oversized {
			refuse(r, record.StatusTooLarge, "a log entry has %d operations in %d bytes; the limits are %d and %d",
				len(m.entry.Ops), m.entry.Size(), record.MaxOps, limit)
			m.outcomes[i] = record.Outcome(r.Status, false, false)
			continue
		}
		shard := shardOf(op)
		at, unseen := m.head.Positions.Of(shard), m.head.Positions.Data+1
		if err := m.runOp(op, r); err != nil {
			return err
		}
		now := m.head.Positions.Of(shard)
		if !r.Duplicate {
			r.Revision = now
		}
		m.outcomes[i] = record.Outcome(r.Status, now != at, r.Txn != nil && r.Txn.Succeeded)
		if err := m.rememberRequest(op, r, m.outcomes[i], unseen); err != nil {
			return err
		}
	}
	return m.rememberGroup(before)
}

// runOp runs an operation, or returns the earlier result if its request id is known.
func (m *machine) runOp(op *record.Op, r *record.Result) error {
	if op.Alone() && len(m.entry.Ops) > 1 {
		refuse(r, record.StatusInvalid, "an operation of type %d goes alone into a log entry", op.Type)
		return nil
	}
	m.hash = op.RequestHash
	if op.RequestID != "" {
		if settled, err := m.recallRequest(op, r); err != nil || settled {
			return err
		}
	}
	if op.Tenant != 0 {
		if t, err := m.tally(op.Tenant, 0); err != nil {
			return err
		} else if !t.exists {
			refuse(r, record.StatusNotFound, "there is no tenant with id %d", op.Tenant)
			return nil
		}
	}
	return m.dispatch(op, r)
}

func (m *machine) dispatch(op *record.Op, r *record.Result) error {
	switch {
	case (op.Type == record.OpTxn || op.Type == record.OpHeal) && op.Txn != nil:
		return m.runTxn(op, r)
	case op.Type == record.OpCompact && op.Compact != nil:
		m.compact(op.Compact, r)
		return nil
	case op.Type == record.OpPurge && op.Purge != nil:
		return m.purge(op.Purge, r)
	case op.Type == record.OpClaim && op.Claim != nil:
		m.claim(op.Claim, r)
		return nil
	case op.Type == record.OpTick && op.Tick != nil:
		m.tick(op.Tick, r)
		return nil
	case op.Type >= record.OpCreateTenant && op.Type <= record.OpDeleteNamespace && op.Tenancy != nil:
		return m.tenancy(op, r)
	case op.Type == record.OpAlarm && op.Alarm != nil:
		return m.alarm(op.Alarm, r)
	case op.Type == record.OpIdentity && op.Identity != nil:
		return m.identity(op, r)
	case op.Type == record.OpRaise && op.Raise != nil:
		return m.raise(op.Raise)
	case op.Type == record.OpTransfer && op.Txn != nil && op.Transfer != nil:
		return m.transfer(op, r)
	case op.Type == record.OpSetQuota && op.SetQuota != nil:
		return m.setQuota(op, r)
	case op.Type == record.OpHold && op.Hold != nil:
		return m.hold(op, r)
	default:
		if known, err := m.dispatchKeyspace(op, r); known {
			return err
		}
		if known, err := m.dispatchFeed(op, r); known {
			return err
		}
		return fault.New(fault.Unsupported, "a log entry has an operation of type %d that cannot be applied", op.Type).
			WithHint("upgrade this node to the version that the other nodes run, then restart it")
	}
}

// finish writes the rows that operations share.
func (m *machine) finish() error {
	if err := m.flushFederation(); err != nil {
		return err
	}
	if err := m.flushTallies(); err != nil {
		return err
	}
	if err := m.flushRequests(); err != nil {
		return err
	}
	m.row = record.AppendHead(m.row[:0], &m.head)
	return m.kv.Set(record.HeadKey(), m.row)
}

// shardOf returns the shard whose revision is in the result of an operation.
func shardOf(op *record.Op) uint32 {
	switch {
	case op.Txn != nil:
		return op.Txn.Shard
	case op.Compact != nil:
		return op.Compact.Shard
	case op.Purge != nil:
		return op.Purge.Shard
	case op.Import != nil || op.Replace != nil || op.Backfill != nil || op.Keyspace():
		return record.ShardData
	default:
		return record.ShardSystem
	}
}

// refuse sets the result of an operation that changes nothing.
func refuse(r *record.Result, s record.Status, format string, args ...any) {
	r.Status, r.Detail, r.Txn = s, fmt.Sprintf(format, args...), nil
}

func (m *machine) full() bool { return m.head.Alarms&(1<<record.AlarmNoSpace) != 0 }

func refuseGrowth(r *record.Result) {
	refuse(r, record.StatusNoSpace, "the region is short of disk space: only deletes and compaction are taken")
}
