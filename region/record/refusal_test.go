package record_test

import (
	"strings"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func TestResult_EveryStatusHasAKind(t *testing.T) {
	want := map[record.Status]fault.Kind{
		record.StatusInvalid: fault.Invalid, record.StatusTooLarge: fault.TooLarge, record.StatusNotFound: fault.NotFound,
		record.StatusExists: fault.Exists, record.StatusNotEmpty: fault.Conflict, record.StatusCompacted: fault.Compacted,
		record.StatusFuture: fault.FutureRevision, record.StatusNoSpace: fault.Exhausted,
		record.StatusIdempotencyExpired: fault.IdempotencyExpired, record.StatusStale: fault.OutcomeUnknown,
		record.StatusQuota: fault.Exhausted, record.StatusDenied: fault.Denied, record.StatusNotHome: fault.NotHome,
		record.StatusFenced: fault.Unavailable, record.StatusNoLease: fault.NotFound,
	}
	op := record.Op{Type: record.OpTxn}
	if err := (&record.Result{}).Fault(&op); err != nil {
		t.Errorf("OK: %v", err)
	}
	for status := record.StatusInvalid; status <= record.StatusNoLease; status++ {
		for _, detail := range []string{"", "the name is taken"} {
			err := (&record.Result{Status: status, Detail: detail, Revision: 7}).Fault(&op)
			e, ok := fault.As(err)
			if !ok || e.Kind != want[status] || e.Revision != 7 || !strings.Contains(e.Text(), detail) || e.Message == "" {
				t.Errorf("status %d: %v", status, err)
			}
		}
	}
	tick := record.Op{Type: record.OpTick}
	if err := (&record.Result{Status: record.StatusStale}).Fault(&tick); !fault.Is(err, fault.Conflict) {
		t.Errorf("a stale tick: %v", err)
	}
	if err := (&record.Result{Status: 200}).Fault(&op); !fault.Is(err, fault.Internal) {
		t.Errorf("an unknown status: %v", err)
	}
}

func TestResult_FaultRewordsTheDetail(t *testing.T) {
	for _, tt := range []struct{ detail, want string }{
		{`namespace "default" lives as long as its tenant`, `namespace "default" can only be deleted together with its tenant`},
		{
			"the region runs on restored data and heals from its peers (why); try again in a while",
			"the region is fenced: it is running on restored data and is healing from its peers (why); try again later",
		},
		{"there is no lease 7", "there is no lease 7"},
	} {
		r := record.Result{Status: record.StatusDenied, Detail: tt.detail}
		if err := r.Fault(&record.Op{}); err == nil || err.Error() != tt.want || r.Detail != tt.detail {
			t.Errorf("got error %v and detail %q, want %q and an unchanged detail", err, r.Detail, tt.want)
		}
	}
}
