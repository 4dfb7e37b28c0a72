package node

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testdev"
)

const disableSurvival = "namespace federate default --survive node --home dc1"

// etcdClient restarts a region with the etcd API, and connects to it.
func (r meshRegion) etcdClient() *clientv3.Client {
	r.Stop()
	r.Config.Listen.Etcd = fmt.Sprint("127.0.0.1:", importOK(procs.FreePorts(1))[0])
	importOK(0, r.Start(r.t.Context()))
	c := importOK(clientv3.New(clientv3.Config{Endpoints: []string{r.Config.Listen.Etcd}}))
	r.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (r meshRegion) nativeConn() *grpc.ClientConn {
	c := importOK(grpc.NewClient(r.Config.Listen.GRPC, grpc.WithTransportCredentials(insecure.NewCredentials())))
	r.t.Cleanup(func() { _ = c.Close() })
	return c
}

// surviveEverywhere enables survival, and waits until each region serves the keys.
func surviveEverywhere(all []meshRegion) {
	all[0].succeeds(enableSurvival)
	for _, r := range all {
		r.succeeds("kv list")
	}
}

// etcdStreamsEnd opens a watch and a keep-alive stream. Its result requires that both have ended with a retryable error.
func etcdStreamsEnd(t *testing.T, c *clientv3.Client) (ended func()) {
	ctx := within(t, time.Minute)
	watch := importOK(etcdserverpb.NewWatchClient(c.ActiveConnection()).Watch(ctx))
	create := &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: &etcdserverpb.WatchCreateRequest{Key: []byte("idle")}}
	importOK(0, watch.Send(&etcdserverpb.WatchRequest{RequestUnion: create}))
	importOK(watch.Recv())
	alive := importOK(etcdserverpb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(ctx))
	renew := func() error {
		_ = alive.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: 7}) // if the stream has ended, Recv says why
		_, err := alive.Recv()
		return err
	}
	importOK(0, renew())
	return func() {
		t.Helper()
		if _, err := watch.Recv(); grpcstatus.Code(err) != codes.Unavailable {
			t.Errorf("the watch ended with %v", err)
		}
		if err := renew(); grpcstatus.Code(err) != codes.Unavailable {
			t.Errorf("the keep-alive stream ended with %v", err)
		}
	}
}

func TestSurvival_EtcdIsOneCluster(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	ctx, one, two := within(t, time.Minute), all[0].etcdClient(), all[1].etcdClient()
	wantCompacted := func(c *clientv3.Client, from int64) {
		t.Helper()
		if r := <-c.Watch(ctx, "k", clientv3.WithRev(from)); !errors.Is(r.Err(), rpctypes.ErrCompacted) {
			t.Errorf("a watch from revision %d of the former store got %v, %v", from, r.Events, r.Err())
		}
	}
	regional := importOK(two.Put(ctx, "k", "regional")).Header
	importOK(two.Delete(ctx, "k"))
	ended := etcdStreamsEnd(t, two)
	surviveEverywhere(all)
	ended()
	wantCompacted(two, regional.GetRevision()+1)

	lease := importOK(one.Grant(ctx, 60)).ID
	written := importOK(one.Put(ctx, "k", "v", clientv3.WithLease(lease))).Header
	if written.GetClusterId() == regional.GetClusterId() || written.GetRevision() <= regional.GetRevision() {
		t.Errorf("the header was %v, and is %v in the group", regional, written)
	}
	events, alive := <-two.Watch(ctx, "k", clientv3.WithRev(written.GetRevision())), importOK(two.KeepAliveOnce(ctx, lease))
	if len(events.Events) != 1 || events.Events[0].Kv.GetModRevision() != written.GetRevision() || alive.TTL != 60 {
		t.Errorf("the other region has the events %v and the TTL %d", events.Events, alive.TTL)
	}
	members, status := importOK(two.MemberList(ctx)), importOK(two.Status(ctx, all[1].Config.Listen.Etcd))
	for name, h := range map[string]*etcdserverpb.ResponseHeader{
		"get": importOK(two.Get(ctx, "k")).Header, "watch": events.Header, "keep-alive": alive.ResponseHeader, "members": members.Header,
		"status": status.Header, "auth": importOK(two.AuthStatus(ctx)).Header,
	} {
		if h.GetClusterId() != written.GetClusterId() || h.GetRaftTerm() < written.GetRaftTerm() || h.GetMemberId() == written.GetMemberId() {
			t.Errorf("%s has the header %v in one region, and a put %v in another", name, h, written)
		}
	}
	urls := map[uint64]string{}
	for _, m := range members.Members {
		urls[m.GetID()] = strings.Join(m.GetClientURLs(), ",")
	}
	if _, listed := urls[status.Leader]; !listed || urls[status.Header.GetMemberId()] != "http://"+all[1].Config.Listen.Etcd {
		t.Errorf("the members are %v, with the status %v", members.Members, status)
	}
	if urls[written.GetMemberId()] != "http://"+all[0].Config.Listen.Etcd {
		t.Errorf("the members %v lack the URL of the other region", members.Members)
	}
	importOK(one.UserAdd(ctx, "ada", "secret"))
	if users := importOK(two.UserList(ctx)).Users; len(users) != 1 {
		t.Errorf("the other region has the users %v", users)
	}

	all[0].do("kv advance-revision 5000 -n default")
	all[0].do("kv advance-revision 9000")
	last := importOK(two.Revoke(ctx, lease)).Header.GetRevision()
	if last <= 5000 || last >= 9000 {
		t.Errorf("the group is at revision %d", last)
	}
	ended = etcdStreamsEnd(t, two)
	all[0].do(disableSurvival)
	ended()
	all[1].succeeds("namespace release default")
	if h := importOK(two.Put(ctx, "k", "back")).Header; h.GetClusterId() != regional.GetClusterId() || h.GetRevision() <= last {
		t.Errorf("the header is %v after revision %d of the group", h, last)
	}
	wantCompacted(two, last)
}

