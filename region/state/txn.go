package state

import "supercluster/region/record"

// plan is the changes of a transaction. Rows are written only when the whole transaction is known to succeed, since a
// KV has no rollback.
type plan struct {
	shard    uint32
	revision uint64 // revision of the changes
	writer   record.Writer
	trace    record.Trace
	request  string
	holds    bool // the comparisons of the request held
	changes  []change
	index    map[record.Key]int // index in changes; only used for many changes
	removed  int                // records removed by ranges
	bytes    int                // names and values of the changes
	extended bool               // the transaction is extended, so endStep limits it
	answered int                // bytes of records returned
	home     [16]byte           // home region of imported changes; zero for local ones
	homeAt   record.Position
	measured bool // the growth in the tallies is that of these changes
}

// change is the new state of one record.
type change struct {
	record        record.Record
	before        version
	ordinal       uint64
	deletedOrigin *record.Origin // origin in the event that deletes a record of another region; it is not stored
}

// version describes the newest row of a record.
type version struct {
	found    bool
	revision uint64
	size     int // of key and value
	head     record.VersionHead
}

func (v *version) live() bool { return v.found && !v.head.Deleted }

// current returns the revision of the record; 0 if it does not exist.
func (v *version) current() uint64 {
	if !v.live() {
		return 0
	}
	return v.revision
}

// newest returns the newest row of a record. The row is valid until the next read.
func (m *machine) newest(k record.Key) (v version, row []byte, err error) {
	m.from = record.AppendVersionPrefix(m.from[:0], k)
	m.to = append(m.to[:0], m.from...)
	m.to[len(m.to)-1]++ // the last byte ends the name, so this is the first possible key of the next record
	key, row, found, err := m.meter.First(m.from, m.to)
	if err != nil || !found {
		return version{}, nil, err
	}
	v = version{found: true, revision: revisionOf(key), size: len(key) + len(row)}
	v.head, err = record.DecodeVersionHead(row)
	return v, row, err
}

// runTxn checks, plans and commits a transaction.
func (m *machine) runTxn(op *record.Op, r *record.Result) error {
	t := op.Txn
	if !validTxn(t, r) {
		return nil
	}
	m.beginPlan(t.Shard, t.Writer, t.Trace, op.RequestID)
	m.cleared = m.cleared[:0]
	m.plan.extended, m.meter = t.Extended(), Meter{Reader: m.kv}
	if ok, err := (moves{m}).admit(op, r); err != nil || !ok {
		return err
	}
	if ok, err := m.admitRouted(t, r); !ok {
		return err
	}
	if err := m.prefetchTxn(t); err != nil {
		return err
	}
	holds, list, err := m.branch(t, r)
	if err != nil || r.Status != record.StatusOK || (nests(t.Then) || nests(t.Else)) && !validSelection(list, r) {
		return err
	}
	if ok, err := m.writable(list, r); err != nil || !ok {
		return err
	}
	if ok, err := m.admitSystem(t.Shard, list, r); !ok {
		return err
	}
	if m.plan.extended {
		if !validSteps(list, r) {
			return nil
		}
		ok, err := m.planSteps(list, r)
		if err != nil || r.Status != record.StatusOK {
			return err
		}
		if !ok {
			holds, list = false, nil
		}
	}
	answers := m.answers(len(list))
	for i := range list {
		if err := m.planOp(&list[i], &answers[i], r); err != nil || !m.endStep(r) {
			return err
		}
	}
	if ok, err := m.leasesFit(r); err != nil || !ok {
		return err
	}
	if ok, err := m.withinQuota(op, r); err != nil || !ok {
		return err
	}
	if off, err := m.fencedOff(op, r); err != nil || off {
		return err
	}
	if cap(m.txnResults) == len(m.txnResults) {
		m.txnResults = make([]record.TxnResult, 0, len(m.entry.Ops))
	}
	m.txnResults = append(m.txnResults, record.TxnResult{Succeeded: holds, Changed: len(m.plan.changes) > 0 && m.plan.extended, Ops: answers})
	r.Txn = &m.txnResults[len(m.txnResults)-1]
	m.answered, m.plan.holds = m.answered+m.plan.answered, holds
	if err := (retention{m}).uncover(); err != nil {
		return err
	}
	if err := m.commit(); err != nil {
		return err
	}
	return m.showCleared()
}

func (m *machine) beginPlan(shard uint32, w record.Writer, t record.Trace, request string) {
	if w.Time == 0 {
		w.Time = m.entry.Time
	}
	m.plan.clear()
	m.plan = plan{
		shard: shard, revision: m.head.Positions.Of(shard) + 1, writer: w, trace: t, request: request,
		changes: m.plan.changes,
	}
}

// answers allocates n results from the slab.
func (m *machine) answers(n int) []record.TxnOpResult {
	if n == 0 {
		return nil
	}
	if cap(m.opResults)-len(m.opResults) < n {
		m.opResults = make([]record.TxnOpResult, 0, max(n, len(m.entry.Ops)))
	}
	at := len(m.opResults)
	m.opResults = m.opResults[:at+n]
	return m.opResults[at : at+n : at+n]
}

func (m *machine) planOp(op *record.TxnOp, a *record.TxnOpResult, r *record.Result) error {
	switch op.Type {
	case record.TxnPut:
		return m.planPut(op, a, r)
	case record.TxnDelete:
		return m.planDelete(op, a, r)
	case record.TxnDeleteRange:
		return m.planDeleteRange(op, a, r)
	case record.TxnStep:
		return nil // see planSteps
	case record.TxnGet:
		return m.planGet(op, a, r)
	default:
		return m.planRange(op, a, r)
	}
}

