//go:build integration

package server

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/wait"
)

// lease grants a lease that ends with the test.
func (n *nativeKeys) lease(t *testing.T) int64 {
	t.Helper()
	id := succeeded(n.GrantLease(t.Context(), &pb.GrantLeaseRequest{Ttl: durationpb.New(time.Hour)}))(t).GetLease().GetId()
	t.Cleanup(func() { _, _ = n.RevokeLease(context.Background(), &pb.RevokeLeaseRequest{Id: id}) })
	return id
}

func (n *nativeKeys) try(t *testing.T, name string, lease int64, limit uint32) *pb.AcquireLockResponse {
	t.Helper()
	return succeeded(n.AcquireLock(t.Context(), &pb.AcquireLockRequest{Name: name, Lease: lease, Limit: limit}))(t)
}

func (n *nativeKeys) awaitWaiters(t *testing.T, name string, want uint32) {
	t.Helper()
	wait.For(t, 10*time.Second, "the number of waiters", func() bool {
		return succeeded(n.GetLock(t.Context(), &pb.GetLockRequest{Name: name}))(t).GetLock().GetWaiterCount() == want
	})
}

// wait starts a call that waits for a lock, and returns a function that waits for its result.
func (n *nativeKeys) wait(ctx context.Context, name string, lease int64) func() (*pb.AcquireLockResponse, error) {
	var (
		resp *pb.AcquireLockResponse
		done = make(chan error, 1)
	)
	go func() {
		var err error
		resp, err = n.AcquireLock(ctx, &pb.AcquireLockRequest{Name: name, Lease: lease, Wait: durationpb.New(time.Minute)})
		done <- err
	}()
	return func() (*pb.AcquireLockResponse, error) {
		err := <-done
		return resp, err
	}
}

func (n *nativeKeys) leases(t *testing.T) {
	const year = 365 * 24 * time.Hour
	ids := []int64{n.lease(t), n.lease(t), n.lease(t)}
	grant := &pb.GrantLeaseRequest{Id: -7, Ttl: durationpb.New(year), KeepKeys: true}
	succeeded(n.GrantLease(t.Context(), grant))(t)
	_, err := n.GrantLease(t.Context(), grant)
	_ = wantFault(t, err, fault.Exists, "")
	_, err = n.AcquireLock(t.Context(), &pb.AcquireLockRequest{Name: "kept", Lease: -7})
	_ = wantFault(t, err, fault.Invalid, "lease")

	var listed []int64
	for req, more := (&pb.ListLeasesRequest{PageSize: 3}), true; more; more = req.GetPageToken() != "" {
		page := succeeded(n.ListLeases(t.Context(), req))(t)
		for _, l := range page.GetLeases() {
			listed = append(listed, l.GetId())
		}
		req.PageToken = page.GetNextPageToken()
	}
	if slices.Sort(ids); !slices.Equal(listed, append(ids, -7)) {
		t.Errorf("listed %d, want %d and -7", listed, ids)
	}
	r := succeeded(n.KeepAliveLeases(t.Context(), &pb.KeepAliveLeasesRequest{Ids: []int64{-7, 99, ids[0]}}))(t)
	if !slices.Equal(r.GetEnded(), []int64{99}) || r.GetTtl().AsDuration() != time.Hour {
		t.Errorf("keep-alive: %v", r)
	}
	succeeded(n.PutKey(t.Context(), &pb.PutKeyRequest{Put: &pb.KeyPut{Key: []byte("kept"), Lease: -7}}))(t)
	l := succeeded(n.GetLease(t.Context(), &pb.GetLeaseRequest{Id: -7, Keys: true}))(t).GetLease()
	if left := l.GetRemaining().AsDuration(); left < year-time.Hour || left > year || l.GetKeyCount() != 1 || len(l.GetKeys()) != 1 || !l.GetKeepKeys() {
		t.Errorf("lease: %v", l)
	}
	succeeded(n.RevokeLease(t.Context(), &pb.RevokeLeaseRequest{Id: -7}))(t)
	if kv := succeeded(n.GetKey(t.Context(), &pb.GetKeyRequest{Key: []byte("kept")}))(t).GetKv(); kv.GetLease() != 0 {
		t.Errorf("after the lease: %v", kv)
	}
}

