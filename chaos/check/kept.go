package check

import (
	"maps"
	"slices"

	"supercluster/chaos/history"
)

// keyWrites summarizes the writes of one key that were applied, or may have been.
type keyWrites struct {
	// ended has the end of the write of each value. For "", it has the latest end of a delete.
	ended map[string]int64
	// newest is when the last acknowledged write began. It replaces every write that had ended by then.
	newest                int64
	acknowledged, unknown uint64
}

// Kept compares a state that was read after the clients had stopped with their writes, in whichever region they made them.
// Each key must have a value that was written and that no acknowledged write has replaced. If the state has the version of a
// key that was never deleted, it must also count each write once.
func Kept(ops []history.Operation, place string, state *history.State) Result {
	r := Result{Name: "acknowledged writes in " + place}
	writes, values := writesByKey(ops), entries(state)
	for _, key := range slices.Sorted(maps.Keys(writes)) {
		w := writes[key]
		r.Examined += int(w.acknowledged)
		ended, written := w.ended[values[key]]
		switch {
		case values[key] == "" && w.acknowledged > 0 && (!written || ended < w.newest):
			r.violated("%s was lost", key)
		case values[key] != "" && written && ended < w.newest:
			r.violated("%s = %q, which an acknowledged write has replaced", key, values[key])
		}
	}
	for _, e := range state.Entries {
		w := writes[e.Key]
		_, written := w.ended[e.Value]
		_, deleted := w.ended[""]
		switch {
		case !written:
			r.violated("%s = %q, which nobody wrote", e.Key, e.Value)
		case e.Version != 0 && !deleted && (e.Version < w.acknowledged || e.Version > w.acknowledged+w.unknown):
			r.violated("%s has version %d after %d acknowledged writes and %d of unknown outcome", e.Key, e.Version, w.acknowledged, w.unknown)
		}
	}
	return r.decide()
}

func writesByKey(ops []history.Operation) map[string]keyWrites {
	all := map[string]keyWrites{}
	for i := range ops {
		op := &ops[i]
		if op.Outcome == history.Fail || op.Answer.Refused {
			continue
		}
		for _, step := range op.Call.Steps {
			if step.Do == history.DoGet {
				continue
			}
			w := all[step.Key]
			if w.ended == nil {
				w.ended = map[string]int64{}
			}
			w.ended[step.Value] = max(w.ended[step.Value], op.Ended)
			if op.Outcome == history.OK {
				w.acknowledged++
				w.newest = max(w.newest, op.Invoked)
			} else {
				w.unknown++
			}
			all[step.Key] = w
		}
	}
	return all
}
