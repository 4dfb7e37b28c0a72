//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	grpcstatus "google.golang.org/grpc/status"

	"supercluster/api/etcd"
	"supercluster/internal/base/fault"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/test/testutil/wait"
)

// keysClient is a client of the etcd API whose methods fail the test on an error.
type keysClient struct {
	*clientv3.Client
	t   *testing.T
	ctx context.Context
}

func (h *etcdHarness) keysClient(t *testing.T) keysClient {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return keysClient{h.etcdClient(t, func(c *clientv3.Config) { c.MaxCallSendMsgSize = 8 << 20 }), t, ctx}
}

func (c keysClient) ok(err error) {
	if c.t.Helper(); err != nil {
		c.t.Fatal(err)
	}
}

func (c keysClient) put(key, value string) int64 {
	c.t.Helper()
	resp, err := c.Put(c.ctx, key, value)
	c.ok(err)
	return resp.Header.GetRevision()
}

func (c keysClient) count(prefix string) int64 {
	c.t.Helper()
	resp, err := c.Get(c.ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	c.ok(err)
	return resp.Count
}

func (c keysClient) grant(ttl int64) int64 {
	c.t.Helper()
	resp, err := c.Grant(c.ctx, ttl)
	c.ok(err)
	return int64(resp.ID)
}

// rawWatch opens a stream with one watcher, and reads its confirmation.
func (c keysClient) rawWatch(ctx context.Context, conn *grpc.ClientConn, req *etcdpb.WatchCreateRequest) etcdpb.Watch_WatchClient {
	c.t.Helper()
	stream, err := etcdpb.NewWatchClient(conn).Watch(ctx, grpc.MaxCallRecvMsgSize(64<<20))
	c.ok(err)
	c.ok(stream.Send(&etcdpb.WatchRequest{RequestUnion: &etcdpb.WatchRequest_CreateRequest{CreateRequest: req}}))
	if resp, err := stream.Recv(); !resp.GetCreated() || resp.GetCanceled() {
		c.t.Fatalf("the watcher was not created: %v, %v", resp, err)
	}
	return stream
}

func errorOf[T any](_ T, err error) error { return err }

func watchError(responses clientv3.WatchChan) error {
	resp := <-responses
	return resp.Err()
}

func TestEtcdKeys_BadInputChangesNothing(t *testing.T) {
	t.Parallel()
	c := etcdNode(t).keysClient(t)
	c.put("k", "old")
	c.put("large", strings.Repeat("v", etcd.MaxRequestBytes-100))
	lease, revision := c.grant(600), c.put("k", "v")
	c.ok(errorOf(c.Compact(c.ctx, revision)))
	puts := func(n, size int) (ops []clientv3.Op) {
		for i := range n {
			ops = append(ops, clientv3.OpPut(fmt.Sprint(n, "/", i), strings.Repeat("v", size)))
		}
		return ops
	}
	txn := func(ops ...clientv3.Op) error { return errorOf(c.Txn(c.ctx).Then(ops...).Commit()) }
	write, leases := clientv3.OpPut("k", "new"), etcdpb.NewLeaseClient(c.ActiveConnection())
	for name, tt := range map[string]struct{ got, want error }{
		"a large value":              {errorOf(c.Put(c.ctx, "k", strings.Repeat("v", etcd.MaxRequestBytes))), rpctypes.ErrRequestTooLarge},
		"a large transaction":        {txn(puts(100, 16<<10)...), rpctypes.ErrRequestTooLarge},
		"129 operations":             {txn(puts(129, 1)...), rpctypes.ErrTooManyOps},
		"129 operations when nested": {txn(append(puts(64, 1), clientv3.OpTxn(nil, nil, puts(64, 2)))...), rpctypes.ErrTooManyOps},
		"two puts of a key":          {txn(write, write), rpctypes.ErrDuplicateKey},
		"a nested put of a key":      {txn(write, clientv3.OpTxn(nil, nil, []clientv3.Op{write})), rpctypes.ErrDuplicateKey},
		"a put in a deleted range":   {txn(write, clientv3.OpDelete("a", clientv3.WithRange("z"))), rpctypes.ErrDuplicateKey},
		"a put in an endless range":  {txn(write, clientv3.OpDelete("a", clientv3.WithFromKey())), rpctypes.ErrDuplicateKey},
		"a read in the future":       {txn(write, clientv3.OpGet("k", clientv3.WithRev(revision+1))), rpctypes.ErrFutureRev},
		"a compacted read":           {txn(write, clientv3.OpGet("k", clientv3.WithRev(revision-1))), rpctypes.ErrCompacted},
		"an unknown lease":           {txn(write, clientv3.OpPut("l", "", clientv3.WithLease(7))), rpctypes.ErrLeaseNotFound},
		"a lease ID in use":          {rpctypes.Error(errorOf(leases.LeaseGrant(c.ctx, &etcdpb.LeaseGrantRequest{ID: lease, TTL: 5}))), rpctypes.ErrLeaseExist},
		"a TTL beyond the limit":     {errorOf(c.Grant(c.ctx, 9_000_000_001)), rpctypes.ErrLeaseTTLTooLarge},
		"a compacted watch":          {watchError(c.Watch(c.ctx, "k", clientv3.WithRev(revision-1))), rpctypes.ErrCompacted},
	} {
		if !errors.Is(tt.got, tt.want) {
			t.Errorf("%s: %v, want %v", name, tt.got, tt.want)
		}
	}
	life, err := c.TimeToLive(c.ctx, clientv3.LeaseID(lease))
	if c.ok(err); life.GetRevision() != revision || life.GrantedTTL != 600 {
		t.Errorf("the revision is %d instead of %d, and the TTL %d", life.GetRevision(), revision, life.GrantedTTL)
	}
	c.ok(txn(puts(128, 1)...))
	for ttl, want := range map[int64]int64{-1: 2, 0: 2, 1: 2, 365 * 24 * 3600: 365 * 24 * 3600, 9_000_000_000: 9_000_000_000} {
		granted, err := c.Grant(c.ctx, ttl)
		if c.ok(err); granted.TTL != want {
			t.Errorf("a TTL of %d is granted as %d", ttl, granted.TTL)
		}
		if ttl > 1 {
			life, err := c.TimeToLive(c.ctx, granted.ID)
			if c.ok(err); life.TTL > want || life.TTL < want-120 {
				t.Errorf("a lease of %d s has %d s left", want, life.TTL)
			}
		}
	}

	start := c.put("k", "now") + 2
	future := c.Watch(c.ctx, "k", clientv3.WithRev(start))
	c.put("k", "early")
	c.put("k", "due")
	if resp := <-future; len(resp.Events) != 1 || string(resp.Events[0].Kv.GetValue()) != "due" {
		t.Errorf("a watch in the future: %v, %v", resp.Events, resp.Err())
	}
}

func TestEtcdKeys_LargeResponsesArriveInParts(t *testing.T) {
	t.Parallel()
	c := etcdNode(t).keysClient(t)
	var revision int64
	for i := range 8 {
		revision = c.put(fmt.Sprint("k", i), strings.Repeat("v", 600<<10))
	}
	all := &etcdpb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}
	for limit, want := range map[int64]string{0: "01 23 45 67 count=8 more=false", 5: "01 23 4 count=8 more=true", 4: "01 23 count=8 more=true"} {
		all.Limit, all.Revision = limit, revision
		stream, err := etcdpb.NewKVClient(c.ActiveConnection()).RangeStream(c.ctx, all)
		c.ok(err)
		got := ""
		for chunk, err := stream.Recv(); !errors.Is(err, io.EOF); chunk, err = stream.Recv() {
			c.ok(err)
			for _, kv := range chunk.GetRangeResponse().GetKvs() {
				got += string(kv.GetKey()[1:])
			}
			if got += " "; chunk.GetRangeResponse().GetHeader() != nil {
				got += fmt.Sprintf("count=%d more=%t", chunk.GetRangeResponse().GetCount(), chunk.GetRangeResponse().GetMore())
			}
		}
		if got != want {
			t.Errorf("limit %d: %q, want %q", limit, got, want)
		}
	}

	for fragment, want := range map[bool]string{true: "2 true 2 true 2 true 2 false ", false: "8 false "} {
		stream := c.rawWatch(c.ctx, c.ActiveConnection(), &etcdpb.WatchCreateRequest{
			Key: all.GetKey(), RangeEnd: all.GetRangeEnd(), StartRevision: revision + 1, PrevKv: true, Fragment: fragment,
		})
		c.ok(stream.CloseSend()) // the watcher remains
		c.ok(errorOf(c.Delete(c.ctx, "k", clientv3.WithPrefix())))
		got := ""
		for more := true; more; {
			resp, err := stream.Recv()
			c.ok(err)
			got, more = got+fmt.Sprint(len(resp.GetEvents()), " ", resp.GetFragment(), " "), resp.GetFragment()
		}
		if got != want {
			t.Errorf("fragment %t: %q, want %q", fragment, got, want)
		}
	}
}

