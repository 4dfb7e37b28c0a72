//go:build integration

package consul_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"supercluster/api/consul/kv"
	"supercluster/api/consul/txn"
)

type keyOutcome struct {
	Results []struct{ KV kv.Entry }
	Errors  []txn.Error
}

func keyOps(ops ...txn.KVOp) (body []map[string]txn.KVOp) {
	for _, op := range ops {
		body = append(body, map[string]txn.KVOp{"KV": op})
	}
	return body
}

func (c *client) keyTxn(status int, ops ...txn.KVOp) (out keyOutcome) {
	c.t.Helper()
	c.do(http.MethodPut, "/v1/txn", keyOps(ops...)).want(status, "").into(&out)
	return out
}

func TestTxnKeys_OperationsSeeEachOther(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.setKeys("t/old", "t/same", "u/1")
	s, same, v := c.session(""), c.entry("t/same"), []byte("v")
	out := c.keyTxn(http.StatusOK,
		txn.KVOp{Verb: "delete-tree", Key: "u/"}, txn.KVOp{Verb: "check-not-exists", Key: "u/1"}, txn.KVOp{Verb: "get-or-empty", Key: "u/1"},
		txn.KVOp{Verb: "set", Key: "t/a", Value: []byte("first")}, txn.KVOp{Verb: "lock", Key: "t/a", Value: v, Session: s},
		txn.KVOp{Verb: "check-session", Key: "t/a", Session: s}, txn.KVOp{Verb: "unlock", Key: "t/a", Value: v, Session: s, Flags: 1<<64 - 1},
		txn.KVOp{Verb: "cas", Key: "t/same", Value: same.Value, Index: same.ModifyIndex}, txn.KVOp{Verb: "check-index", Key: "t/same", Index: same.ModifyIndex},
		txn.KVOp{Verb: "delete", Key: "t/old"}, txn.KVOp{Verb: "delete-cas", Key: "t/old", Index: 1}, txn.KVOp{Verb: "get-tree", Key: "t/"},
	)
	a := c.entry("t/a")
	var got []string
	for _, r := range out.Results {
		changed := map[uint64]string{0: "none", same.ModifyIndex: "old", a.ModifyIndex: "new"}[r.KV.ModifyIndex]
		got = append(got, fmt.Sprintf("%s=%s %s %d %v", r.KV.Key, r.KV.Value, changed, r.KV.LockIndex, r.KV.Session == s))
	}
	want := []string{
		"u/1= none 0 false", "t/a= new 0 false", "t/a= new 1 true", "t/a= new 1 true", "t/a= new 1 false",
		"t/same= old 0 false", "t/same= old 0 false", "t/a=v new 1 false", "t/same=" + string(same.Value) + " old 0 false",
	}
	if !slices.Equal(got, want) || a.Flags != 1<<64-1 {
		t.Errorf("the results are\n%q, want\n%q; the key is %+v", got, want, a)
	}
	c.get("/v1/kv/?keys").want(http.StatusOK, `["t/a","t/same"]`)
	if r := c.put("/v1/txn?stale", `[{"kv":{"verb":"get","key":"t/a"},"Node":null}]`).want(http.StatusOK, `"Value":"dg=="`); r.header.Get("X-Consul-KnownLeader") != "true" {
		t.Errorf("a read has the headers %v", r.header)
	}
}

