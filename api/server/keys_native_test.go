//go:build integration

package server

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/wait"
)

// nativeKeys is a node with the clients of its native API for keys, leases and locks.
type nativeKeys struct {
	*harness
	pb.KVServiceClient
	pb.LeaseServiceClient
	pb.LockServiceClient
}

func TestNativeKeys(t *testing.T) {
	h := realNode(t, func(c *Config) { c.Limits.Watches, c.Limits.SendTimeout = 2, time.Second })
	n := &nativeKeys{h, pb.NewKVServiceClient(h.conn), pb.NewLeaseServiceClient(h.conn), pb.NewLockServiceClient(h.conn)}
	for _, c := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"Rejections", n.rejections},
		{"Pages", n.pages},
		{"Retry", n.retry},
		{"Txn", n.txn},
		{"Large", n.large},
		{"Watch", n.watchKeys},
		{"WatchOverHTTP", n.watchOverHTTP},
		{"Leases", n.leases},
		{"PaddedLeaseID", n.paddedLeaseID},
		{"Queue", n.queue},
		{"WaiterEnds", n.waiterEnds},
		{"Semaphore", n.semaphore},
		{"Fence", n.fence},
	} {
		t.Run(c.name, c.run)
		wait.For(t, 10*time.Second, "the watches to close", func() bool { return h.core.Watches.Open() == 0 })
	}
}

