//go:build integration

package server

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
)

// maintenanceScene is a node with the tenants default and shop. A test chooses who calls.
type maintenanceScene struct {
	*etcdHarness
	c      *clientv3.Client
	raw    etcdserverpb.MaintenanceClient
	caller atomic.Pointer[access.Principal]
}

var (
	regionOperator = &access.Principal{Name: "ops", Role: access.RoleOperator}
	shopOperator   = &access.Principal{Name: "shop", Role: access.RoleOperator, Tenant: "shop", Namespace: "default"}
	regionReader   = &access.Principal{Name: "reader", Role: access.RoleReader}
)

func succeeds[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func TestEtcdMaintenance(t *testing.T) {
	t.Parallel()
	s := &maintenanceScene{}
	s.caller.Store(regionOperator)
	s.etcdHarness = etcdNode(t, func(c *Config) {
		c.Principal = func(context.Context) (access.Principal, error) { return *s.caller.Load(), nil }
	})
	s.c = s.etcdClient(t, func(c *clientv3.Config) { c.DialOptions = []grpc.DialOption{grpc.WithPerRPCCredentials(s)} })
	s.raw = etcdserverpb.NewMaintenanceClient(s.c.ActiveConnection())
	succeeds(s.tenants.CreateTenant(t.Context(), &pb.CreateTenantRequest{Tenant: &pb.Tenant{Name: "shop"}}))(t)
	for name, test := range map[string]func(*testing.T){
		"members": s.testMembers, "hash": s.testHash, "snapshot": s.testSnapshot, "alarm": s.testAlarm, "permissions": s.testPermissions,
	} {
		s.caller.Store(regionOperator)
		t.Run(name, test)
	}
}

// GetRequestMetadata selects the namespace of the caller.
func (s *maintenanceScene) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{rpctypes.TokenFieldNameGRPC: cmp.Or(s.caller.Load().Tenant, "default") + "/default/"}, nil
}

func (*maintenanceScene) RequireTransportSecurity() bool { return false }

// asShop runs fn as an operator of the tenant shop.
func (s *maintenanceScene) asShop(fn func()) {
	defer s.caller.Store(s.caller.Swap(shopOperator))
	fn()
}

func (s *maintenanceScene) testMembers(t *testing.T) {
	ctx := t.Context()
	status := succeeds(s.raw.Status(ctx, &etcdserverpb.StatusRequest{}))(t)
	members := succeeds(s.c.MemberList(ctx))(t).Members
	h := status.GetHeader()
	if len(members) != 1 || members[0].GetID() != h.GetMemberId() || status.GetLeader() != h.GetMemberId() || len(members[0].GetPeerURLs()) != 1 ||
		h.GetClusterId() == 0 || h.GetRaftTerm() == 0 || status.GetDbSize() == 0 {
		t.Errorf("got %v and %v", status, members)
	}
	s.asShop(func() {
		if m := succeeds(s.c.MemberList(ctx))(t).Members[0]; len(m.GetPeerURLs()) > 0 || m.GetClientURLs()[0] != s.endpoint {
			t.Errorf("a tenant sees %v", m)
		}
	})
	succeeds(s.c.MoveLeader(ctx, h.GetMemberId()))(t)
	if _, err := s.c.MoveLeader(ctx, 99); !errors.Is(err, rpctypes.ErrBadLeaderTransferee) {
		t.Errorf("moving the leader to no member: %v", err)
	}
	if _, err := s.c.MemberRemove(ctx, h.GetMemberId()); err == nil || !strings.Contains(err.Error(), "supercluster members remove") {
		t.Errorf("removing a member: %v", err)
	}
}

func (s *maintenanceScene) testHash(t *testing.T) {
	ctx := t.Context()
	hash := func(revision int64) uint32 {
		return succeeds(s.raw.HashKV(ctx, &etcdserverpb.HashKVRequest{Revision: revision}))(t).GetHash()
	}
	size := func() int64 { return succeeds(s.raw.Status(ctx, &etcdserverpb.StatusRequest{}))(t).GetDbSize() }
	first := succeeds(s.c.Put(ctx, "hashed", "1"))(t).Header.GetRevision()
	before, sizeBefore := hash(0), size()
	s.asShop(func() { succeeds(s.c.Put(ctx, "hashed", "of another tenant"))(t) })
	if hash(0) != before || size() != sizeBefore {
		t.Error("the hash or the size depends on another tenant")
	}
	second := succeeds(s.c.Put(ctx, "hashed", "2"))(t).Header.GetRevision()
	after := hash(0)
	if after == before || hash(first) != before || size() <= sizeBefore {
		t.Error("the hash or the size does not follow the keys")
	}
	succeeds(s.c.Compact(ctx, second))(t)
	succeeds(s.c.Defragment(ctx, s.endpoint))(t)
	if hash(second) != after || succeeds(s.raw.Hash(ctx, &etcdserverpb.HashRequest{}))(t).GetHash() != after {
		t.Error("compaction has changed the hash")
	}
	for revision, want := range map[int64]error{first: rpctypes.ErrCompacted, second + 1000: rpctypes.ErrFutureRev} {
		if _, err := s.c.HashKV(ctx, s.endpoint, revision); !errors.Is(err, want) {
			t.Errorf("at revision %d: got %v, want %v", revision, err, want)
		}
	}
}