func TestTxnKeys_ReportsEveryFailureAndWritesNothing(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	ended, s := c.session(""), c.session("")
	c.writeKey(http.MethodPut, "delayed?acquire="+ended, "v", true)
	c.put("/v1/session/destroy/"+ended, nil)
	c.writeKey(http.MethodPut, "k?acquire="+c.session(""), "v", true)
	before := c.get("/v1/kv/?recurse").body
	ops, want := []txn.KVOp{{Verb: "set", Key: "new"}}, []string{""}
	for text, op := range map[string]txn.KVOp{
		`failed to set key "k", index is stale`: {Verb: "cas", Key: "k"}, `failed to delete key "k", index is stale`: {Verb: "delete-cas", Key: "k"},
		"lock is already held": {Verb: "lock", Key: "k", Session: s}, "lock isn't held": {Verb: "unlock", Key: "k", Session: s},
		"due to lock delay": {Verb: "lock", Key: "delayed", Session: s}, "missing session": {Verb: "lock", Key: "x"},
		`key "x" doesn't exist`: {Verb: "get", Key: "x"}, `key "new" exists`: {Verb: "check-not-exists", Key: "new"},
		"failed session check": {Verb: "check-session", Key: "k", Session: s}, "failed index check": {Verb: "check-index", Key: "k"},
	} {
		ops, want = append(ops, op), append(want, text)
	}
	out := c.keyTxn(http.StatusConflict, ops...)
	for _, e := range out.Errors {
		if e.OpIndex == 0 || !strings.Contains(e.What, want[e.OpIndex]) {
			t.Errorf("%+v, want %q", e, want[e.OpIndex])
		}
	}
	if len(out.Errors) != len(ops)-1 || out.Results != nil {
		t.Errorf("the outcome is %+v", out)
	}
	mine := c.onKeys("kv", "new")
	for text, op := range map[string]txn.KVOp{"unknown KV verb": {Verb: "x", Key: "new"}, "Must provide key": {Verb: "set"}, "Permission denied": {Verb: "get", Key: "k"}} {
		mine.do(http.MethodPut, "/v1/txn", keyOps(ops[0], op)).want(http.StatusConflict, `[{"OpIndex":1,"What":"`+text)
	}
	mine.put("/v1/txn", keyOps(txn.KVOp{Verb: "get-tree"})).want(http.StatusOK, `"Results":[]`)
	c.as("reader").put("/v1/txn", keyOps(txn.KVOp{Verb: "get", Key: "k"}))
	c.do(http.MethodPut, "/v1/txn", keyOps(slices.Repeat(ops[:1], 129)...)).want(http.StatusRequestEntityTooLarge, "too many operations (129 > 128)")
	c.do(http.MethodPut, "/v1/txn", keyOps(txn.KVOp{Verb: "set", Key: "k", Value: make([]byte, kv.MaxValue+1)})).want(http.StatusRequestEntityTooLarge, "is too large")
	for _, body := range []string{``, `{}`, `[{}]`, `[{"KV":{"Verb":"set","Key":"k","Value":"!"}}]`, `[{"KV":{"Verb":"set","Key":"k","Namespace":"other"}}]`} {
		c.do(http.MethodPut, "/v1/txn", body).want(http.StatusBadRequest, "")
	}
	if after := c.get("/v1/kv/?recurse").body; after != before {
		t.Errorf("the keys went from %s to %s", before, after)
	}
	if out := c.keyTxn(http.StatusOK, slices.Repeat(ops[:1], 128)...); len(out.Results) != 128 {
		t.Errorf("%d results", len(out.Results))
	}
}

func TestTxnKeys_ResultsAreThoseOfTheirRevision(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	var writers sync.WaitGroup
	for i := range 32 {
		writers.Go(func() {
			value := fmt.Append(nil, i)
			r, err := c.send(t.Context(), http.MethodPut, "/v1/txn", keyOps(
				txn.KVOp{Verb: "set", Key: "a", Value: value}, txn.KVOp{Verb: "get-or-empty", Key: "b"}, txn.KVOp{Verb: "set", Key: "b", Value: value},
			))
			var out keyOutcome
			if err != nil || json.Unmarshal([]byte(r.body), &out) != nil || len(out.Results) != 3 ||
				out.Results[1].KV.ModifyIndex >= out.Results[0].KV.ModifyIndex || out.Results[2].KV.ModifyIndex != out.Results[0].KV.ModifyIndex {
				t.Errorf("%+v: %v", r, err)
			}
		})
	}
	writers.Wait()
}
