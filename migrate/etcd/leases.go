package etcd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

const (
	leaseConcurrency = 32
	renewTick        = 200 * time.Millisecond
	maxRenewals      = 10_000
	// endedTTL is the TTL of a lease that has ended in etcd after the revision that is being copied. Its keys
	// belong to that revision, so they are copied, and then deleted or left to expire.
	endedTTL = 10 * time.Second
)

// forEach calls fn for several leases at a time.
func forEach(ctx context.Context, ids []int64, fn func(ctx context.Context, id int64) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(leaseConcurrency)
	for i := 0; i < len(ids) && running.Err() == nil; i++ {
		group.Go(func() error { return fn(running, ids[i]) })
	}
	return cmp.Or(group.Wait(), ctx.Err())
}

// ttlsOf asks the source for TTLs. A lease that has ended has 0.
func ttlsOf(ctx context.Context, source Source, ids []int64) (map[int64]time.Duration, error) {
	var mu sync.Mutex
	ttls := make(map[int64]time.Duration, len(ids))
	return ttls, forEach(ctx, ids, func(ctx context.Context, id int64) error {
		seconds, err := source.ttl(ctx, id)
		mu.Lock()
		defer mu.Unlock()
		ttls[id] = time.Duration(min(seconds, record.MaxLeaseTTL/int64(time.Second))) * time.Second
		return err
	})
}

// keeper keeps the copied leases alive while the import runs. It is safe for concurrent use.
type keeper struct {
	d  *destination
	mu sync.Mutex
	// held has the schedule of each lease.
	held map[int64]renewal
	// lost is set if a held lease has expired, which has deleted its keys.
	lost bool
}

type renewal struct {
	every time.Duration
	due   time.Time
}

// hold grants the leases that do not exist yet, and returns their IDs.
func (k *keeper) hold(ctx context.Context, ttls map[int64]time.Duration) (map[int64]bool, error) {
	granted := map[int64]bool{}
	return granted, forEach(ctx, k.missing(slices.Collect(maps.Keys(ttls))), func(ctx context.Context, id int64) error {
		ttl, start := cmp.Or(ttls[id], endedTTL), time.Now()
		err := k.d.grant(ctx, id, ttl)
		if err != nil && !fault.Is(err, fault.Exists) {
			return err
		}
		r := renewal{every: min(ttl, endedTTL) / 3}
		k.mu.Lock()
		defer k.mu.Unlock()
		if err == nil {
			granted[id], r.every = true, ttl/3
			r.due = start.Add(r.every)
		}
		k.held[id] = r
		return nil
	})
}

// missing returns the leases that are not held, each once.
func (k *keeper) missing(ids []int64) []int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id int64) bool { _, held := k.held[id]; return held })
}

func (k *keeper) ids() []int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Collect(maps.Keys(k.held))
}

func (k *keeper) revoke(ctx context.Context, id int64) error {
	k.mu.Lock()
	delete(k.held, id)
	k.mu.Unlock()
	return k.d.revoke(ctx, id)
}

// takeLost reports whether a lease has expired since the last call.
func (k *keeper) takeLost() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	lost := k.lost
	k.lost = false
	return lost
}

func (k *keeper) run(ctx context.Context) {
	ticker := time.NewTicker(renewTick)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			_ = k.renew(ctx, k.due(now)) // they stay due, and an expiry is noticed later
		}
	}
}

func (k *keeper) due(now time.Time) (ids []int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for id, r := range k.held {
		if !r.due.After(now) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (k *keeper) renew(ctx context.Context, ids []int64) error {
	for some := range slices.Chunk(ids, maxRenewals) {
		start := time.Now()
		ended, err := k.d.renew(ctx, some)
		if err != nil {
			return err
		}
		k.mu.Lock()
		for _, id := range ended {
			if _, held := k.held[id]; held {
				k.lost = true
				delete(k.held, id)
			}
		}
		for _, id := range some {
			if r, held := k.held[id]; held {
				k.held[id] = renewal{every: r.every, due: start.Add(r.every)}
			}
		}
		k.mu.Unlock()
	}
	return nil
}
