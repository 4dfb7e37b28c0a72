package etcd

import (
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry"
)

func TestSnapshotSlots(t *testing.T) {
	var slots snapshotSlots
	take := func(tenant string, free bool) func() {
		t.Helper()
		release, err := slots.take(tenant)
		if free && err != nil || !free && !fault.Is(err, fault.Busy) {
			t.Fatalf("%s: got %v, want a slot: %v", tenant, err, free)
		}
		return release
	}
	release := take("a", true)
	take("a", false)
	take("b", true)
	take("c", false)
	release()
	take("c", true)
}

func TestRejections_Expire(t *testing.T) {
	var r rejections
	a, b, now := registry.NamespaceOf("a", ""), registry.NamespaceOf("b", ""), time.Now()
	has := func(in registry.NamespaceKey, at time.Time) bool { _, ok := r.get(in, at); return ok }
	r.add(a, rejection{at: now})
	if !has(a, now.Add(rejectionAge-1)) || has(a, now.Add(rejectionAge)) || has(b, now) {
		t.Error("a rejection must show for its time, and only in its namespace")
	}
	if r.add(b, rejection{at: now.Add(rejectionAge)}); len(r.last) != 1 {
		t.Errorf("expired rejections are kept: %v", r.last)
	}
}
