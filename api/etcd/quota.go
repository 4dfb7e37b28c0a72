package etcd

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// rejectionAge is the longest that a write that a quota has rejected shows as an alarm.
const rejectionAge = time.Minute

// rejection is a write that a limit of the tenant has rejected.
type rejection struct {
	at     time.Time
	reason string
	limit  record.Limit
	// used and allowed are the usage and the limit at that time.
	used, allowed uint64
}

// stands reports whether the tenant still lacks room. Below the limit, any other usage means that space was
// freed or that a write has succeeded, through whichever node.
func (r *rejection) stands(now *record.Counters) bool {
	used, allowed := now.Usage[r.limit], now.Quota[r.limit]
	return allowed > 0 && (used >= allowed || used == r.used && allowed <= r.allowed)
}

// rejections holds the last rejection of each namespace on this node.
type rejections struct {
	mu   sync.Mutex
	last map[registry.NamespaceKey]rejection
}

func (r *rejections) add(namespace registry.NamespaceKey, latest rejection) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		r.last = map[registry.NamespaceKey]rejection{}
	}
	if _, known := r.last[namespace]; !known {
		maps.DeleteFunc(r.last, func(_ registry.NamespaceKey, old rejection) bool { return latest.at.Sub(old.at) >= rejectionAge })
	}
	r.last[namespace] = latest
}

func (r *rejections) get(namespace registry.NamespaceKey, now time.Time) (rejection, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.last[namespace]
	return last, now.Sub(last.at) < rejectionAge
}

func (r *rejections) remove(namespace registry.NamespaceKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.last, namespace)
}

// tenantCounters returns the quota and the usage of a namespace's tenant, as this node has them in the namespace's store.
func (api *API) tenantCounters(in registry.NamespaceKey) (record.Counters, error) {
	keys, err := api.cfg.Keys.Space(nil, in.Tenant, in.Namespace).Store()
	if err != nil {
		return record.Counters{}, err
	}
	tenant, _, exists := keys.Core().Reads.Current().NamespaceIDs(in.Tenant, in.Namespace)
	if !exists {
		return record.Counters{}, nil
	}
	rows, release, err := keys.Region().Pin()
	if err != nil {
		return record.Counters{}, err
	}
	defer release()
	counters, _, err := state.Count(rows, tenant, 0)
	return counters, err
}

// Failed tells the API of a call that has failed. If a quota has rejected it, its namespace gets the alarm
// NOSPACE. A full disk has an alarm of its own.
func (api *API) Failed(caller *core.Caller, err error) {
	if !errors.Is(err, keyspace.ErrNoSpace) {
		return
	}
	e := status.Public(err)
	for _, limit := range [...]record.Limit{record.LimitEntries, record.LimitBytes} {
		if e.Reason != fault.QuotaExceeded || e.Details["limit"] != limit.String() {
			continue
		}
		if now, err := api.tenantCounters(caller.Selected); err == nil {
			api.rejected.add(caller.Selected, rejection{
				at: time.Now(), reason: e.Message, limit: limit, used: now.Usage[limit], allowed: now.Quota[limit],
			})
		}
	}
}

// quotaAlarm returns why the caller's namespace has the alarm NOSPACE, or "" if it does not.
func (api *API) quotaAlarm(ctx context.Context) string {
	in := core.CallFrom(ctx).Selected
	last, recent := api.rejected.get(in, time.Now())
	if !recent || !api.space(ctx).Uses() {
		return ""
	}
	if now, err := api.tenantCounters(in); err == nil && !last.stands(&now) {
		return ""
	}
	return last.reason
}

// size returns the size of the caller's database and its quota. With a quota, the size is what counts
// against it, so that alerts can divide one by the other.
func (api *API) size(ctx context.Context) (size, quota uint64, err error) {
	stored, quota, err := api.space(ctx).Size(ctx)
	if err != nil || quota == 0 {
		return emptySize + stored, 0, err
	}
	tenant, err := api.tenantCounters(core.CallFrom(ctx).Selected)
	return max(tenant.Usage[record.LimitBytes], 1), quota, err // etcdctl divides by the size
}
