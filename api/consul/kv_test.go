//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/api/consul/kv"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

func (c *client) entry(key string) kv.Entry {
	c.t.Helper()
	var entries []kv.Entry
	c.get("/v1/kv/" + key).into(&entries)
	return entries[0]
}

// writeKey makes a request under /v1/kv/ whose condition must hold or not.
func (c *client) writeKey(method, path, value string, holds bool) {
	c.t.Helper()
	c.do(method, "/v1/kv/"+path, value).want(http.StatusOK, fmt.Sprint(holds))
}

func (c *client) setKeys(keys ...string) {
	c.t.Helper()
	for _, key := range keys {
		c.writeKey(http.MethodPut, key, fmt.Sprint(names.Add(1)), true)
	}
}

func (c *client) keyIndex(path string) uint64 {
	c.t.Helper()
	return c.do(http.MethodGet, "/v1/kv/"+path, nil).index()
}

// onKeys returns a client that has every verb on leases, and on the resources of some kinds with some names.
func (c *client) onKeys(kind string, patterns ...string) *client {
	c.t.Helper()
	name, all := fmt.Sprint("role-", names.Add(1)), []string{"*"}
	c.putResource(&pb.Resource{Value: &pb.Resource_Role{Role: &pb.Role{Tenant: c.tenant, Name: name, Rules: []*pb.RoleRule{
		{Verbs: all, Kinds: []string{kind}, Names: patterns}, {Verbs: all, Kinds: []string{"lease"}},
	}}}})
	return c.as(name)
}

func TestKV_ReadsBackWhatWasWritten(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	for _, key := range []string{"folder/", "/lead", "a//b", "a/../b", "100%", "with space?#+", "ü\x00\n", "%2Fv9%2F"} {
		path := url.PathEscape(key)
		c.writeKey(http.MethodPut, path+"?flags=18446744073709551615", key, true)
		if e := c.entry(path); e.Key != key || string(e.Value) != key || e.Flags != 1<<64-1 || e.CreateIndex != e.ModifyIndex {
			t.Errorf("%q is %+v", key, e)
		}
	}
	c.writeKey(http.MethodPut, "empty", "", true)
	c.get("/v1/kv/empty").want(http.StatusOK, `[{"LockIndex":0,"Key":"empty","Flags":0,"Value":null,"CreateIndex":`)

	page := "<script>" + strings.Repeat("x", kv.MaxValue-8)
	c.writeKey(http.MethodPut, "page", page, true)
	c.do(http.MethodPut, "/v1/kv/page", page+"x").want(http.StatusRequestEntityTooLarge, "max size: 524288")
	r := c.get("/v1/kv/page?raw")
	if h := r.header; r.body != page || h.Get("Content-Type") != "text/plain" || h.Get("Content-Security-Policy") != "sandbox" || h.Get("X-Content-Type-Options") != "nosniff" {
		t.Errorf("the raw value has %d bytes and the headers %v", len(r.body), h)
	}
}

func TestKV_Listings(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.get("/v1/kv/?keys").want(http.StatusOK, "[]")
	c.setKeys("a/", "a/b/1", "a/b/2", "a/c", "ab", "b")
	for path, want := range map[string]string{
		"?keys&separator=/": `["a/","ab","b"]`, "a/?keys&seperator=/": `["a/","a/b/","a/c"]`, "a/b?keys": `["a/b/1","a/b/2"]`, //nolint:misspell // as in Consul
	} {
		c.get("/v1/kv/"+path).want(http.StatusOK, want)
	}
	var entries []kv.Entry
	if c.get("/v1/kv/a/?recurse").into(&entries); len(entries) != 4 || string(entries[1].Value) != string(c.entry("a/b/1").Value) {
		t.Errorf("the tree is %+v", entries)
	}
	c.writeKey(http.MethodDelete, "a/?recurse", "", true)
	c.get("/v1/kv/?keys").want(http.StatusOK, `["ab","b"]`)
	for _, path := range []string{"a/c", "a/?keys", "a/?recurse"} {
		if r := c.do(http.MethodGet, "/v1/kv/"+path, nil).want(http.StatusNotFound, ""); r.body != "" || r.index() <= entries[3].ModifyIndex {
			t.Errorf("%s: %q at index %d", path, r.body, r.index())
		}
	}
}