func (m *machine) planPut(op *record.TxnOp, a *record.TxnOpResult, r *record.Result) error {
	if op.Lease != 0 && !op.IgnoreLease {
		if ok, err := m.mayAttach(op, r); err != nil || !ok {
			return err
		}
	}
	before, row, err := m.newest(op.Key)
	if err != nil {
		return err
	}
	if (op.IgnoreValue || op.IgnoreLease) && !before.live() {
		refuse(r, record.StatusNotFound, "there is no record %q whose value or lease could stay", op.Key.Name)
		return nil
	}
	c := change{before: before, record: record.Record{
		Key: op.Key, CreateRevision: m.plan.revision, ModifyRevision: m.plan.revision, Version: 1, Lease: op.Lease,
		Attributes: op.Attributes,
	}}
	if len(op.Value) > 0 {
		c.record.Value = op.Value
	}
	c.record.Attributes.Writer = record.Writer{}
	if op.Key.Kind.Numbered() { // its id stays
		if !before.live() {
			refuse(r, record.StatusNotFound, "there is no %s %q", op.Key.Kind.Name(), op.Key.Name)
			return nil
		}
		old, err := ownedRecord(op.Key, before.revision, row)
		if err != nil {
			return err
		}
		c.record.Attributes.Flags = old.Attributes.Flags
	}
	if before.live() && !joinsQueue(op, &before) {
		c.record.CreateRevision, c.record.Version = before.head.CreateRevision, before.head.Version+1
	}
	m.skipLostVersions(before, &c.record)
	if m.history(op.Key.Kind) {
		c.record.Attributes.Writer, c.ordinal = m.plan.writer, before.head.Ordinal+1
	}
	if op.IgnoreLease {
		c.record.Lease = before.head.Lease
	}
	if op.Key.Kind == record.KindKV {
		if ok, err := keepSession(&c, row, r); err != nil || !ok {
			return err
		}
	}
	if before.live() && (op.Previous || op.IgnoreValue) {
		old, err := ownedRecord(op.Key, before.revision, row)
		if err != nil {
			return err
		}
		if op.IgnoreValue {
			c.record.Value = old.Value
		}
		if op.Previous && m.answer(a, r, old) {
			return nil
		}
	}
	m.addChange(c)
	return nil
}

func (m *machine) planDelete(op *record.TxnOp, a *record.TxnOpResult, r *record.Result) error {
	if _, planned := m.planned(op.Key); planned {
		return nil // already deleted; validTxn refuses a put and a delete of the same key
	}
	before, row, err := m.newest(op.Key)
	if err != nil || !before.live() {
		return err
	}
	a.Count = 1
	if op.Previous {
		old, err := ownedRecord(op.Key, before.revision, row)
		if err != nil || m.answer(a, r, old) {
			return err
		}
	}
	m.addDelete(op.Key, before)
	return nil
}

func (m *machine) addDelete(k record.Key, before version) {
	c := change{before: before, record: record.Record{Key: k, ModifyRevision: m.plan.revision, Deleted: true}}
	if m.history(k.Kind) {
		c.record.Attributes.Writer, c.ordinal = m.plan.writer, before.head.Ordinal+1
	}
	m.addChange(c)
}

// manyChanges is the number of changes from which an index is faster than a linear search.
const manyChanges = 16

func (m *machine) addChange(c change) {
	p := &m.plan
	p.changes = append(p.changes, c)
	p.bytes += len(c.record.Key.Name) + len(c.record.Value)
	switch {
	case p.index != nil:
		p.index[c.record.Key] = len(p.changes) - 1
	case len(p.changes) > manyChanges:
		p.index = m.scratch.index
		for i := range p.changes {
			p.index[p.changes[i].record.Key] = i
		}
	}
}

// planned returns the transaction's change of a record, if any.
func (m *machine) planned(k record.Key) (*change, bool) {
	p := &m.plan
	if p.index != nil {
		i, ok := p.index[k]
		if !ok {
			return nil, false
		}
		return &p.changes[i], true
	}
	for i := range p.changes {
		if p.changes[i].record.Key == k {
			return &p.changes[i], true
		}
	}
	return nil, false
}

// answer adds a record to a result. It refuses the transaction, and returns true, if its results or those of the
// entry become too large.
func (m *machine) answer(a *record.TxnOpResult, r *record.Result, rec record.Record) bool {
	m.plan.answered += answerSize(&rec)
	switch {
	case m.plan.answered > m.limits.readBytes:
		refuse(r, record.StatusTooLarge, "the transaction answers more than %d bytes", m.limits.readBytes)
		return true
	case m.answered+m.plan.answered > m.limits.entryReadBytes:
		refuse(r, record.StatusTooLarge, "the transactions that were applied together answer more than %d bytes; send it again",
			m.limits.entryReadBytes)
		return true
	}
	a.Records = append(a.Records, rec)
	return false
}

// answerSize returns the size of a record in a result.
func answerSize(r *record.Record) int {
	a := &r.Attributes
	return record.ReadOverhead + len(r.Key.Name) + len(r.Value) + len(a.Session) + len(a.Writer.Actor) + len(a.Writer.Message)
}