// succeeded returns the response of a call that must not fail.
func succeeded[R any](r R, err error) func(*testing.T) R {
	return func(t *testing.T) R {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
}

func underPrefix(prefix string) *pb.KeyRange { return &pb.KeyRange{Key: []byte(prefix), Prefix: true} }

func (n *nativeKeys) putKey(t *testing.T, key, value string) uint64 {
	t.Helper()
	return succeeded(n.PutKey(t.Context(), &pb.PutKeyRequest{Put: &pb.KeyPut{Key: []byte(key), Value: []byte(value)}}))(t).GetHeader().GetRevision()
}

func (n *nativeKeys) rejections(t *testing.T) {
	before := n.putKey(t, "a", "1")
	secret := rbac.TokenPrefix + strings.Repeat("a", 16) + "_" + strings.Repeat("b", 52)
	token := base64.StdEncoding.EncodeToString([]byte("x/" + secret))
	nested := strings.Repeat(`{"then":[{"txn":`, 32) + `{"then":[{"put":{"key":"YQ=="}}]}` + strings.Repeat(`}]}`, 32)
	wide := `{"txn":{"else":[` + strings.Repeat(`{"get":{"range":{"key":"YQ=="}}},`, 1023) + `{"get":{"range":{"key":"YQ=="}}}]}}`
	compare := func(c string) string { return `{"put":{"key":"YQ=="},"compare":[` + c + `]}` }
	for _, c := range [][3]string{
		{"kv/put", `{"put":{"key":"YQ==","value":"YQ==","keep_value":true}}`, "put.value"},
		{"kv/put", `{"put":{"key":"YQ==","lease":1,"keep_lease":true}}`, "put.lease"},
		{"kv/put", `{"put":{"key":"YQ==","lease":1}}`, "lease 1 does not exist"},
		{"kv/put", `{"put":{"key":"` + token + `"}}`, "must not contain an API token"},
		{"kv/put", compare(`{"range":{"key":"YQ=="},"target":"TARGET_VALUE","number":1}`), "compare[0].number"},
		{"kv/put", compare(`{"range":{"key":"YQ=="},"target":"TARGET_VERSION","value":"YQ=="}`), "compare[0].value"},
		{"kv/put", compare(`{"range":{"key":"YQ=="},"target":"TARGET_VERSION","number":-1}`), "compare[0].number"},
		{"kv/put", compare(`{"range":{"key":"YQ==","prefix":true},"target":"TARGET_LOCK","number":1}`), "compare[0].range"},
		{"kv/put", compare(`{"range":{"key":"YQ=="},"target":"TARGET_LOCK","operator":"OPERATOR_LESS","number":1}`), "compare[0].operator"},
		{"kv/put", compare(`{"range":{"key":"YQ=="},"target":"TARGET_LOCK"}`), "must be a fencing token"},
		{"kv/delete", `{"delete":{"range":{}}}`, "delete.range.key"},
		{"kv/delete", `{"delete":{"range":{"prefix":true,"end":"Yg=="}}}`, "only one of"},
		{"kv/delete", `{"delete":{"range":{"key":"Yg==","end":"YQ=="}}}`, "must sort after"},
		{"kv/txn", `{"txn":{"then":[{"txn":{}}]}}`, "has no comparison"},
		{"kv/txn", `{"txn":{"then":[{"put":{"key":"YQ=="}},{"txn":{"then":[{"put":{"key":"YQ=="}}]}}]}}`, "twice"},
		{"kv/txn", `{"txn":{"else":[{"get":{"range":{"prefix":true},"limit":1,"count_only":true}}]}}`, "txn.else[0].get.limit"},
		{"kv/txn", `{"txn":` + nested + `}`, "at most 32 deep"},
		{"kv/txn", `{"txn":{"then":[` + strings.Repeat(wide+",", 3) + wide + `]}}`, "at most 4096 operations"},
		{"kv/compact", `{"revision":1000000}`, "does not exist yet"},
		{"leases", `{"ttl":"0s"}`, "ttl"},
		{"leases", `{"ttl":"9000000001s"}`, "ttl"},
		{"lock-acquire/a", `{}`, "lease"},
		{"lock-acquire/a", `{"lease":1,"wait":"601s"}`, "wait"},
		{"lock-acquire/a", `{"lease":1}`, "lease 1 does not exist"},
		{"kv/keys?count_only=true&page_size=1", "", "count_only"},
		{"kv/keys?page_token=x", "", "page_token"},
		{"kv/key?key=YQ==&read.consistency=CONSISTENCY_BOUNDED", "", "read.max_age"},
		{"kv/watch?range.prefix=true&range.from_key=true", "", "only one of"},
		{"lock-watch", "", "name"},
	} {
		method := http.MethodPost
		if c[1] == "" {
			method = http.MethodGet
		}
		a := n.do(t, method, "/api/v1/"+c[0], c[1], "Content-Type: application/json")
		if a.status/100 != 4 || !strings.Contains(a.text, c[2]) {
			t.Errorf("%s %.120s: %d %s, want %q", c[0], c[1], a.status, a.text, c[2])
		}
	}
	if after := n.putKey(t, "a", secret); after != before+1 { // values are opaque
		t.Errorf("rejected requests moved the revision from %d to %d", before, after-1)
	}
}

// Random ranges of binary keys are listed completely and at one revision, whatever the page size.
func (n *nativeKeys) pages(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	word := func() string {
		b := []byte("p")
		for range random.IntN(4) {
			b = append(b, "\x00a\xff"[random.IntN(3)])
		}
		return string(b)
	}
	var keys []string
	for range 30 {
		keys = append(keys, word())
		n.putKey(t, keys[len(keys)-1], "old")
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)
	for range 30 {
		from, to := word(), word()
		req := &pb.ListKeysRequest{Range: underPrefix(from), PageSize: 1 + random.Uint32N(4)}
		want := slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return !strings.HasPrefix(k, from) })
		if from < to {
			req.Range = &pb.KeyRange{Key: []byte(from), End: []byte(to)}
			want = slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return k < from || k >= to })
		}
		var got []string
		for more := true; more; more = req.GetPageToken() != "" {
			page := succeeded(n.ListKeys(t.Context(), req))(t)
			for _, kv := range page.GetKvs() {
				got = append(got, string(kv.GetKey()))
			}
			req.PageToken = page.GetNextPageToken()
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%v: %q, want %q", req, got, want)
		}
	}

	req := &pb.ListKeysRequest{Range: underPrefix("p"), PageSize: uint32(len(keys) - 1)}
	first := succeeded(n.ListKeys(t.Context(), req))(t)
	n.putKey(t, keys[len(keys)-1], "new")
	req.PageToken = first.GetNextPageToken()
	second := succeeded(n.ListKeys(t.Context(), req))(t)
	if string(second.GetKvs()[0].GetValue()) != "old" || second.GetHeader().GetRevision() != first.GetHeader().GetRevision() {
		t.Errorf("the second page of revision %d: %v", first.GetHeader().GetRevision(), second)
	}
	raw := succeeded(base64.RawURLEncoding.DecodeString(req.GetPageToken()))(t)
	for _, bad := range []*pb.ListKeysRequest{
		{Range: underPrefix("p"), PageToken: base64.RawURLEncoding.EncodeToString(append(raw[:16:16], '0'))},
		{Range: underPrefix("pa"), PageToken: req.GetPageToken()},
		{Range: underPrefix("p"), PageToken: req.GetPageToken(), Revision: 1},
	} {
		_, err := n.ListKeys(t.Context(), bad)
		_ = wantFault(t, err, fault.Invalid, "page_token")
	}
}

