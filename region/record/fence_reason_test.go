package record_test

import (
	"testing"
	"time"

	"supercluster/region/record"
)

// The texts are those that all releases have stored.
func TestFenceReason_StoredForm(t *testing.T) {
	restored := record.Federation{Reason: "restored from a backup of 2026-01-02T03:04:05Z, revision 7"}
	if got := record.RestoreFenceReason(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), 7); got != restored.Reason {
		t.Errorf("a restore writes %q", got)
	}
	if revision, ok := restored.RestoredRevision(); revision != 7 || !ok || restored.FencedItself() {
		t.Errorf("a restore: revision %d, %t, fenced itself: %t", revision, ok, restored.FencedItself())
	}
	own := record.Federation{Reason: "a peer has incarnation 3"}
	if _, ok := own.RestoredRevision(); ok || !own.FencedItself() || record.SelfFenceReason("incarnation %d", 3) != own.Reason {
		t.Errorf("%q is not read or written as a fence of the region itself", own.Reason)
	}
}