func TestKV_ConditionsAndBadInput(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.writeKey(http.MethodPut, "k?cas=5", "v", false)
	c.writeKey(http.MethodPut, "k?cas=0", "v", true)
	c.writeKey(http.MethodPut, "k?cas=0", "w", false)
	at := c.entry("k").ModifyIndex
	c.writeKey(http.MethodPut, "k", "v", true) // changes nothing, so the index stays
	c.writeKey(http.MethodPut, fmt.Sprint("k?cas=", at), "w", true)
	c.writeKey(http.MethodDelete, fmt.Sprint("k?cas=", at), "", false)
	c.writeKey(http.MethodDelete, "k?cas=0", "", false)
	for _, bad := range []struct {
		method, path string
		status       int
		text         string
	}{
		{"GET", "", 400, "Missing key name"},
		{"PUT", "", 400, "Missing key name"},
		{"DELETE", "", 400, "Missing key name"},
		{"PUT", "k?cas=1&acquire=x", 400, "Conflicting flags: acquire=x&cas=1"},
		{"DELETE", "k?cas=1&recurse", 400, "Conflicting flags"},
		{"PUT", "k?flags=-1", 500, "invalid syntax"},
		{"PUT", "k?flags=18446744073709551616", 500, "out of range"},
		{"DELETE", "k?cas=", 500, "invalid syntax"},
		{"PUT", "k?acquire=", 500, "missing session"},
		{"PUT", "k?release=", 500, "missing session"},
		{"PUT", "k?acquire=gone", 500, `invalid session "gone"`},
	} {
		c.do(bad.method, "/v1/kv/"+bad.path, "x").want(bad.status, bad.text)
	}
	e := c.entry("k")
	if string(e.Value) != "w" {
		t.Errorf("the key is %+v", e)
	}
	for range 2 { // the condition also holds for a missing key
		c.writeKey(http.MethodDelete, fmt.Sprint("k?cas=", e.ModifyIndex), "", true)
	}
}

func TestKV_BlocksUntilItsOwnKeysChange(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.setKeys("app/1", "app/2", "listen")
	for _, q := range []struct{ path, method, key string }{
		{"app/?recurse&", http.MethodDelete, "app/1"}, // not the newest key
		{"app/?keys&", http.MethodDelete, "app/?recurse"},
		{"listen?", http.MethodPut, "listen"},
		{"listen?", http.MethodDelete, "listen"},
		{"missing?", http.MethodPut, "missing"},
	} {
		index := c.keyIndex(q.path)
		path := fmt.Sprint("/v1/kv/", q.path, "index=", index)
		wait := c.start(path)
		c.setKeys("ap", "listen2", "missing/child")
		c.writeKey(http.MethodDelete, "ap", "", true)
		began := time.Now()
		if got := c.do(http.MethodGet, path+"&wait=20ms", nil).index(); got != index || time.Since(began) < 20*time.Millisecond {
			t.Errorf("%s: other keys moved the index from %d to %d, or ended the wait", q.path, index, got)
		}
		c.writeKey(q.method, q.key, "new", true)
		if got := wait().index(); got <= index || got != c.keyIndex(q.path) {
			t.Errorf("%s: the index went from %d to %d", q.path, index, got)
		}
	}
	if got := c.get("/v1/kv/missing?index=18446744073709551615&wait=10ms").index(); got != c.entry("missing").ModifyIndex {
		t.Errorf("an index from the future returned %d", got)
	}
}

func TestKV_IndexesOutlastCompaction(t *testing.T) {
	t.Parallel()
	c := ownServer(t).newClient(t)
	c.setKeys("app/1", "app/2", "other/1")
	c.writeKey(http.MethodDelete, "app/1", "", true)
	c.put("/v1/session/destroy/"+c.session(""), nil)
	indexes := func() []uint64 {
		return []uint64{c.keyIndex("app/1"), c.keyIndex("app/?recurse"), c.keyIndex("never"), c.get("/v1/session/list").index()}
	}
	before := indexes()
	c.writeKey(http.MethodDelete, "other/1", "", true)
	c.setKeys("other/2")
	for _, op := range []record.Op{
		{Type: record.OpCompact, Compact: &record.Compact{Shard: record.ShardData, Revision: c.keyIndex("other/2")}},
		{Type: record.OpPurge, Purge: &record.Purge{Shard: record.ShardData, Changes: 1000}},
	} {
		_, err := c.region.Propose(t.Context(), op)
		c.must(err)
	}
	if after := indexes(); !slices.Equal(before, after) {
		t.Errorf("the indexes went from %v to %v", before, after)
	}
}

