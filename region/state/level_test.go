package state_test

import (
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// raiseEntries are the entries of a region whose level is raised.
func raiseEntries(t *testing.T) []record.Entry { return proposed(raiseHistory(t).kept) }

func TestRaise(t *testing.T) {
	w := raiseHistory(t)
	late := record.Entry{Level: record.FeatureLevel, Ops: []record.Op{mustParse(t, "raise 99")}}
	if _, err := state.Apply(w.kv, w.index+1, &late); !fault.Is(err, fault.Unsupported) {
		t.Errorf("a level that this version does not have: %v", err)
	}
}

func raiseHistory(t *testing.T) *replica {
	t.Helper()
	w := newWorld(t)
	w.keep = true
	w.ok(t, "identity 1 dc1")
	w.ok(t, "put config:a 1")
	at := w.summary(t)
	level := func(line string, want uint32) {
		t.Helper()
		w.ok(t, line)
		if s := w.summary(t); s.FeatureLevel != want || s.Positions != at.Positions {
			t.Errorf("%s: level %d at %v, want %d at %v", line, s.FeatureLevel, s.Positions, want, at.Positions)
		}
	}
	level("raise 5", 5)
	level("raise 4", 5) // it never decreases
	w.ok(t, "put config:a 2")
	return w
}
