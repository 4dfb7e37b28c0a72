package rotation

import (
	"cmp"
	"net/url"
	"time"

	"github.com/tidwall/btree"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

// Limits of concurrent scheduled jobs. A target is a database or the host of an endpoint. One that
// does not respond can occupy only a part of the slots of a tenant, and of the region.
const (
	maxJobs             = 64
	maxTargetJobs       = 16
	maxTenantJobs       = 8
	maxTenantTargetJobs = 2
)

// entry is a secret that has work ahead. It is immutable.
type entry struct {
	key      record.Key
	ref      registry.Ref
	revision uint64
	target   string
	due      time.Time
	// failing is set if work is overdue because attempts fail.
	failing bool
	// stumbles counts the consecutive failures that could not be recorded in the secret's status.
	stumbles uint32
	sequence uint64
}

// pool names a set of slots. An empty field stands for all tenants or all targets.
type pool struct{ tenant, target string }

func (e *entry) pools() map[pool]int {
	pools := map[pool]int{{}: maxJobs, {tenant: e.ref.Tenant}: maxTenantJobs}
	if e.target != "" {
		pools[pool{target: e.target}], pools[pool{e.ref.Tenant, e.target}] = maxTargetJobs, maxTenantTargetJobs
	}
	return pools
}

// slots counts the jobs in each pool.
type slots map[pool]int

// take occupies a slot in each pool, unless one of them has reached its limit.
func (s slots) take(limits map[pool]int) bool {
	for p, limit := range limits {
		if s[p] >= limit {
			return false
		}
	}
	for p := range limits {
		s[p]++
	}
	return true
}

func (s slots) release(limits map[pool]int) {
	for p := range limits {
		if s[p]--; s[p] == 0 {
			delete(s, p)
		}
	}
}

// queue orders secrets by the time of their next work. It is not safe for concurrent use.
type queue struct {
	byKey    map[record.Key]*entry
	byTime   *btree.BTreeG[*entry]
	sequence uint64
}

func newQueue() *queue {
	return &queue{byKey: map[record.Key]*entry{}, byTime: btree.NewBTreeG(func(a, b *entry) bool {
		return cmp.Or(a.due.Compare(b.due), cmp.Compare(a.sequence, b.sequence)) < 0
	})}
}

// set replaces the entry of a secret, unless it is from a later revision. It removes the entry if it
// is never due, and reports whether the queue changed.
func (q *queue) set(e *entry) bool {
	old := q.byKey[e.key]
	if old != nil {
		if old.revision > e.revision {
			return false
		}
		q.byTime.Delete(old)
		delete(q.byKey, e.key)
	}
	if e.due.IsZero() {
		return old != nil
	}
	q.sequence++
	e.sequence, q.byKey[e.key] = q.sequence, e
	q.byTime.Set(e)
	return true
}

// entryOf returns the entry for the state of a secret at a revision. m is nil if it does not exist.
func (r *Runner) entryOf(key record.Key, m *pb.Secret, revision uint64) *entry {
	e := &entry{key: key, revision: revision}
	if m == nil || r.cfg.Paused && external(m) {
		return e
	}
	e.ref, e.due = refOf(m), wakeTime(m)
	e.failing = m.GetStatus().GetRotation().GetFailures() > 0 && reached(lifecycle.Earliest(rotationDue(m), retirementDue(m)), time.Now())
	e.target = m.GetRotation().GetPostgres().GetAddress()
	if u, err := url.Parse(m.GetRotation().GetWebhook().GetUrl()); err == nil && u.Host != "" {
		e.target = u.Host
	}
	return e
}
