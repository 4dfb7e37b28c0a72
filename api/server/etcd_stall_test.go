//go:build integration

package server

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"supercluster/region"
	"supercluster/region/lease"
	"supercluster/region/record"
	"supercluster/test/testutil/wait"
)

// stallingRegion is a real region that can hold back the result of one write, and the responses to keep-alives.
type stallingRegion struct {
	*region.Region
	keeper *lease.Keeper
	// holdWrite is cleared by the write that waits for resume.
	holdWrite atomic.Bool
	resume    chan struct{}
	// renewed is the last lease in a message to the leader, and slow the lease whose messages wait for resume.
	renewed, slow atomic.Uint64
}

func (r *stallingRegion) Leases() *lease.Keeper { return r.keeper }

func (r *stallingRegion) Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
	if leases, err := record.DecodeLeaseKeys(payload[1:]); err == nil && len(leases) > 0 {
		if r.renewed.Store(leases[len(leases)-1].ID); leases[0].ID == r.slow.Load() {
			<-r.resume
		}
	}
	return r.Region.Call(ctx, node, method, payload)
}

func (r *stallingRegion) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	result, err := r.Region.Propose(ctx, op)
	if r.holdWrite.Swap(false) {
		<-r.resume
	}
	return result, err
}

func TestEtcdKeys_StalledCalls(t *testing.T) {
	t.Parallel()
	r := &stallingRegion{resume: make(chan struct{})}
	r.keeper = lease.New(r, slog.New(slog.DiscardHandler))
	h := etcdNode(t, func(c *Config) { r.Region, c.Region = c.Region.(*region.Region), r })
	c := h.keysClient(t)
	ids := []int64{c.grant(600), c.grant(600)}
	paused, resume := context.WithCancel(c.ctx)
	defer resume()
	context.AfterFunc(paused, func() { close(r.resume) })

	// A keep-alive reaches the leader while an earlier one of its stream waits.
	stream, err := etcdpb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(c.ctx)
	c.ok(err)
	r.slow.Store(uint64(ids[0]))
	for _, id := range ids {
		c.ok(stream.Send(&etcdpb.LeaseKeepAliveRequest{ID: id}))
		wait.For(t, 10*time.Second, "the renewal", func() bool { return r.renewed.Load() == uint64(id) })
	}
	c.ok(stream.CloseSend())

	// The client abandons a call, and acquires the lock with another.
	locks, req := v3lockpb.NewLockClient(c.ActiveConnection()), &v3lockpb.LockRequest{Name: []byte("l"), Lease: ids[0]}
	ctx, abandon := context.WithCancel(c.ctx)
	abandoned := make(chan error)
	r.holdWrite.Store(true)
	go func() { abandoned <- errorOf(locks.Lock(ctx, req)) }()
	wait.For(t, 10*time.Second, "the write to be held", func() bool { return !r.holdWrite.Load() })
	abandon()
	if <-abandoned == nil {
		t.Fatal("the abandoned call succeeded")
	}
	held, err := locks.Lock(c.ctx, req)
	c.ok(err)

	resume()
	for _, id := range ids {
		if resp, err := stream.Recv(); resp.GetID() != id || resp.GetTTL() != 600 {
			t.Errorf("the response for lease %d is %v: %v", id, resp, err)
		}
	}
	h.stopEtcd() // waits for the abandoned call
	if now := r.Freshness().Positions.Data; now != uint64(held.GetHeader().GetRevision()) {
		t.Errorf("the lock was acquired at revision %d, and changed at %d", held.GetHeader().GetRevision(), now)
	}
}