func (n *nativeKeys) queue(t *testing.T) {
	a, b, c := n.lease(t), n.lease(t), n.lease(t)
	held := n.try(t, "q", a, 0)
	states := succeeded(n.WatchLock(t.Context(), &pb.WatchLockRequest{Name: "q"}))(t)
	holder := func() *pb.Contender { return succeeded(states.Recv())(t).GetLock().GetHolders()[0] }
	if h := holder(); !held.GetAcquired() || h.GetToken() != held.GetToken() {
		t.Fatalf("%v, watched as %v", held, h)
	}
	if !n.try(t, "q/nested", b, 0).GetAcquired() {
		t.Error("a lock blocks one below its name")
	}
	for _, stay := range []bool{false, true} {
		r := succeeded(n.AcquireLock(t.Context(), &pb.AcquireLockRequest{Name: "q", Lease: b, Wait: durationpb.New(time.Millisecond), StayQueued: stay}))(t)
		if r.GetAcquired() || r.GetToken() != 0 || (r.GetLock().GetWaiterCount() == 1) != stay {
			t.Errorf("stay_queued %t: %v", stay, r)
		}
	}
	last := n.wait(t.Context(), "q", c)
	n.awaitWaiters(t, "q", 2)
	succeeded(n.AcquireLock(t.Context(), &pb.AcquireLockRequest{Name: "q", Lease: a, Value: []byte("address")}))(t)
	if h := holder(); string(h.GetValue()) != "address" || h.GetToken() != held.GetToken() {
		t.Errorf("after a new value: %v", h)
	}
	page := succeeded(n.ListLocks(t.Context(), &pb.ListLocksRequest{PageSize: 1}))(t)
	page = succeeded(n.ListLocks(t.Context(), &pb.ListLocksRequest{PageToken: page.GetNextPageToken()}))(t)
	if len(page.GetLocks()) != 1 || page.GetLocks()[0].GetName() != "q/nested" || page.GetNextPageToken() != "" {
		t.Errorf("the second page: %v", page)
	}
	for _, token := range []uint64{held.GetToken() - 1, held.GetToken()} {
		r := succeeded(n.ReleaseLock(t.Context(), &pb.ReleaseLockRequest{Name: "q", Lease: a, Token: token}))(t)
		if r.GetReleased() != (token == held.GetToken()) {
			t.Errorf("release with token %d of %d: %v", token, held.GetToken(), r)
		}
	}
	second := holder()
	succeeded(n.RevokeLease(t.Context(), &pb.RevokeLeaseRequest{Id: b}))(t)
	if r := succeeded(last())(t); second.GetLease() != b || !r.GetAcquired() || r.GetToken() <= second.GetToken() {
		t.Errorf("%v, then %v", second, r)
	}
}

