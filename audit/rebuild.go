package audit

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"
)

// A call responds when its entry is in the file, but a power failure can lose what the kernel has not written back. The write
// itself is durable, because it is in the Raft log. So after an unclean shutdown, the log adds an entry for each recent write
// of this node that has none.

// longestCall bounds the time from the start of a call to its entry.
const longestCall = 2 * time.Minute

// Write is a committed write, as the store describes it.
type Write struct {
	// Began is the start of the call that made it.
	Began time.Time
	// Entry has the actor, the revision, the message as its reason, and what was changed.
	Entry
}

// rebuild records the writes that the files have no entry for.
func (l *Log) rebuild(r *recovery) {
	if l.cfg.Proposed == nil {
		return
	}
	// Entries are written in order, so the call of a lost one ended after the last one that has survived.
	since := time.Unix(0, r.last.time).Add(-longestCall)
	writes, err := l.cfg.Proposed(since)
	var recorded map[writeID]int64
	if err == nil && len(writes) > 0 {
		recorded, err = r.recordedSince(since.UnixNano())
	}
	if err != nil {
		l.cfg.Log.Error("cannot rebuild the audit entries that a crash may have lost", "error", err)
		l.Record(&Entry{Method: methodRecovered, Kind: "audit", Outcome: OutcomeOK, Reason: "lost entries could not be rebuilt"})
		return
	}
	slices.SortStableFunc(writes, func(a, b Write) int { return cmp.Or(a.Began.Compare(b.Began), cmp.Compare(a.Revision, b.Revision)) })
	for _, w := range writes {
		if recorded[writeID{w.Actor, w.Revision}] >= w.Began.UnixNano() {
			continue
		}
		reason := "rebuilt after a crash; the call began at " + w.Began.UTC().Format(timeLayout)
		if w.Reason != "" {
			reason += "; message: " + w.Reason
		}
		w.Method, w.Outcome, w.Reason = methodRebuilt, OutcomeOK, reason
		l.Record(&w.Entry)
	}
}

// writeID is what the store and the log both know about a write.
type writeID struct {
	Actor    string `json:"actor"`
	Revision uint64 `json:"revision"`
}

// recordedSince returns the time of the newest entry for each write in the files.
func (r *recovery) recordedSince(since int64) (map[writeID]int64, error) {
	recorded, more := map[writeID]int64{}, true
	note := func(line []byte) bool {
		at, ok := parseLink(line)
		var id writeID
		if ok && json.Unmarshal(line, &id) == nil && id.Revision != 0 {
			recorded[id] = max(recorded[id], at.time)
		}
		more = !ok || at.time >= since
		return more
	}
	for i := len(r.files) - 1; i >= 0 && more; i-- {
		if err := r.files[i].read(r.dir, func(all lines) error { return all.backward(note) }); err != nil {
			return nil, err
		}
	}
	return recorded, nil
}