func TestSurvival_LockFencesConfig(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	surviveEverywhere(all)
	ctx, one, two := within(t, time.Minute), all[0].nativeConn(), all[1].nativeConn()
	acquire := func(c *grpc.ClientConn) (int64, *pb.AcquireLockResponse) {
		grant := &pb.GrantLeaseRequest{Ttl: durationpb.New(time.Minute)}
		lease := importOK(pb.NewLeaseServiceClient(c).GrantLease(ctx, grant)).GetLease().GetId()
		return lease, importOK(pb.NewLockServiceClient(c).AcquireLock(ctx, &pb.AcquireLockRequest{Name: "l", Lease: lease}))
	}
	fenced := func(token uint64, then ...*pb.TxnOp) bool {
		compare := []*pb.Compare{{Name: "l", Target: pb.Compare_TARGET_LOCK, Number: token}}
		return importOK(pb.NewConfigServiceClient(two).Txn(ctx, &pb.TxnRequest{Compare: compare, Then: then})).GetSucceeded()
	}
	put := &pb.TxnOp{Op: &pb.TxnOp_Put_{Put: &pb.TxnOp_Put{Name: "c", Value: []byte("fenced")}}}
	lease, first := acquire(one)
	if _, second := acquire(two); !first.GetAcquired() || second.GetAcquired() {
		t.Fatalf("the regions got %v and %v", first, second)
	}
	if !fenced(first.GetToken(), put) || !fenced(first.GetToken()) {
		t.Error("the holder's transaction failed")
	}
	all[2].shows("config get c", "fenced")
	revoked := importOK(pb.NewLeaseServiceClient(two).RevokeLease(ctx, &pb.RevokeLeaseRequest{Id: lease})).GetHeader()
	if _, next := acquire(two); next.GetToken() <= first.GetToken() || fenced(first.GetToken(), put) || fenced(first.GetToken()) {
		t.Errorf("token %d still fences after token %d", first.GetToken(), next.GetToken())
	}

	// A session can have tokens of both stores, and applies to reads from either.
	all[0].do("namespace create local")
	keys, k := pb.NewKVServiceClient(one), &pb.KeyPut{Key: []byte("k")}
	regional := importOK(keys.PutKey(ctx, &pb.PutKeyRequest{Namespace: "local", Put: k})).GetHeader()
	session := &pb.ReadOptions{Session: revoked.GetSessionToken() + "," + regional.GetSessionToken()}
	listed := importOK(keys.ListKeys(ctx, &pb.ListKeysRequest{Range: &pb.KeyRange{Key: []byte("l"), Prefix: true}, Read: session}))
	if h := listed.GetHeader(); h.GetRegion() != revoked.GetRegion() || h.GetRegion() == "dc1" || h.GetRevision() < revoked.GetRevision() {
		t.Errorf("a read has the header %v after a write with %v", h, revoked)
	}
	written := importOK(keys.PutKey(ctx, &pb.PutKeyRequest{Put: k})).GetHeader()
	session = &pb.ReadOptions{Session: written.GetSessionToken()}
	importOK(pb.NewConfigServiceClient(two).GetConfig(ctx, &pb.GetConfigRequest{Name: "c", Read: session}))
}