func (s *maintenanceScene) testSnapshot(t *testing.T) {
	ctx := t.Context()
	lease := succeeds(s.c.Grant(ctx, 600))(t).ID
	var puts []clientv3.Op
	for i := range 100 {
		puts = append(puts, clientv3.OpPut(fmt.Sprintf("saved/\xff%d", i), strings.Repeat("v", 10*i), clientv3.WithLease(lease)))
	}
	succeeds(s.c.Txn(ctx).Then(puts...).Commit())(t)
	succeeds(s.c.Delete(ctx, "saved/\xff7"))(t) // the revision is now above that of every key (etcd-io/etcd#17780)
	s.asShop(func() { succeeds(s.c.Put(ctx, "saved/of another tenant", ""))(t) })
	live := succeeds(s.c.Get(ctx, "", clientv3.WithPrefix()))(t)
	want := map[string]*mvccpb.KeyValue{}
	for _, kv := range live.Kvs {
		want[string(kv.GetKey())] = kv
	}

	stream := succeeds(s.c.Snapshot(ctx))(t)
	defer stream.Close()
	file := succeeds(io.ReadAll(stream))(t)
	contents := file[:len(file)-sha256.Size]
	if sum := sha256.Sum256(contents); len(contents)%512 != 0 || !bytes.HasSuffix(file, sum[:]) {
		t.Fatalf("the file of %d bytes does not end with its hash", len(file))
	}
	path := filepath.Join(t.TempDir(), "db")
	succeeds(0, os.WriteFile(path, contents, 0o600))(t)
	db := succeeds(bbolt.Open(path, 0o600, nil))(t)
	defer db.Close()
	succeeds(0, db.View(func(tx *bbolt.Tx) error {
		if got := binary.BigEndian.Uint64(tx.Bucket([]byte("meta")).Get([]byte("finishedCompactRev"))); int64(got) != live.Header.GetRevision() {
			t.Errorf("etcd would continue at revision %d, not %d", got, live.Header.GetRevision())
		}
		if tx.Bucket([]byte("lease")).Get(binary.BigEndian.AppendUint64(nil, uint64(lease))) == nil {
			t.Error("the lease is missing")
		}
		return errors.Join(<-tx.Check(), tx.Bucket([]byte("key")).ForEach(func(revision, value []byte) error {
			kv := &mvccpb.KeyValue{}
			err := proto.Unmarshal(value, kv)
			if !proto.Equal(kv, want[string(kv.GetKey())]) || int64(binary.BigEndian.Uint64(revision)) != kv.GetModRevision() {
				t.Errorf("unexpected key %v at %x", kv, revision)
			}
			delete(want, string(kv.GetKey()))
			return err
		}))
	}))(t)
	if len(want) > 0 {
		t.Errorf("%d keys are missing", len(want))
	}
}

func TestEtcdSnapshot_HasTheUsersOnlyForRoot(t *testing.T) {
	t.Parallel()
	w := newAuthWorld(t)
	addEtcdUser(t, w.realm(t, "saved"), "app", "app", "a", "b")
	w.write(t, `{"role":{"tenant":"shop","name":"keys","rules":[{"verbs":["*"],"kinds":["kv","lease"]}]}}`)
	w.grant(t, "keys", shop, "keys", "")
	raw := etcdserverpb.NewMaintenanceClient(w.etcdAs(t, "shop/saved/"+w.tokens["keys"]).ActiveConnection())
	_, err := succeeds(raw.Snapshot(t.Context(), &etcdserverpb.SnapshotRequest{}))(t).Recv()
	if !errors.Is(rpctypes.Error(err), rpctypes.ErrPermissionDenied) {
		t.Errorf("while authentication is enabled, a snapshot without the users returns %v", err)
	}
	files := map[string]string{"saved/" + w.tokens["admin"]: "[1] [app] a-b true", "default/" + w.tokens["keys"]: "[] [] - false"}
	for caller, want := range files {
		c := w.etcdAs(t, "shop/"+caller)
		stream := succeeds(c.Snapshot(t.Context()))(t)
		file, path := succeeds(io.ReadAll(stream))(t), filepath.Join(t.TempDir(), "db")
		succeeds(0, errors.Join(stream.Close(), os.WriteFile(path, file[:len(file)-sha256.Size], 0o600)))(t)
		db := succeeds(bbolt.Open(path, 0o600, nil))(t)
		succeeds(0, errors.Join(db.View(func(tx *bbolt.Tx) error {
			get := func(bucket, key string) []byte { return tx.Bucket([]byte(bucket)).Get([]byte(key)) }
			user, role := &authpb.User{}, &authpb.Role{}
			err := errors.Join(proto.Unmarshal(get("authUsers", "app"), user), proto.Unmarshal(get("authRoles", "app"), role))
			granted := append(role.GetKeyPermission(), nil)[0]
			works := bcrypt.CompareHashAndPassword(user.GetPassword(), []byte(etcdPassword)) == nil
			got := fmt.Sprintf("%v %v %s-%s %v", get("auth", "authEnabled"), user.GetRoles(), granted.GetKey(), granted.GetRangeEnd(), works)
			if got != want {
				t.Errorf("%s: got %q, want %q", caller, got, want)
			}
			return err
		}), db.Close()))(t)
	}
}

