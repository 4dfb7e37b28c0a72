package core

import (
	"fmt"
	"testing"
	"time"

	"supercluster/internal/base/fault"
)

func TestQuota_PerPrincipalAndClass(t *testing.T) {
	q := NewQuotas(Limits{ReadRate: 3, WriteRate: 1, OpenRate: 0.5}, "")
	take := func(c Class, who string, n int) (allowed int) {
		for range n {
			if q.Take(c, who) == nil {
				allowed++
			}
		}
		return allowed
	}
	if got := take(ClassRead, "a", 10); got != 3 {
		t.Errorf("a read %d times in a moment, its quota is 3", got)
	}
	if got := take(ClassRead, "b", 10); got != 3 {
		t.Errorf("b read %d times: it has a quota of its own", got)
	}
	if got := take(ClassWrite, "a", 10); got != 1 {
		t.Errorf("a wrote %d times: writes have a quota of their own", got)
	}
	if got := take(ClassOpen, "a", 10); got != 1 {
		t.Errorf("a opened %d streams: a rate below one still allows the first", got)
	}
	if got := take(ClassFree, "a", 1000); got != 1000 {
		t.Errorf("health was refused %d times", 1000-got)
	}
	e, _ := fault.As(q.Take(ClassRead, "a"))
	if e == nil || e.Kind != fault.Busy || e.RetryAfter <= 0 {
		t.Errorf("over the quota: %+v, want busy with a time to wait", e)
	}
}

// Names cannot fill the memory.
func TestQuota_IsBounded(t *testing.T) {
	q := NewQuotas(Limits{ReadRate: 1, WriteRate: 1, OpenRate: 1}, "")
	for i := range maxPrincipals + 100 {
		_ = q.Take(ClassRead, fmt.Sprint(i))
	}
	if len(q.buckets) != maxPrincipals {
		t.Errorf("%d buckets, want %d", len(q.buckets), maxPrincipals)
	}
	if q.of("one more") != q.shared {
		t.Error("the principals over the bound do not share a bucket")
	}
	// A second later those that called no more have all of their quota again, and are forgotten; who called just now is not.
	busy, now := q.of("7"), time.Now().Add(1500*time.Millisecond)
	busy[ClassWrite].AllowN(now, 1)
	q.sweep(now)
	if len(q.buckets) != 1 || q.of("7") != busy || q.of("one more") == q.shared {
		t.Errorf("%d buckets are left of those that were idle", len(q.buckets))
	}
}
