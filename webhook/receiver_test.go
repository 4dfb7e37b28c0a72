//go:build integration

package webhook

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testreceiver"
)

func hang(_ http.ResponseWriter, r *http.Request, _ *testreceiver.Request) bool {
	<-r.Context().Done()
	return false
}

func TestReceiver_Hangs(t *testing.T) {
	n, slow, other := newNode(t), testreceiver.Start(t), testreceiver.Start(t)
	n.start()
	slow.Respond(hang)
	n.hook("blocked", slow.URL, "timeout {seconds: 30}")
	n.hook("slow", slow.URL, "timeout {nanos: 100000000}")
	n.hook("other", other.URL, "")
	n.put("x")
	n.want(other.Await("x"), "config.put x")
	if s := n.await("slow", inState(stateFailing)); s.GetLastError() != "the receiver did not respond within 100ms" || s.GetDelivered() != 0 {
		t.Errorf("the status is %v", s)
	}
	slow.Respond(testreceiver.Status(http.StatusOK))
	n.hook("blocked", slow.URL, "") // ends the request that hangs
	for _, name := range []string{"blocked", "slow"} {
		if s := n.await(name, caughtUp); s.GetDelivered() != 1 {
			t.Errorf("the status is %v", s)
		}
	}
}

func TestReceiver_SendsAnEndlessBody(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	n.start()
	r.Respond(func(w http.ResponseWriter, req *http.Request, got *testreceiver.Request) bool {
		for err := error(nil); err == nil && got.Events[0].Subject() == "endless"; {
			_, err = w.Write(make([]byte, 4096))
		}
		w.(http.Flusher).Flush()
		return !hang(w, req, got)
	})
	n.hook("a", r.URL, "timeout {seconds: 30}")
	n.put("endless", "stalled")
	if s := n.await("a", caughtUp); s.GetDelivered() != 2 || s.GetLastError() != "" {
		t.Errorf("the status is %v", s)
	}
}

func TestReceiver_Redirects(t *testing.T) {
	n, r, target := newNode(t), testreceiver.Start(t), testreceiver.Start(t)
	n.start()
	r.Respond(func(w http.ResponseWriter, req *http.Request, _ *testreceiver.Request) bool {
		http.Redirect(w, req, target.URL, http.StatusTemporaryRedirect)
		return false
	})
	n.hook("a", r.URL, "")
	n.put("x")
	s := n.await("a", func(s *pb.WebhookStatus) bool { return s.GetFailures() >= 2 })
	if !strings.Contains(s.GetLastError(), "307 Temporary Redirect; redirects are not followed") || len(target.Requests()) > 0 {
		t.Errorf("the target got %d requests, and the status is %v", len(target.Requests()), s)
	}
	n.hook("a", target.URL, "")
	n.want(target.Await("x"), "config.put x")
}

func TestReceiver_IsGone(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	stop := n.start()
	r.Respond(testreceiver.Status(http.StatusGone))
	n.hook("a", r.URL, "")
	n.put("x")
	n.await("a", inState(stateDisabled))
	r.Respond(testreceiver.Status(http.StatusOK))
	n.reseal("a")
	n.reseal("a")
	n.await("a", inState(stateDisabled))
	stop()
	n.start()
	n.put("y")
	if s := n.await("a", inState(stateDisabled)); s.GetLastError() != disabledProblem || s.GetFailingSince() == nil {
		t.Errorf("the next leader has the status %v", s)
	}
	if resp, err := n.runner.test(t.Context(), &pb.TestWebhookRequest{Name: "a"}); !resp.GetDelivered() || len(r.Requests()) != 2 {
		t.Errorf("a test gives %v, %v, as request %d", resp, err, len(r.Requests()))
	}
	n.hook("a", r.URL, "")
	n.want(r.Await("y"), "test", "config.put x", "config.put y")
}

func TestReceiver_DoesNotNoticeAKeyRotation(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	n.start()
	n.hook("a", r.URL, "")
	n.put("x")
	n.await("a", caughtUp)
	before := n.runner.term.Load().running()
	n.reseal("a")
	n.put("y")
	n.want(r.Await("y"), "config.put x", "config.put y")
	n.await("a", caughtUp)
	for key, w := range n.runner.term.Load().running() {
		if w != before[key] {
			t.Error("the worker was replaced, which repeats its request and resets its backoff")
		}
	}
}