func TestEtcdKeys_WatcherThatStopsReading(t *testing.T) {
	t.Parallel()
	h := etcdNode(t, func(c *Config) { c.Limits.SendTimeout = 200 * time.Millisecond })
	c := h.keysClient(t)
	conn, err := grpc.NewClient(strings.TrimPrefix(h.endpoint, "http://"), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(64<<10))
	c.ok(err)
	defer conn.Close()
	stalled, next := c.rawWatch(c.ctx, conn, &etcdpb.WatchCreateRequest{Key: []byte("k")}), c.put("other", "")+1
	for range 8 {
		c.put("k", strings.Repeat("v", 256<<10))
	}
	wait.For(t, 10*time.Second, "the watches to close", func() bool { return h.core.Watches.Open() == 0 })
	resp, err := stalled.Recv()
	for ; err == nil; resp, err = stalled.Recv() {
		if got := resp.GetEvents()[0].Kv.GetModRevision(); got != next {
			t.Fatalf("revision %d instead of %d", got, next)
		}
		next += int64(len(resp.GetEvents()))
	}
	if grpcstatus.Code(err) != codes.Unavailable || errors.Is(rpctypes.Error(err), rpctypes.ErrNoLeader) {
		t.Errorf("the stream ended with %v, on which a client does not resume", err)
	}
}

