package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/wait"
)

// lockRegion is a region of three processes whose Consul API a test uses.
type lockRegion struct {
	*drill
	http *http.Client
}

// call returns the status, the body and the index of a response. The status is 0 if there is none.
func (r lockRegion) call(node int, method, path, body string) (status int, text, index string) {
	ctx, cancel := context.WithTimeout(r.Context(), 2*time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+r.region.Listen[node%3]["http"]+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error(), ""
	}
	res, err := r.http.Do(req)
	if err != nil {
		return 0, err.Error(), ""
	}
	defer func() { _ = res.Body.Close() }()
	data, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err.Error(), ""
	}
	return res.StatusCode, string(data), res.Header.Get("X-Consul-Index")
}

// insist repeats a request on one node after another until a server has decided it.
func (r lockRegion) insist(node int, method, path, body string) (text, index string) {
	var status int
	if !wait.Until(time.Minute, 20*time.Millisecond, func() bool {
		status, text, index = r.call(node, method, path, body)
		node++
		return status != 0 && status < http.StatusTooManyRequests
	}) {
		r.Errorf("%s %s: %d %s", method, path, status, text)
	}
	return text, index
}

func (r lockRegion) session(node int, body string) string {
	var created struct{ ID string }
	text, _ := r.insist(node, http.MethodPut, "session/create", body)
	r.check(json.Unmarshal([]byte(text), &created))
	return created.ID
}

func (r lockRegion) acquire(node int, key, session string) bool {
	text, _ := r.insist(node, http.MethodPut, "kv/"+key+"?acquire="+session, "")
	return text == "true"
}

// contend takes and releases a lock until it has been taken a number of times in total.
func (r lockRegion) contend(node int, session string, holders, turns *atomic.Int64, total int64) {
	for turns.Load() < total && !r.Failed() {
		if !r.acquire(node, "lock", session) {
			if text, index := r.insist(node, http.MethodGet, "kv/lock", ""); strings.Contains(text, "Session") {
				r.insist(node, http.MethodGet, "kv/lock?wait=1s&index="+index, "")
			}
			continue
		}
		if holders.Add(1) != 1 {
			r.Error("two sessions hold the lock")
		}
		check := fmt.Sprintf(`[{"KV":{"Verb":"check-session","Key":"lock","Session":%q}}]`, session)
		if text, _ := r.insist(node+1, http.MethodPut, "txn", check); !strings.Contains(text, `"Errors":null`) {
			r.Errorf("another node disagrees about the holder: %s", text)
		}
		turns.Add(1)
		holders.Add(-1)
		r.insist(node, http.MethodPut, "kv/lock?release="+session, "")
	}
}

func TestConsulLock_LeaderIsKilled(t *testing.T) {
	need.Server(t)
	if testing.Short() || testcli.Race {
		t.Skip("SKIP: it waits for a session to expire: run it without -short and -race")
	}
	r := lockRegion{&drill{T: t}, &http.Client{Transport: &http.Transport{}}}
	defer r.http.CloseIdleConnections()
	var err error
	r.group = procs.GroupFor(t)
	r.region, err = r.group.StartRegion(t.Context(), "supercluster", 3)
	r.check(err)
	r.await(`"feature_level": *9`, "status", "-o", "json")
	leader, began := slices.Index(r.region.GRPC, r.region.Leader), time.Now()
	kept, abandoned := r.session(leader, ""), r.session(leader, `{"TTL":"10s","Behavior":"delete","LockDelay":"2s"}`)
	if !r.acquire(leader+1, "kept", kept) || !r.acquire(leader+1, "abandoned", abandoned) {
		t.Fatal("a free key was not acquired")
	}
	r.insist(leader, http.MethodPut, "event/fire/before", "")

	const total = 60
	var holders, turns atomic.Int64
	var contenders sync.WaitGroup
	for node := range 4 {
		session := r.session(node, `{"TTL":"5m"}`)
		contenders.Go(func() { r.contend(node, session, &holders, &turns, total) })
	}
	wait.Until(wait.NoTimeout, time.Millisecond, func() bool { return turns.Load() >= total/3 || t.Failed() })
	r.check(r.region.Servers[leader].Kill())
	contenders.Wait()
	if text, _ := r.insist(leader+1, http.MethodGet, "kv/lock", ""); !strings.Contains(text, fmt.Sprintf(`"LockIndex":%d,`, turns.Load())) {
		t.Errorf("after %d turns, the lock is %s", turns.Load(), text)
	}

	text, index := r.insist(leader+1, http.MethodGet, "kv/abandoned", "")
	if text != "" {
		text, index = r.insist(leader+1, http.MethodGet, "kv/abandoned?index="+index, "")
	}
	if took := time.Since(began); text != "" || took < 20*time.Second {
		t.Errorf("after %v, the key of the abandoned session is %q", took, text)
	}
	r.checkOutage(leader, kept, index)
}

// checkOutage takes away the majority, and brings it back with the former leader.
func (r lockRegion) checkOutage(leader int, kept, deletedAt string) {
	_, index := r.insist(leader+1, http.MethodGet, "kv/kept", "")
	ended := make(chan int, 1)
	go func() {
		status, _, _ := r.call(leader+1, http.MethodGet, "kv/kept?consistent&index="+index, "")
		ended <- status
	}()
	r.check(r.region.Servers[(leader+2)%3].Kill())
	if status := <-ended; status != http.StatusInternalServerError {
		r.Errorf("a holder's watch on a node without a leader ended with status %d", status)
	}
	r.check(r.region.Restart(leader))
	for path, want := range map[string]string{"kv/kept": kept, "session/info/" + kept: kept, "event/list": "before", "kv/abandoned": "@" + deletedAt + "."} {
		status, text, index := 0, "", ""
		wait.Until(time.Minute, 50*time.Millisecond, func() bool {
			status, text, index = r.call(leader, http.MethodGet, path, "")
			return status != 0 && status != http.StatusInternalServerError
		})
		if !strings.Contains(text+"@"+index+".", want) {
			r.Errorf("after a restart, %s is %d %s at index %s, want %s", path, status, text, index, want)
		}
	}
	if !wait.Until(time.Minute, 50*time.Millisecond, func() bool { return r.acquire(leader, "abandoned", kept) }) {
		r.Fatal("the lock delay does not end")
	}
}