func (s *maintenanceScene) testAlarm(t *testing.T) {
	ctx := t.Context()
	succeeds(pb.NewQuotaServiceClient(s.conn).SetTenantQuota(ctx, &pb.SetTenantQuotaRequest{Tenant: "shop", MaxBytes: proto.Uint64(4096)}))(t)
	alarms := func() int { return len(succeeds(s.c.AlarmList(ctx))(t).Alarms) }
	s.asShop(func() {
		if _, err := s.c.Put(ctx, "full", strings.Repeat("v", 5000)); !errors.Is(err, rpctypes.ErrNoSpace) || alarms() != 1 {
			t.Errorf("beyond the quota: %v, with %d alarms", err, alarms())
		}
	})
	if alarms() != 0 {
		t.Error("another tenant sees the alarm")
	}
	s.asShop(func() {
		if cleared := succeeds(s.c.AlarmDisarm(ctx, &clientv3.AlarmMember{}))(t).Alarms; len(cleared) != 1 || alarms() != 0 {
			t.Errorf("cleared %v, and %d are left", cleared, alarms())
		}
	})
	s.asShop(func() { s.testRoomAgain(t) })
	raise := &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_ACTIVATE, Alarm: etcdserverpb.AlarmType_NOSPACE}
	if _, err := s.raw.Alarm(ctx, raise); err == nil {
		t.Error("a client has raised an alarm")
	}
}

// testRoomAgain requires a quota of 4096 bytes.
func (s *maintenanceScene) testRoomAgain(t *testing.T) {
	ctx, value := t.Context(), strings.Repeat("v", 3000)
	for range 5 {
		succeeds(s.c.Put(ctx, "first", value))(t)
	}
	failsWith(t, rpctypes.ErrNoSpace)(s.c.Put(ctx, "second", value))
	status := succeeds(s.raw.Status(ctx, &etcdserverpb.StatusRequest{}))(t)
	if size := status.GetDbSize(); size < 3000 || size > status.GetDbSizeQuota() || !strings.Contains(fmt.Sprint(status.GetErrors()), "max-bytes is 4096") {
		t.Errorf("near the quota: %v", status)
	}
	succeeds(s.c.Delete(ctx, "first"))(t)
	if alarms := succeeds(s.c.AlarmList(ctx))(t).Alarms; len(alarms) > 0 {
		t.Errorf("with room again: %v", alarms)
	}
}

func (s *maintenanceScene) testPermissions(t *testing.T) {
	ctx := t.Context()
	denied := func(what string, err error) {
		t.Helper()
		if rpctypes.ErrorDesc(err) != rpctypes.ErrPermissionDenied.Error() {
			t.Errorf("%s by %s: %v", what, s.caller.Load().Name, err)
		}
	}
	s.caller.Store(shopOperator)
	_, err := s.raw.MoveLeader(ctx, &etcdserverpb.MoveLeaderRequest{TargetID: 1})
	denied("MoveLeader", err)
	s.caller.Store(regionReader)
	_, err = s.raw.HashKV(ctx, &etcdserverpb.HashKVRequest{})
	denied("HashKV", err)
	_, err = s.raw.Defragment(ctx, &etcdserverpb.DefragmentRequest{})
	denied("Defragment", err)
	_, err = s.raw.Alarm(ctx, &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_DEACTIVATE})
	denied("Alarm", err)
	_, err = succeeds(s.raw.Snapshot(ctx, &etcdserverpb.SnapshotRequest{}))(t).Recv()
	denied("Snapshot", err)
}