// A waiter whose lease ends is told so while the lock is still held, and one that disconnects leaves the queue.
func (n *nativeKeys) waiterEnds(t *testing.T) {
	n.try(t, "e", n.lease(t), 0)
	lease := n.lease(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	revoked, gone := n.wait(t.Context(), "e", lease), n.wait(ctx, "e", n.lease(t))
	n.awaitWaiters(t, "e", 2)
	succeeded(n.RevokeLease(t.Context(), &pb.RevokeLeaseRequest{Id: lease}))(t)
	_, err := revoked()
	_ = wantFault(t, err, fault.NotFound, "")
	cancel()
	if _, err := gone(); err == nil {
		t.Error("a canceled call succeeded")
	}
	n.awaitWaiters(t, "e", 0)
}

func (n *nativeKeys) semaphore(t *testing.T) {
	for i := range 3 {
		if r := n.try(t, "s", n.lease(t), 2); r.GetAcquired() != (i < 2) || r.GetLock().GetLimit() != 2 {
			t.Errorf("contender %d: %v", i, r)
		}
	}
	_, err := n.AcquireLock(t.Context(), &pb.AcquireLockRequest{Name: "s", Lease: n.lease(t), Limit: 3})
	_ = wantFault(t, err, fault.Conflict, "")
}

func fencedConfig(lock string, token uint64, name string) *pb.TxnRequest {
	return &pb.TxnRequest{
		Compare: []*pb.Compare{{Name: lock, Target: pb.Compare_TARGET_LOCK, Number: token}},
		Then:    []*pb.TxnOp{{Op: &pb.TxnOp_Put_{Put: &pb.TxnOp_Put{Name: name, Value: []byte("x")}}}},
	}
}

// Only the token of the holder passes: not that of a waiter, nor that of an earlier holder.
func (n *nativeKeys) fence(t *testing.T) {
	const lock = "/not a config name"
	first := n.lease(t)
	n.try(t, lock, first, 0)
	state := succeeded(n.AcquireLock(t.Context(), &pb.AcquireLockRequest{Name: lock, Lease: n.lease(t), StayQueued: true}))(t).GetLock()
	tokens := []uint64{state.GetHolders()[0].GetToken(), state.GetWaiters()[0].GetToken()}
	for _, valid := range tokens {
		for _, token := range tokens {
			r := succeeded(n.config.Txn(t.Context(), fencedConfig(lock, token, "fenced")))(t)
			_, err := n.PutKey(t.Context(), &pb.PutKeyRequest{
				Put:     &pb.KeyPut{Key: []byte("fenced")},
				Compare: []*pb.KeyCompare{{Range: &pb.KeyRange{Key: []byte(lock)}, Target: pb.Compare_TARGET_LOCK, Number: int64(token)}},
			})
			if r.GetSucceeded() != (token == valid) || (err == nil) != (token == valid) {
				t.Errorf("token %d while %d holds: config %t, key %v", token, valid, r.GetSucceeded(), err)
			}
		}
		succeeded(n.ReleaseLock(t.Context(), &pb.ReleaseLockRequest{Name: lock, Lease: first}))(t)
	}
	_, err := n.config.Txn(t.Context(), &pb.TxnRequest{Compare: []*pb.Compare{{Name: "fenced", Target: pb.Compare_TARGET_LEASE}}})
	_ = wantFault(t, err, fault.Invalid, "compare[0].target")
}

// The check of a token tells who holds a lock, so it requires the permission to read that lock.
func TestTxn_LockRequiresItsKeys(t *testing.T) {
	w := newWorld(t)
	w.write(t, `{"role":{"tenant":"shop","name":"job","rules":[{"verbs":["get","put"],"kinds":["config"]},{"verbs":["list"],"kinds":["kv"],"names":["job/*"]}]}}`)
	w.grant(t, "job", shop, "job", "")
	for lock, denied := range map[string]bool{"job": false, "jobs": true} {
		req := fencedConfig(lock, 5, "a")
		req.Tenant = shop
		if _, err := w.config.Txn(w.as(t.Context(), "job"), req); fault.Is(fromGRPC(err), fault.Denied) != denied {
			t.Errorf("lock %q: %v", lock, err)
		}
	}
}

func TestForward_NotWithALock(t *testing.T) {
	a, _, x, _ := pair(t)
	_, err := a.config.Txn(t.Context(), fencedConfig("job", 5, "dc2/a"))
	if e := wantFault(t, err, fault.Invalid, ""); !strings.Contains(e.Message, `"dc2"`) || len(x.calls) != 0 {
		t.Errorf("%v after %d forwarded calls", e, len(x.calls))
	}
}