func TestKV_Permissions(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.setKeys("mine/1", "theirs/1")
	mine := c.onKeys("kv", "mine/*")
	if r := mine.get("/v1/kv/?keys").want(http.StatusOK, `["mine/1"]`); r.header.Get("X-Consul-Results-Filtered-By-ACLs") != "true" {
		t.Errorf("the headers are %v", r.header)
	}
	mine.do(http.MethodGet, "/v1/kv/theirs/?recurse", nil).want(http.StatusNotFound, "")
	theirs := c.session(`{"Behavior":"delete"}`)
	c.writeKey(http.MethodPut, "theirs/1?acquire="+theirs, "v", true)
	own := mine.session("")
	for _, request := range []string{
		"GET kv/theirs/1", "GET kv/theirs/1?index=1", "PUT kv/theirs/1", "DELETE kv/theirs/1", "DELETE kv/?recurse", "GET kv/?keys&ns=nowhere&index=1",
		"PUT kv/theirs/2?acquire=" + own, "PUT kv/theirs/1?release=" + theirs, "PUT kv/mine/1?acquire=" + theirs,
		"PUT session/destroy/" + theirs, "PUT session/renew/" + theirs,
	} {
		method, path, _ := strings.Cut(request, " ")
		mine.do(method, "/v1/"+path, nil).want(http.StatusForbidden, "Permission denied")
	}
	if r := mine.get("/v1/session/list").want(http.StatusOK, own); strings.Contains(r.body, theirs) || c.entry("theirs/1").Session != theirs {
		t.Errorf("the sessions are %s", r.body)
	}
	mine.writeKey(http.MethodPut, "mine/1?acquire="+own, "v", true)
	mine.put("/v1/session/destroy/"+own, nil)
}

func TestKV_SharesKeysWithTheNativeAPI(t *testing.T) {
	t.Parallel()
	c, ctx := newClient(t), t.Context()
	leases, session := pb.NewLeaseServiceClient(c.conn), c.session("")
	held := int64(record.SessionLease(session))
	put := func(key string, lease int64) error {
		_, err := pb.NewKVServiceClient(c.conn).PutKey(ctx, &pb.PutKeyRequest{Namespace: c.namespace, Put: &pb.KeyPut{Key: []byte(key), Value: []byte("native"), Lease: lease}})
		return err
	}
	_, err := leases.GrantLease(ctx, &pb.GrantLeaseRequest{Namespace: c.namespace, Id: 1, Ttl: durationpb.New(time.Hour)})
	c.must(err)
	c.writeKey(http.MethodPut, "held?flags=7&acquire="+session, "v", true)
	c.must(put("held", 0))
	if e := c.entry("held"); e.Session != session || string(e.Value) != "native" || e.Flags != 0 {
		t.Errorf("after a native put, the key is %+v", e)
	}
	for key, lease := range map[string]int64{"held": 1, "free": held} {
		if err := put(key, lease); status.Code(err) == codes.OK || !strings.Contains(err.Error(), "session") {
			t.Errorf("attaching %q: %v", key, err)
		}
	}
	c.must(put("lock/1", 1))
	c.writeKey(http.MethodPut, "lock/1?acquire="+session, "v", false)
	c.do(http.MethodPut, "/v1/kv/lock/1?flags=2", "v").want(http.StatusConflict, "queue of a lock")
	c.writeKey(http.MethodPut, "lock/1", "v", true)
	for _, id := range []int64{1, held} {
		_, err = leases.RevokeLease(ctx, &pb.RevokeLeaseRequest{Namespace: c.namespace, Id: id})
		c.must(err)
	}
	c.get("/v1/kv/?keys").want(http.StatusOK, `["held"]`)
	c.get("/v1/session/list").want(http.StatusOK, "[]")
}

func TestKV_DeletesTreesOfAnySize(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	tenant, namespace, _ := c.views.View().NamespaceIDs(c.tenant, c.namespace)
	for batch := range record.MaxRangeKeys/1000 + 1 {
		txn := &record.Txn{Shard: record.ShardData}
		for i := range 1000 {
			txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: record.KVKey(tenant, namespace, fmt.Sprint("big/", batch, "/", i))})
		}
		_, err := c.region.Propose(t.Context(), record.Op{Type: record.OpTxn, Txn: txn})
		c.must(err)
	}
	const deleteTree = `[{"KV":{"Verb":"delete-tree","Key":"big/"}}]`
	rejected := c.do(http.MethodPut, "/v1/txn", deleteTree)
	// If a slow node proposes it again, the region has kept the status of the first attempt but not its reason.
	for n := 0; n < 10 && strings.Contains(rejected.body, "when it was first sent"); n++ {
		rejected = c.do(http.MethodPut, "/v1/txn", deleteTree)
	}
	rejected.want(http.StatusRequestEntityTooLarge, "10000")
	c.writeKey(http.MethodDelete, "big/?recurse", "", true)
	c.get("/v1/kv/?keys").want(http.StatusOK, "[]")
}
