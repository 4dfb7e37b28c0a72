package state

import (
	"cmp"

	"supercluster/region/record"
)

// KeyFloor reads the oldest revision at which the keys of a namespace can be read.
func KeyFloor(r Reader, tenant, namespace uint32) (uint64, error) {
	head, err := readHead(r)
	if err != nil {
		return 0, err
	}
	own, err := ownKeyFloor(r, tenant, namespace)
	return max(own, head.Compacted.Data), err
}

func ownKeyFloor(r Reader, tenant, namespace uint32) (uint64, error) {
	b, found, err := r.Get(record.AppendKeyFloorKey(nil, tenant, namespace))
	if err != nil || !found {
		return 0, err
	}
	return record.DecodeKeyFloor(b)
}

func (m *machine) compactKeys(op *record.Op, r *record.Result) error {
	c := op.CompactKeys
	if ok, err := m.hasNamespace(c.Tenant, c.Namespace, r); err != nil || !ok {
		return err
	}
	if op.Tenant != 0 { // the system compacts a namespace that changes its store
		if ok, err := m.routedHere(c.Tenant, c.Namespace, r); !ok {
			return err
		}
	}
	floor, err := ownKeyFloor(m.kv, c.Tenant, c.Namespace)
	if err != nil {
		return err
	}
	switch floor = max(floor, m.head.Compacted.Data); {
	case c.Revision <= floor && floor > 0:
		refuse(r, record.StatusCompacted, "the keys are already compacted at revision %d", floor)
	case c.Revision > m.head.Positions.Data:
		refuse(r, record.StatusFuture, "revision %d does not exist yet; the latest is %d", c.Revision, m.head.Positions.Data)
	default:
		m.key, m.row = record.AppendKeyFloorKey(m.key[:0], c.Tenant, c.Namespace), record.AppendKeyFloor(m.row[:0], c.Revision)
		return m.kv.Set(m.key, m.row)
	}
	return nil
}

func (m *machine) advance(op *record.Op, r *record.Result) error {
	a := op.Advance
	if a.Revision > record.MaxRevision {
		refuse(r, record.StatusInvalid, "the revision can be raised to at most %d", uint64(record.MaxRevision))
		return nil
	}
	if a.Revision <= m.head.Positions.Data {
		return nil
	}
	m.beginPlan(record.ShardData, a.Writer, record.Trace{}, op.RequestID)
	m.plan.revision = a.Revision
	return m.writePlan()
}

// KeyChanges reads the events of the selected records from the data revisions after from. It examines
// at most limit revisions and stops once the values exceed maxBytes. It returns the last revision that
// it has covered. It fails with Compacted if the next revision may be missing.
func KeyChanges(r Reader, from uint64, limit, maxBytes int, selected func(*record.Key) bool) (events []record.Event, covered uint64, err error) {
	head, err := readHead(r)
	if err != nil {
		return nil, 0, err
	}
	if err := checkCompacted(&head, record.ShardData, from+1); err != nil {
		return nil, 0, err
	}
	commits, err := readTransactions(r, record.ShardData, from+1, limit)
	if err != nil {
		return nil, 0, err
	}
	g := deletions{r: r}
	for i := range commits {
		c := record.Commit{Position: commits[i].Position}
		for j := range commits[i].Events {
			if e := &commits[i].Events[j]; selected(&e.Record.Key) {
				c.Events = append(c.Events, *e)
			}
		}
		if err := addValues(r, &c, &g); err != nil {
			return nil, 0, err
		}
		for j := range c.Events {
			maxBytes -= answerSize(&c.Events[j].Record)
		}
		if events = append(events, c.Events...); maxBytes < 0 || i == limit-1 {
			return events, c.Position.Revision, nil
		}
	}
	return events, max(from, head.Positions.Data), nil
}

// Previous reads the version of a record before an event. It returns false if the record did not exist
// or that version has been purged.
func Previous(r Reader, e *record.Event) (record.Record, bool, error) {
	if e.Previous == 0 {
		return record.Record{}, false, nil
	}
	row, found, err := r.Get(record.AppendVersionKey(nil, e.Record.Key, e.Previous))
	if err != nil || !found {
		return record.Record{}, false, err
	}
	rec, err := ownedRecord(e.Record.Key, e.Previous, row)
	return rec, err == nil && !rec.Deleted, err
}

// EachRecord calls fn with the live records of a range as of a revision (0 is the newest), in key order,
// until fn returns false. It ignores the limits of the range. A record and its value are valid during the call.
func EachRecord(r Reader, rng record.Range, revision uint64, fn func(*record.Record) bool) error {
	var rec record.Record
	return eachLive(r, rng, revision, func(key, row []byte) (more bool, err error) {
		rec.Key, rec.ModifyRevision, err = record.DecodeVersionKey(key)
		_, rowErr := record.DecodeVersion(row, &rec)
		err = cmp.Or(err, rowErr)
		return err == nil && fn(&rec), err
	})
}

// Readable returns an error unless a shard can be read at a revision.
func Readable(r Reader, shard uint32, revision uint64) error {
	return checkRevision(r, shard, revision)
}