func TestReceiver_UsesTLS(t *testing.T) {
	n, r := newNode(t), testreceiver.New(t)
	r.EnableHTTP2, r.Config.ErrorLog = true, log.New(io.Discard, "", 0)
	r.StartTLS()
	n.start()
	n.hook("a", r.URL+"/hook?token=private", "")
	n.put("x")
	if s := n.await("a", inState(stateFailing)); !strings.Contains(s.GetLastError(), "certificate") || strings.Contains(s.GetLastError(), "private") {
		t.Errorf("without the CA the status is %v", s)
	}
	n.hook("a", r.URL, fmt.Sprintf("ca: %q", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate().Raw})))
	n.want(r.Await("x"), "config.put x")
}

func TestReceiver_MustPassTheAddressFilter(t *testing.T) {
	n, r, server := newNode(t), testreceiver.Start(t), testreceiver.Start(t)
	n.start(func(c *Config) {
		c.IsServer = func(to netip.AddrPort) bool { return to.String() == server.Listener.Addr().String() }
	})
	bound := n.writer()
	bound.TenantBound = true
	if _, err := n.hookOp("bound", r.URL, "", bound); !fault.Is(err, fault.Denied) {
		t.Errorf("a tenant-bound writer names a loopback address: %v", err)
	}
	// A host name passes the write, and is checked when it has been resolved. So that the test needs
	// no DNS, the mark of such a write goes on a webhook with an address.
	named, err := n.hookOp("bound", "http://receiver.example", "", bound)
	n.check(err)
	op, err := n.hookOp("bound", r.URL, "", n.writer())
	op.Txn.Then[0].Attributes = named.Txn.Then[0].Attributes
	n.do(op, err)
	n.hook("server", server.URL, "")
	n.put("x")
	for name, want := range map[string]string{"bound": "tenant-bound credential", "server": "belongs to a server of this region"} {
		s := n.await(name, inState(stateFailing))
		resp, err := n.runner.test(t.Context(), &pb.TestWebhookRequest{Name: name})
		if !strings.Contains(s.GetLastError(), want) || resp.GetError() != s.GetLastError() {
			t.Errorf("%s has the status %v, and a test gives %v, %v", name, s, resp, err)
		}
	}
	if len(r.Requests())+len(server.Requests()) > 0 {
		t.Error("a request passed the filter")
	}
}

func TestTest_IsLimited(t *testing.T) {
	var s testSlots
	for i := range maxTests {
		if !s.acquire(fmt.Sprint(i/maxTenantTests)) || i == maxTenantTests-1 && s.acquire("0") {
			t.Fatalf("slot %d", i)
		}
	}
	if s.acquire("another") {
		t.Error("there is no limit for the region")
	}
	if s.release("0"); !s.acquire("0") {
		t.Error("a released slot is not free")
	}
}

func TestBackoff(t *testing.T) {
	var b backoff
	for least := firstBackoff; b.failures < 20; least = min(2*least, maxBackoff) {
		if wait := b.next(result{status: 500}, false); wait < least || wait > min(least*6/5, maxBackoff) {
			t.Errorf("failure %d: wait %v, want about %v", b.failures, wait, least)
		}
	}
	after := func(status int, header string) result {
		return resultOf(&http.Response{StatusCode: status, Header: http.Header{"Retry-After": {header}}})
	}
	for name, tt := range map[string]struct {
		res         result
		least, most time.Duration
	}{
		"an error":      {after(500, ""), 0, 0},
		"429":           {after(429, ""), firstBackoff, 2 * firstBackoff},
		"seconds":       {after(503, "7"), 7 * time.Second, 7 * time.Second},
		"too long":      {after(503, "4000000000"), maxBackoff, maxBackoff},
		"a date":        {after(503, time.Now().Add(time.Hour).UTC().Format(http.TimeFormat)), maxBackoff, maxBackoff},
		"a wrong value": {after(429, "-5"), firstBackoff, 2 * firstBackoff},
	} {
		var b backoff
		if first, second := b.next(tt.res, true), b.next(tt.res, true); first < tt.least || first > tt.most || second < firstBackoff {
			t.Errorf("%s with a backlog: waits %v and %v", name, first, second)
		}
	}
}
