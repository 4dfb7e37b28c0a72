//go:build integration

package keyspace

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func fenced(name string, token uint64) *Txn {
	return &Txn{If: []Compare{{Span: One(name), Target: record.CompareLock, Operator: record.CompareEqual, Number: int64(token)}}, Then: []Op{put("guarded", "")}}
}

func TestLock_NeverMoreHoldersThanPermits(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], within(t)
	for _, permits := range []uint64{1, 3} {
		var (
			name       = fmt.Sprint("lock", permits)
			holders    atomic.Int64
			lastToken  atomic.Uint64
			contenders sync.WaitGroup
		)
		for range 8 {
			lease := n.grant(t)
			contenders.Go(func() {
				for range 10 {
					l := must(n.all.Await(ctx, must(n.all.Enqueue(ctx, &Claim{Name: name, Lease: lease, Permits: permits})), lease))
					position, _ := l.Find(lease)
					token := l.Queue[position].CreateRevision
					if now := holders.Add(1); now > int64(permits) {
						t.Errorf("%s has %d holders", name, now)
					}
					if last := lastToken.Swap(token); permits == 1 && last >= token {
						t.Errorf("token %d follows %d", token, last)
					}
					valid := must(n.all.Txn(ctx, fenced(name, token), nil, false)).Succeeded
					holders.Add(-1)
					released := must(n.all.Dequeue(ctx, name, lease, token)).Count
					if stale := must(n.all.Txn(ctx, fenced(name, token), nil, false)).Succeeded; !valid || released != 1 || stale {
						t.Errorf("the token is valid: %t, and after %d releases: %t", valid, released, stale)
					}
				}
			})
		}
		contenders.Wait()
	}
}

func TestLock_Queue(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], within(t)
	leases, outcomes := make([]uint64, 5), make([]chan error, 5)
	var queue Lock
	for i := range leases {
		leases[i], outcomes[i] = n.grant(t), make(chan error, 1)
		l := must(n.all.Enqueue(ctx, &Claim{Name: "s", Lease: leases[i], Permits: 2}))
		queue = l
		go func() {
			_, err := n.all.Await(ctx, l, leases[i])
			outcomes[i] <- err
		}()
	}
	must(0, errors.Join(<-outcomes[0], <-outcomes[1]))
	if must(n.all.Txn(ctx, fenced("s", queue.Queue[2].CreateRevision), nil, false)).Succeeded {
		t.Error("the token of a waiter is valid")
	}
	if _, err := n.all.Enqueue(ctx, &Claim{Name: "s", Lease: n.grant(t)}); !fault.Is(err, fault.Conflict) {
		t.Errorf("a claim with other permits: %v", err)
	}
	again := must(n.all.Enqueue(ctx, &Claim{Name: "s", Lease: leases[1], Permits: 2, Value: []byte("new")}))
	if position, holds := again.Find(leases[1]); position != 1 || !holds {
		t.Errorf("a repeated claim has position %d", position)
	}
	nested := must(n.all.Enqueue(ctx, &Claim{Name: "s/nested", Lease: leases[4]}))
	if _, holds := nested.Find(leases[4]); !holds || len(must(n.all.Lock(ctx, "s")).Queue) != 5 {
		t.Error("a lock under the name of another is not independent")
	}
	if must(n.all.Dequeue(ctx, "s", leases[0], queue.Queue[0].CreateRevision-1)).Count != 0 {
		t.Error("an old token releases the lock")
	}

	// A waiter whose lease ends must fail at once: https://github.com/etcd-io/etcd/issues/11456.
	must(n.all.Revoke(ctx, leases[2], nil))
	if err := <-outcomes[2]; !errors.Is(err, ErrLeftQueue) {
		t.Errorf("the waiter without a lease: %v", err)
	}
	// The first holder is not the closest predecessor of the next waiter.
	must(n.all.Revoke(ctx, leases[0], nil))
	must(0, <-outcomes[3])
	if len(outcomes[4]) != 0 {
		t.Error("a third claim holds the semaphore")
	}
	must(n.all.Dequeue(ctx, "s", leases[3], 0))
	must(0, <-outcomes[4])
}

func TestObserve_ReportsEachValueOfEachLeader(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], within(t)
	a, b := n.grant(t), n.grant(t)
	claim := func(name string, lease uint64, value string) {
		must(n.all.Enqueue(ctx, &Claim{Name: name, Lease: lease, Value: []byte(value)}))
	}
	claim("e", a, "a1")
	seen, enough := "", errors.New("enough")
	err := n.all.Observe(ctx, "e", func(leader *record.Record, _ uint64) error {
		switch seen += string(leader.Value) + " "; string(leader.Value) {
		case "a1": // all of this happens before the observer looks again
			claim("e", b, "b1")
			claim("e/nested", b, "other")
			claim("e", a, "a2")
			claim("e", b, "b2")
			must(n.all.Revoke(ctx, a, nil))
			claim("e", b, "b3")
		case "b3":
			return enough
		}
		return nil
	})
	if !errors.Is(err, enough) || seen != "a1 a2 b2 b3 " {
		t.Errorf("saw %q, %v", seen, err)
	}
}

// A call that was abandoned as a waiter ends after its retry has acquired the lock.
func TestLock_WithdrawLeavesAHolderAlone(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], within(t)
	for _, name := range []string{"l", ""} {
		var l Lock
		for range 3 {
			l = must(n.all.Enqueue(ctx, &Claim{Name: name, Lease: n.grant(t)}))
		}
		must(n.all.Dequeue(ctx, name, l.Queue[0].Lease, 0))
		must(0, errors.Join(n.all.Withdraw(ctx, name, &l.Queue[1]), n.all.Withdraw(ctx, name, &l.Queue[2])))
		if q := must(n.all.Lock(ctx, name)).Queue; len(q) != 1 || q[0].Lease != l.Queue[1].Lease {
			t.Errorf("the queue of %q is %v", name, q)
		}
	}
}
