package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"time"

	"supercluster/internal/base/atomicfile"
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

// Proposed lists the writes that this node has committed to a store since a time.
type Proposed func(since time.Time) ([]Write, error)

// gapName is a file that has a gap until the group's writes in it have been rebuilt. The group may catch up only after further starts.
const gapName = "gap.json"

// gap is the time in which the calls with lost entries have begun.
type gap struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// rebuildAtStart rebuilds the entries of the region's writes, and notes the gap for RebuildGroup.
func (l *Log) rebuildAtStart(r *recovery) {
	if l.cfg.Proposed == nil {
		return
	}
	// Entries are written in order, so the call of a lost one ended after the last one that has survived.
	lost := gap{From: time.Unix(0, r.last.time).Add(-longestCall), To: time.Unix(0, max(time.Now().UnixNano(), r.last.time))}
	l.rebuild(lost, l.cfg.Proposed)
	if !l.cfg.HostsGroup {
		return
	}
	if earlier, found := l.storedGap(); found && earlier.From.Before(lost.From) {
		lost.From = earlier.From
	}
	data, err := json.Marshal(lost)
	if err == nil {
		err = atomicfile.Write(filepath.Join(l.cfg.Dir, gapName), data)
	}
	if err != nil {
		l.cannotRebuild(err)
	}
}

func (l *Log) storedGap() (g gap, found bool) {
	data, err := os.ReadFile(filepath.Join(l.cfg.Dir, gapName))
	found = err == nil && json.Unmarshal(data, &g) == nil
	return g, found
}

// RebuildGroup rebuilds the entries of writes to the group, if a crash may have lost some. The log must be ready, and this node's
// replica must have caught up.
func (l *Log) RebuildGroup(ctx context.Context, proposed Proposed) error {
	lost, found := l.storedGap()
	if !found {
		return nil
	}
	release, err := acquire(ctx, l.pinned)
	if err != nil {
		return err
	}
	defer release()
	l.rebuild(lost, proposed)
	if p, err := l.checkpoint(ctx); err != nil || p.unwritten > 0 {
		return cmp.Or(err, l.unwritable())
	}
	return os.Remove(filepath.Join(l.cfg.Dir, gapName))
}

func (l *Log) cannotRebuild(err error) {
	l.cfg.Log.Error("cannot rebuild the audit entries that a crash may have lost", "error", err)
	l.Record(&Entry{Method: methodRecovered, Kind: "audit", Outcome: OutcomeOK, Reason: "lost entries could not be rebuilt"})
}

// rebuild records the writes of a gap that the files have no entry for.
func (l *Log) rebuild(lost gap, proposed Proposed) {
	writes, err := proposed(lost.From)
	writes = slices.DeleteFunc(writes, func(w Write) bool { return w.Began.After(lost.To) })
	var recorded map[writeID]int64
	if err == nil && len(writes) > 0 {
		recorded, err = recordedIn(l.cfg.Dir, lost)
	}
	if err != nil {
		l.cannotRebuild(err)
		return
	}
	slices.SortStableFunc(writes, func(a, b Write) int { return cmp.Or(a.Began.Compare(b.Began), cmp.Compare(a.Revision, b.Revision)) })
	for _, w := range writes {
		if max(recorded[writeID{w.Actor, w.Revision, ""}], recorded[writeID{w.Actor, w.Revision, w.Kind}]) >= w.Began.UnixNano() {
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
	// Kind is set only for a rebuilt entry. Its time says nothing about the write, and each shard and store has its own revisions.
	Kind string `json:"kind"`
}

// recordedIn returns the time of the newest entry for each write that may be in a gap.
func recordedIn(dir string, lost gap) (map[writeID]int64, error) {
	files, err := listSegments(dir)
	if err != nil {
		return nil, err
	}
	recorded, more := map[writeID]int64{}, true
	note := func(line []byte) bool {
		at, ok := parseLink(line)
		more = !ok || at.time >= lost.From.UnixNano()
		var e struct {
			writeID
			Method string `json:"method"`
		}
		if !ok || json.Unmarshal(line, &e) != nil || e.Revision == 0 {
			return more
		}
		if e.Method != methodRebuilt {
			e.Kind = ""
		}
		if e.Method == methodRebuilt || at.time <= lost.To.UnixNano() {
			recorded[e.writeID] = max(recorded[e.writeID], at.time)
		}
		return more
	}
	for i := len(files) - 1; i >= 0 && more; i-- {
		if err := files[i].read(dir, func(all lines) error { return all.backward(note) }); err != nil {
			return nil, err
		}
	}
	return recorded, nil
}