// troubledRegion is a real region that can claim to have no leader, and lose the result of a write.
type troubledRegion struct {
	*region.Region
	leaderless, losing atomic.Bool
}

func (r *troubledRegion) Leaderless() time.Duration {
	if r.leaderless.Load() {
		return time.Minute
	}
	return 0
}

func (r *troubledRegion) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	result, err := r.Region.Propose(ctx, op)
	if r.losing.Load() {
		return record.Result{}, fault.Wrap(fault.OutcomeUnknown, fault.New(fault.Unavailable, "no leader"), "the result was lost")
	}
	return result, err
}

func TestEtcdKeys_WithoutLeader(t *testing.T) {
	t.Parallel()
	r := &troubledRegion{}
	h := etcdNode(t, func(c *Config) { r.Region, c.Region = c.Region.(*region.Region), r })
	c, create := h.keysClient(t), &etcdpb.WatchCreateRequest{Key: []byte("k")}
	r.losing.Store(true)
	if err := errorOf(c.Put(c.ctx, "k", "once")); !errors.Is(err, rpctypes.ErrTimeout) {
		t.Errorf("a write with an unknown outcome: %v", err)
	}
	r.losing.Store(false)

	required := clientv3.WithRequireLeader(c.ctx)
	strict, patient := c.rawWatch(required, c.ActiveConnection(), create), c.rawWatch(c.ctx, c.ActiveConnection(), create)
	keepAlive, err := etcdpb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(required)
	c.ok(err)
	r.leaderless.Store(true)
	for name, err := range map[string]error{
		"put": errorOf(c.Put(required, "k", "")), "watch": errorOf(strict.Recv()), "keep-alive": errorOf(keepAlive.Recv()), "new watch": watchError(c.Watch(required, "k")),
	} {
		if !errors.Is(rpctypes.Error(err), rpctypes.ErrNoLeader) {
			t.Errorf("%s: %v", name, err)
		}
	}
	c.put("k", "later")
	if resp, err := patient.Recv(); err != nil || resp.GetEvents()[0].Kv.GetVersion() != 2 {
		t.Errorf("the watch that requires no leader: %v, %v", resp, err)
	}
	r.leaderless.Store(false)

	locks, waited := v3lockpb.NewLockClient(c.ActiveConnection()), make(chan error, 1)
	c.ok(errorOf(locks.Lock(c.ctx, &v3lockpb.LockRequest{Name: []byte("l")})))
	go func() { waited <- errorOf(locks.Lock(c.ctx, &v3lockpb.LockRequest{Name: []byte("l")})) }()
	wait.For(t, 10*time.Second, "a key count of 2 under l/", func() bool { return c.count("l/") == 2 })
	h.stopEtcd()
	for _, err := range []error{errorOf(patient.Recv()), <-waited} {
		if !errors.Is(rpctypes.Error(err), rpctypes.ErrStopped) {
			t.Errorf("the node stops: %v", err)
		}
	}
}