// A repeated request returns the first result, although its condition no longer holds.
func (n *nativeKeys) retry(t *testing.T) {
	revision := n.putKey(t, "r/1", "old")
	put := &pb.PutKeyRequest{
		Put: &pb.KeyPut{Key: []byte("r/1"), Value: []byte("new"), Previous: true}, Options: &pb.WriteOptions{RequestId: "put"},
		Compare: []*pb.KeyCompare{{Range: &pb.KeyRange{Key: []byte("r/1")}, Target: pb.Compare_TARGET_MODIFY_REVISION, Number: int64(revision)}},
	}
	for _, again := range []bool{false, true} {
		r := succeeded(n.PutKey(t.Context(), put))(t)
		if h := r.GetHeader(); h.GetDuplicate() != again || h.GetRevision() != revision+1 || string(r.GetPrevious().GetValue()) != "old" {
			t.Errorf("put, repeated %t: %v", again, r)
		}
	}
	put.Options = nil
	_, err := n.PutKey(t.Context(), put)
	_ = wantFault(t, err, fault.Conflict, "")
	n.putKey(t, "r/2", "")
	del := &pb.DeleteKeysRequest{Delete: &pb.KeyDelete{Range: underPrefix("r/")}, Options: &pb.WriteOptions{RequestId: "delete"}}
	for _, again := range []bool{false, true} {
		if r := succeeded(n.DeleteKeys(t.Context(), del))(t); r.GetHeader().GetDuplicate() != again || r.GetDeleted() != 2 {
			t.Errorf("delete, repeated %t: %v", again, r)
		}
	}
}

func (n *nativeKeys) txn(t *testing.T) {
	n.putKey(t, "t/1", "a")
	revision := n.putKey(t, "t/2", "b")
	get := &pb.KeyOp{Op: &pb.KeyOp_Get{Get: &pb.KeyGet{Range: underPrefix("t/"), Limit: 1}}}
	r := succeeded(n.TxnKeys(t.Context(), &pb.TxnKeysRequest{Txn: &pb.KeyTxn{
		Compare: []*pb.KeyCompare{{Range: underPrefix("t/"), Target: pb.Compare_TARGET_VERSION, Number: 1}},
		Then: []*pb.KeyOp{
			{Op: &pb.KeyOp_Put{Put: &pb.KeyPut{Key: []byte("t/0"), Value: []byte("c")}}},
			{Op: &pb.KeyOp_Txn{Txn: &pb.KeyTxn{
				Compare: []*pb.KeyCompare{{Range: underPrefix("t/"), Target: pb.Compare_TARGET_VALUE, Value: []byte("a")}}, Else: []*pb.KeyOp{get},
			}}},
		},
	}}))(t)
	want := &pb.KeyResult{Results: []*pb.KeyResult{{Count: 3, More: true, Kvs: []*pb.KeyValue{
		{Key: []byte("t/0"), Value: []byte("c"), CreateRevision: revision + 1, ModifyRevision: revision + 1, Version: 1},
	}}}}
	if !r.GetSucceeded() || len(r.GetResults()) != 2 || !proto.Equal(r.GetResults()[1], want) {
		t.Errorf("%v", r)
	}
	read := &pb.ReadOptions{Session: r.GetHeader().GetSessionToken()}
	if got := succeeded(n.GetKey(t.Context(), &pb.GetKeyRequest{Key: []byte("t/0"), Read: read}))(t); got.GetHeader().GetRevision() <= revision {
		t.Errorf("a read with the session of the write: %v", got)
	}
}

// Large values end a page early and split the messages of a watch, and a client that stops reading is dropped.
func (n *nativeKeys) large(t *testing.T) {
	first := n.putKey(t, "large/", "")
	for i := range 5 {
		n.putKey(t, fmt.Sprint("large/", i), strings.Repeat("x", 1<<20))
	}
	request := &pb.WatchKeysRequest{Range: underPrefix("large/"), FromRevision: first}
	stalled := succeeded(pb.NewKVServiceClient(n.smallWindow(t)).WatchKeys(t.Context(), request))(t)
	succeeded(stalled.Header())(t)
	if page := succeeded(n.ListKeys(t.Context(), &pb.ListKeysRequest{Range: underPrefix("large/")}))(t); len(page.GetKvs()) != 3 || page.GetNextPageToken() == "" {
		t.Errorf("a page of %d keys", len(page.GetKvs()))
	}
	txn := &pb.KeyTxn{Then: slices.Repeat([]*pb.KeyOp{{Op: &pb.KeyOp_Get{Get: &pb.KeyGet{Range: underPrefix("large/")}}}}, 7)}
	_, err := n.TxnKeys(t.Context(), &pb.TxnKeysRequest{Txn: txn})
	_ = wantFault(t, err, fault.TooLarge, "")

	wait.For(t, 10*time.Second, "the watches to close", func() bool { return n.core.Watches.Open() == 0 })
	for next := first; ; {
		m, err := stalled.Recv()
		if err != nil {
			if e := wantFault(t, err, fault.SlowConsumer, ""); e.Revision < first || e.Revision > next {
				t.Errorf("resume from %d, but the next revision is %d", e.Revision, next)
			}
			return
		}
		next += uint64(len(m.GetEvents()))
	}
}

