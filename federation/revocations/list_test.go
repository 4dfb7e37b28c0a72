package revocations

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry/rbac"
)

var now = time.Unix(1_800_000_000, 0)

func TestList_IsBounded(t *testing.T) {
	login := func(i int) *pb.StoredToken { return &pb.StoredToken{Hash: fmt.Append(nil, i), Login: &pb.Identity{}} }
	named := &pb.StoredToken{Hash: []byte("named"), TenantId: 1}
	expired := &pb.StoredToken{Hash: []byte("expired"), Expires: timestamppb.New(now.Add(-2 * keepExpired))}
	var list, read List
	list.Add(named)
	list.Add(expired)
	for i := range Limit {
		list.Add(login(i))
	}
	setup := &pb.RegionSetup{}
	list.Store(setup, now)
	setup.RevokedTokens = append(setup.RevokedTokens, 1) // a partial entry is ignored
	read.Merge(setup)
	if read.Len() != Limit || read.Forgotten != 1 || !read.Has(named) || read.Has(expired) || read.Has(login(0)) || !read.Has(login(1)) {
		t.Errorf("got %d entries and %d forgotten; want all but the expired token and the oldest login", read.Len(), read.Forgotten)
	}
	if !read.MayHaveForgotten(login(0)) || read.MayHaveForgotten(named) {
		t.Error("want doubt about logins only")
	}
	if read.ForgottenSince(&List{}, now) != 1 || read.ForgottenSince(&list, now) != 0 {
		t.Error("a forgotten entry must count unless the earlier list has it")
	}
	if read.Has(&pb.StoredToken{Hash: named.GetHash(), Created: timestamppb.New(now)}) {
		t.Error("a later token with the same secret counts as revoked")
	}
}

func TestList_KeepsTheNewestRevocation(t *testing.T) {
	var list, read List
	for i := range Limit {
		list.Add(&pb.StoredToken{Hash: fmt.Append(nil, i), Login: &pb.Identity{}})
	}
	backup := &pb.RegionSetup{}
	list.Store(backup, now)
	newest := &pb.StoredToken{Hash: []byte("newest"), Login: &pb.Identity{}, Expires: timestamppb.New(now.Add(time.Hour))}
	list.Add(newest)
	setup := &pb.RegionSetup{}
	list.Store(setup, now)
	read.Merge(setup)
	var restored List
	restored.Merge(backup)
	if !read.Has(newest) || read.ForgottenSince(&restored, now) != 0 {
		t.Error("revocations of tokens that never expire have displaced a later one")
	}
}

func TestIn_GrantedTokens(t *testing.T) {
	policy, method := rbac.Empty("dc1"), rbac.RealmName(1, 1, "vault")+"auth/approle"
	put := func(accessor, owner string) *rbac.Token {
		stored := &pb.StoredToken{Hash: []byte(accessor), Login: &pb.Identity{}, Grant: &pb.StoredGrant{Owner: owner}}
		token := &rbac.Token{StoredToken: stored, Accessor: accessor}
		value, err := proto.Marshal(stored)
		if err != nil || !policy.Put(&record.Record{Key: token.Key(), Value: value}) {
			t.Fatal("cannot store the token:", err)
		}
		return token
	}
	revoked, owned, other := put("revoked", ""), put("owned", method), put("other", "")
	txn := &record.Txn{Then: []record.TxnOp{{Type: record.TxnDelete, Key: rbac.SettingKey(method)}}}
	rbac.RemoveToken(txn, revoked)
	if list := In(policy, txn, now); !list.Has(revoked.StoredToken) || !list.Has(owned.StoredToken) || list.Has(other.StoredToken) {
		t.Error("want the deleted token and that of the deleted login method")
	}
}