func TestEtcdKeys_LocksAndElections(t *testing.T) {
	t.Parallel()
	c := etcdNode(t).keysClient(t)
	locks, elections, outcome := v3lockpb.NewLockClient(c.ActiveConnection()), v3electionpb.NewElectionClient(c.ActiveConnection()), make(chan error, 1)
	name := []byte("n")
	session, err := concurrency.NewSession(c.Client)
	c.ok(err)
	defer session.Orphan()
	recipe := concurrency.NewMutex(session, "n")
	c.ok(recipe.Lock(c.ctx))
	for text, acquire := range map[string]func(context.Context, int64) error{
		"mutex: session is expired": func(ctx context.Context, lease int64) error {
			return errorOf(locks.Lock(ctx, &v3lockpb.LockRequest{Name: name, Lease: lease}))
		},
		// etcd reports such a candidate as elected: https://github.com/etcdv3/etcd-client/issues/14.
		"election: not leader": func(ctx context.Context, lease int64) error {
			return errorOf(elections.Campaign(ctx, &v3electionpb.CampaignRequest{Name: name, Lease: lease}))
		},
	} {
		lease := c.grant(600)
		ctx, cancel := context.WithCancel(c.ctx)
		go func() { outcome <- acquire(ctx, lease) }()
		wait.For(t, 10*time.Second, "a key count of 2 under n/", func() bool { return c.count("n/") == 2 })
		cancel()
		wait.For(t, 10*time.Second, "a key count of 1 under n/", func() bool { return c.count("n/") == 1 })
		if <-outcome == nil {
			t.Fatal("a canceled waiter acquired the lock")
		}
		go func() { outcome <- acquire(c.ctx, lease) }()
		wait.For(t, 10*time.Second, "a key count of 2 under n/", func() bool { return c.count("n/") == 2 })
		c.ok(errorOf(c.Revoke(c.ctx, clientv3.LeaseID(lease))))
		if err := <-outcome; grpcstatus.Convert(err).Message() != text {
			t.Errorf("the lease has ended: %v, want %s", err, text)
		}
	}

	observer, err := elections.Observe(c.ctx, &v3electionpb.LeaderRequest{Name: name})
	c.ok(err)
	observe := func(want string) {
		if resp, err := observer.Recv(); err != nil || string(resp.GetKv().GetValue()) != want {
			t.Fatalf("observed %v, %v, want %q", resp, err, want)
		}
	}
	observe("")
	var won *v3electionpb.CampaignResponse
	go func() {
		var err error
		won, err = elections.Campaign(c.ctx, &v3electionpb.CampaignRequest{Name: name, Value: []byte("first")})
		outcome <- err
	}()
	wait.For(t, 10*time.Second, "a key count of 2 under n/", func() bool { return c.count("n/") == 2 })
	c.ok(errors.Join(recipe.Unlock(c.ctx), <-outcome))
	if err := recipe.TryLock(c.ctx); !errors.Is(err, concurrency.ErrLocked) {
		t.Errorf("the client's own recipe: %v", err)
	}
	c.ok(errorOf(elections.Proclaim(c.ctx, &v3electionpb.ProclaimRequest{Leader: won.GetLeader(), Value: []byte("second")})))
	observe("first")
	observe("second")
	c.ok(errorOf(elections.Resign(c.ctx, &v3electionpb.ResignRequest{Leader: won.GetLeader()})))
	c.ok(recipe.TryLock(c.ctx))
}

// With SUPERCLUSTER_ETCD_SCALE set, one client has 10,000 watchers and 100,000 leases.
func TestEtcdKeys_ManyWatchersAndLeases(t *testing.T) {
	t.Parallel()
	watchers, leases := 1000, 10_000
	if os.Getenv("SUPERCLUSTER_ETCD_SCALE") != "" {
		watchers, leases = 10*watchers, 10*leases
	}
	c := etcdNode(t).keysClient(t)
	channels := make([]clientv3.WatchChan, watchers)
	for i := range channels {
		channels[i] = c.Watch(c.ctx, "k"+strings.Repeat("/", i%2), clientv3.WithPrefix())
	}
	revision := c.put("k/1", "")
	for i, events := range channels {
		if resp := <-events; len(resp.Events) != 1 || resp.Events[0].Kv.GetModRevision() != revision {
			t.Fatalf("watcher %d: %v, %v", i, resp.Events, resp.Err())
		}
	}

	var clients sync.WaitGroup
	service := etcdpb.NewLeaseClient(c.ActiveConnection())
	for first := range 200 {
		clients.Go(func() {
			for id := first + 1; id <= leases && !t.Failed(); id += 200 {
				if _, err := service.LeaseGrant(c.ctx, &etcdpb.LeaseGrantRequest{ID: int64(id), TTL: int64(600 + id)}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	clients.Wait()
	stream, err := service.LeaseKeepAlive(c.ctx)
	c.ok(err)
	clients.Go(func() {
		for id := 1; id <= leases && stream.Send(&etcdpb.LeaseKeepAliveRequest{ID: int64(id)}) == nil; {
			id++
		}
	})
	for id := int64(1); id <= int64(leases); id++ {
		if resp, err := stream.Recv(); resp.GetID() != id || resp.GetTTL() != 600+id {
			t.Fatalf("keep-alive %d: %v, %v", id, resp, err)
		}
	}
	clients.Wait()
}