func (n *nativeKeys) watchKeys(t *testing.T) {
	first := n.putKey(t, "w/a", "1")
	n.putKey(t, "x", "other")
	past := succeeded(n.WatchKeys(t.Context(), &pb.WatchKeysRequest{Range: underPrefix("w/"), FromRevision: first, Previous: true}))(t)
	if m := succeeded(past.Recv())(t); m.GetRevision() != 0 {
		t.Errorf("before its events, the watch promises revision %d", m.GetRevision())
	}
	now := succeeded(n.WatchKeys(t.Context(), &pb.WatchKeysRequest{Range: underPrefix("w/")}))(t)
	if m := succeeded(now.Recv())(t); m.GetRevision() != first+1 {
		t.Errorf("the watch starts after %d, want %d", m.GetRevision(), first+1)
	}
	_, err := succeeded(n.WatchLock(t.Context(), &pb.WatchLockRequest{Name: "third"}))(t).Recv()
	if err == nil || !strings.Contains(err.Error(), "watches") {
		t.Errorf("a watch above the limit: %v", err)
	}
	succeeded(n.DeleteKeys(t.Context(), &pb.DeleteKeysRequest{Delete: &pb.KeyDelete{Range: underPrefix("w/")}}))(t)
	want := []*pb.KeyEvent{
		{Type: pb.Event_TYPE_PUT, Kv: &pb.KeyValue{Key: []byte("w/a"), Value: []byte("1"), CreateRevision: first, ModifyRevision: first, Version: 1}},
		{Type: pb.Event_TYPE_DELETE, Kv: &pb.KeyValue{Key: []byte("w/a"), ModifyRevision: first + 2}},
	}
	want[1].Previous = want[0].GetKv()
	var got []*pb.KeyEvent
	for revision := uint64(0); revision < first+2; {
		m := succeeded(past.Recv())(t)
		got, revision = append(got, m.GetEvents()...), m.GetRevision()
	}
	if !slices.EqualFunc(got, want, func(a, b *pb.KeyEvent) bool { return proto.Equal(a, b) }) {
		t.Errorf("events %v, want %v", got, want)
	}
	if m := succeeded(now.Recv())(t); len(m.GetEvents()) != 1 || m.GetEvents()[0].GetPrevious() != nil {
		t.Errorf("without previous: %v", m)
	}
}

func (n *nativeKeys) watchOverHTTP(t *testing.T) {
	revision := n.putKey(t, "h", "1")
	succeeded(n.CompactKeys(t.Context(), &pb.CompactKeysRequest{Revision: revision}))(t)
	if a := n.do(t, http.MethodGet, "/api/v1/kv/watch?from_revision=1", ""); a.status != http.StatusGone {
		t.Errorf("a compacted revision: %d %s", a.status, a.text)
	}
	wait.For(t, 10*time.Second, "the watches to close", func() bool { return n.core.Watches.Open() == 0 })
	for path, want := range map[string]string{
		fmt.Sprint("kv/watch?range.key=aA==&from_revision=", revision): `"MQ=="`,
		"lock-watch?name=a/b": `"a/b"`,
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		resp, err := n.client.Do(succeeded(http.NewRequestWithContext(ctx, http.MethodGet, n.url+"/api/v1/"+path, nil))(t))
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for lines := bufio.NewScanner(resp.Body); !found && lines.Scan(); {
			found = bytes.Contains(lines.Bytes(), []byte(want))
		}
		if !found || resp.Header.Get("Content-Type") != "application/x-ndjson" {
			t.Errorf("%s: %s %v without %s", path, resp.Status, resp.Header, want)
		}
		cancel()
		resp.Body.Close()
	}
}

func (n *nativeKeys) paddedLeaseID(t *testing.T) {
	if a := n.do(t, "POST", "/api/v1/leases", `{"id": "7010", "ttl": "60s"}`); a.status != http.StatusOK {
		t.Fatalf("%d %s", a.status, a.text)
	}
	for _, method := range []string{"GET", "DELETE"} {
		if a := n.do(t, method, "/api/v1/leases/07010", ""); a.status != http.StatusOK {
			t.Errorf("%s: %d %s", method, a.status, a.text)
		}
	}
}