func TestSurvival_BatchWritesEachKeyToItsStore(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	surviveEverywhere(all)
	all[0].do("namespace create local")
	stream := importOK(pb.NewBatchServiceClient(all[0].nativeConn()).StreamWrites(within(t, time.Minute)))
	request := &pb.StreamWritesRequest{}
	for id, namespace := range []string{"local", "default", "local", "default"} {
		put := &pb.PutKeyRequest{Namespace: namespace, Put: &pb.KeyPut{Key: fmt.Append(nil, "k", id), Value: []byte("batched")}}
		request.Writes = append(request.Writes, &pb.BatchedWrite{
			Id: uint64(id), Method: pb.KVService_PutKey_FullMethodName, Request: importOK(proto.Marshal(put)),
		})
	}
	importOK(0, stream.Send(request))
	for left := len(request.GetWrites()); left > 0; {
		for _, result := range importOK(stream.Recv()).GetResults() {
			left--
			var put pb.PutKeyResponse
			importOK(0, proto.Unmarshal(result.GetResponse(), &put))
			if len(result.GetStatus()) > 0 || (put.GetHeader().GetRegion() == "dc1") != (result.GetId()%2 == 0) {
				t.Errorf("write %d: %v, %q", result.GetId(), &put, result.GetStatus())
			}
		}
	}
	all[0].shows("kv get k2 -n local", "batched")
	all[1].shows("kv get k3", "batched")
}

func TestSurvival_LowestQuotaApplies(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	surviveEverywhere(all)
	all[0].do("tenant quota default --max-bytes 100000")
	all[1].do("tenant quota default --max-bytes 1000")
	large, n := strings.Repeat("v", 2000), 0
	awaitText(t, "max-bytes is 1000,", func() string {
		n++
		_, remarks, _ := all[0].try("", "kv put k "+large+strings.Repeat("v", n))
		return remarks
	})
	all[1].do("tenant quota default --max-bytes 0")
	all[1].succeeds("kv put other " + large)
	all[1].rejects("kv put huge "+strings.Repeat(large, 50), "max-bytes is 100000,")
	var quota pb.TenantQuota
	importOK(0, protojson.Unmarshal([]byte(all[1].do("tenant quota default -o json")), &quota))
	if group := quota.GetGroupBytes(); group.GetLimit() != 100000 || group.GetUsed() < 2000 || quota.GetBytes().GetUsed() >= 2000 {
		t.Errorf("the quota is %v", &quota)
	}
	if table := all[1].do("tenant quota default"); !regexp.MustCompile(`bytes +\d{4} +97.7KiB +group +ok`).MatchString(table) {
		t.Errorf("the table lacks the group:\n%s", table)
	}
}

func TestSurvival_ImportsFromEtcd(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	surviveEverywhere(all)
	endpoint := fmt.Sprint("127.0.0.1:", importOK(procs.FreePorts(1))[0])
	source := meshRegion{testdev.Start(t, map[string][]string{"etcd": {endpoint}}).All[0], t}
	source.succeeds("kv advance-revision 70000000")
	source.do("kv put k imported")
	all[0].do("import etcd --etcd-endpoints %s", endpoint)
	got := importOK(pb.NewKVServiceClient(all[1].nativeConn()).GetKey(t.Context(), &pb.GetKeyRequest{Key: []byte("k")})).GetKv()
	if string(got.GetValue()) != "imported" || got.GetModifyRevision() <= 70000000 {
		t.Errorf("the other region has %v", got)
	}

	// A dry run counts what the group stores.
	all[0].do("tenant quota default --max-bytes 3000")
	all[0].do("%s", "kv put other "+strings.Repeat("v", 2000))
	source.do("%s", "kv put new/k "+strings.Repeat("v", 2000))
	awaitText(t, "of its quota of 3000", func() string {
		_, remarks, _ := all[0].try("", "import etcd --dry-run --prefix new/ --etcd-endpoints "+endpoint)
		return remarks
	})
}
