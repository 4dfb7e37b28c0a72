package state

import "supercluster/region/record"

// forgetAtOnce bounds the old request ids that one new one removes. It is more than one, so that the table can
// shrink.
const forgetAtOnce = 4

// requestTable is the head of a tenant's request ids while an entry is applied.
type requestTable struct {
	tenant uint32
	head   record.RequestHead
	dirty  bool
}

func (m *machine) requestTable(tenant uint32) (*requestTable, error) {
	for i := range m.requests {
		if m.requests[i].tenant == tenant {
			return &m.requests[i], nil
		}
	}
	t := requestTable{tenant: tenant}
	m.key = record.AppendRequestHeadKey(m.key[:0], tenant)
	b, found, err := m.kv.Get(m.key)
	if err != nil {
		return nil, err
	}
	if found {
		if t.head, err = record.DecodeRequestHead(b); err != nil {
			return nil, err
		}
	}
	m.requests = append(m.requests, t)
	return &m.requests[len(m.requests)-1], nil
}

func (m *machine) flushRequests() error {
	for i := range m.requests {
		t := &m.requests[i]
		if !t.dirty {
			continue
		}
		m.key = record.AppendRequestHeadKey(m.key[:0], t.tenant)
		m.row = record.AppendRequestHead(m.row[:0], &t.head)
		if err := m.kv.Set(m.key, m.row); err != nil {
			return err
		}
	}
	return nil
}

func (m *machine) request(tenant uint32, id string) (record.Request, bool, error) {
	m.key = record.AppendRequestKey(m.key[:0], tenant, id)
	return readRequest(m.kv, m.key)
}

// ReadRequest returns what a tenant remembers about a request ID.
func ReadRequest(r Reader, tenant uint32, id string) (record.Request, bool, error) {
	return readRequest(r, record.AppendRequestKey(nil, tenant, id))
}

func readRequest(rows Reader, key []byte) (record.Request, bool, error) {
	b, found, err := rows.Get(key)
	if err != nil || !found {
		return record.Request{}, false, err
	}
	r, err := record.DecodeRequest(b)
	return r, err == nil, err
}

// recallRequest returns the earlier result, and true, for an operation whose request id is known. It refuses, and
// returns true, if the client first sent the id before the horizon: the operation may have run and been forgotten, so
// it never runs again. It also refuses an id that belongs to a different request.
func (m *machine) recallRequest(op *record.Op, r *record.Result) (bool, error) {
	if len(op.RequestID) > record.MaxRequestID {
		refuse(r, record.StatusInvalid, "a request id has %d bytes; the limit is %d", len(op.RequestID), record.MaxRequestID)
		return true, nil
	}
	known, found, err := m.request(op.Tenant, op.RequestID)
	if err != nil {
		return false, err
	}
	if found && known.Hash.Contradicts(op.RequestHash) {
		refuse(r, record.StatusReused, "the request ID was already used for a different request, at revision %d", known.Revision)
		return true, nil
	}
	if found {
		status, moved, succeeded := record.SplitOutcome(known.Outcome)
		r.Status, r.Revision, r.Duplicate = status, known.Revision, true
		return true, m.completeDuplicate(op, r, moved, succeeded)
	}
	t, err := m.requestTable(op.Tenant)
	if err != nil {
		return false, err
	}
	if op.Seen < t.head.Horizon {
		refuse(r, record.StatusIdempotencyExpired,
			"the request was first sent at revision %d; request ids are remembered since revision %d", op.Seen, t.head.Horizon)
		return true, nil
	}
	return false, nil
}

// rememberRequest stores the outcome of an operation with a request id. unseen is the first data revision that no
// client can have seen when it first sent the id.
func (m *machine) rememberRequest(op *record.Op, r *record.Result, outcome byte, unseen uint64) error {
	if op.RequestID == "" || r.Duplicate || r.Status == record.StatusReused || len(op.RequestID) > record.MaxRequestID ||
		mayRunAgain(r, outcome) {
		return nil
	}
	if m.rules.forgetsTemporaryRefusal && isTemporary(r.Status) {
		return nil
	}
	if t, err := m.tally(op.Tenant, 0); err != nil || !t.exists {
		return err
	}
	t, err := m.requestTable(op.Tenant)
	if err != nil {
		return err
	}
	m.key = record.AppendRequestKey(m.key[:0], op.Tenant, op.RequestID)
	m.row = record.AppendRequest(m.row[:0], &record.Request{Order: t.head.Next, Revision: r.Revision, Outcome: outcome, Hash: op.RequestHash})
	if err := m.kv.Set(m.key, m.row); err != nil {
		return err
	}
	m.key = record.AppendRequestAgeKey(m.key[:0], op.Tenant, t.head.Next)
	m.row = record.AppendRequestAge(m.row[:0], &record.RequestAge{
		Time: m.head.Clock.Now, Data: unseen, ID: op.RequestID,
	})
	if err := m.kv.Set(m.key, m.row); err != nil {
		return err
	}
	t.head.Next++
	t.head.Count++
	t.dirty = true
	return m.forgetRequests(t)
}

// mayRunAgain reports whether an operation changed nothing and may succeed if it is sent again with the same request
// id, so that its outcome is not stored. That holds for refusals for lack of space, where a full region must not grow
// by refusing; for what was too large together with others in its entry; and for transactions whose comparisons
// failed, which the client repeats with newer records.
func mayRunAgain(r *record.Result, outcome byte) bool {
	switch r.Status {
	case record.StatusNoSpace, record.StatusQuota, record.StatusTooLarge, record.StatusIdempotencyExpired:
		return true
	}
	status, moved, succeeded := record.SplitOutcome(outcome)
	return status == record.StatusOK && r.Txn != nil && !moved && !succeeded
}

// isTemporary reports whether the cause of a rejection can end without a change to the request.
func isTemporary(s record.Status) bool {
	switch s {
	case record.StatusFenced, record.StatusNotHome, record.StatusFuture, record.StatusStale, record.StatusLocked,
		record.StatusHeld, record.StatusSurvives:
		return true
	}
	return false
}

// forgetRequests removes the oldest request ids while there are too many or they are too old. Age alone removes none
// that would raise the horizon above the newest data revision, since no client could send a new request then.
//
// With rules.requestsOutliveAge, age removes none. Leases make the clock advance, an idle region forwards writes with an old
// revision of their home, and a horizon that rose every ten minutes would reject all of them.
func (m *machine) forgetRequests(t *requestTable) error {
	for range forgetAtOnce {
		if m.rules.requestsOutliveAge && t.head.Count <= m.limits.requests {
			return nil
		}
		m.key = record.AppendRequestAgeKey(m.key[:0], t.tenant, t.head.Next-t.head.Count)
		b, found, err := m.kv.Get(m.key)
		if err != nil || !found {
			return err
		}
		age, err := record.DecodeRequestAge(b)
		if err != nil {
			return err
		}
		old := !m.rules.requestsOutliveAge && m.head.Clock.Now-age.Time >= m.limits.requestNanos && age.Data <= m.head.Positions.Data
		if t.head.Count <= m.limits.requests && !old {
			return nil
		}
		if err := m.kv.Delete(m.key); err != nil {
			return err
		}
		m.key = record.AppendRequestKey(m.key[:0], t.tenant, age.ID)
		if err := m.kv.Delete(m.key); err != nil {
			return err
		}
		t.head.Count--
		t.head.Horizon = max(t.head.Horizon, age.Data)
	}
	return nil
}
