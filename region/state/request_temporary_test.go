package state_test

import (
	"strings"
	"testing"

	"supercluster/region/record"
)

// Level 6 must keep remembering the rejections, because replicas of release 0.3.0 do.
func TestRequestIDs_TemporaryRejections(t *testing.T) {
	for level, remembered := range map[string]bool{"6": true, "7": false} {
		w := newHome(t)
		w.ok(t, "raise "+level)
		ahead := w.ownHead(t, 3)
		ahead.Position.Sequence += 5
		w.take(t, fence(record.FenceHealing, ahead))
		for line, status := range map[string]record.Status{
			"req=a put config:c 1": record.StatusFenced, "req=b put theirs/a 1": record.StatusNotHome,
		} {
			w.line(t, line)
			if r := w.line(t, line); r.Status != status || r.Duplicate != remembered {
				t.Errorf("level %s, second %q: %s", level, line, formatResult(r))
			}
		}
		w.take(t, record.Op{Type: record.OpMint, Mint: &record.Mint{Incarnation: 1}})
		r := w.line(t, "req=a put config:c 1")
		if remembered {
			if err := r.Fault(&record.Op{}); err == nil || !strings.Contains(err.Error(), "fenced") {
				t.Errorf("the remembered rejection does not name its cause: %v", err)
			}
			continue
		}
		if again := w.line(t, "req=a put config:c 1"); r.Status != record.StatusOK || r.Duplicate || !again.Duplicate {
			t.Errorf("after the fence: %s, then %s", formatResult(r), formatResult(again))
		}
	}
}
