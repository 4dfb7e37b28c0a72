//go:build integration

package webhook

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/envelope"
	"supercluster/test/testutil/testreceiver"
	"supercluster/test/testutil/wait"
)

func TestDelivery_SendsWhatIsSelected(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	n.put("shop/before")
	n.hook("a", r.URL, `prefix: "shop/"`)
	revision := n.put("other", "shop/a", "shop/b") // before a runner knows the webhook
	n.start()
	op, _, err := registry.CreateNamespaceOp(n.views.View(), &pb.Namespace{Name: "prod"}, n.writer())
	n.do(op, err)
	op, _, err = registry.PutConfigOp(n.views.View(), &pb.Config{Namespace: "prod", Name: "shop/elsewhere"}, registry.Condition{}, n.writer())
	n.do(op, err)
	n.remove(record.KindConfig, "shop/a")
	n.put("shop/last")
	n.want(r.Await("shop/last"), "config.put shop/a", "config.put shop/b", "config.delete shop/a", "config.put shop/last")

	first, data := r.Requests()[0], &pb.Event{}
	e := first.Events[0]
	n.check(protojson.Unmarshal(e.Data(), data))
	if e.ID() != first.Header.Get("Webhook-Id") || e.Source() != "/regions/dc1/tenants/default/namespaces/default/webhooks/a" ||
		e.Time().IsZero() || e.Extensions()["sequence"] != fmt.Sprintf("%020d-000001", revision) ||
		string(data.GetConfig().GetValue()) != "v" || data.GetMeta().GetModifyRevision() != revision {
		t.Errorf("the first request is %v %s", first.Header, first.Body)
	}
	if first.Verify(testreceiver.OtherSecret) == nil {
		t.Error("another secret verifies the request")
	}
	if s := n.await("a", caughtUp); s.GetDelivered() != 4 || s.GetLastSuccess() == nil {
		t.Errorf("the status is %v", s)
	}
}

func TestDelivery_RetriesTheSameMessageWithBackoff(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	n.start()
	r.Respond(testreceiver.Status(http.StatusInternalServerError))
	n.hook("a", r.URL, "")
	n.put("x", "y")
	s := n.await("a", func(s *pb.WebhookStatus) bool { return s.GetFailures() >= 2 })
	if s.GetState() != stateFailing || s.GetLastError() != "the receiver responded with 500 Internal Server Error" || s.GetLag() != 1 {
		t.Errorf("the status is %v", s)
	}
	r.Respond(testreceiver.Status(http.StatusOK))
	n.want(r.Await("y"), "config.put x", "config.put y")
	all := r.Requests()
	for i := 1; i < len(all)-1; i++ {
		if all[i].Header.Get("Webhook-Id") != all[0].Header.Get("Webhook-Id") || string(all[i].Body) != string(all[0].Body) {
			t.Errorf("retry %d is another message: %s", i, all[i].Body)
		}
		if waited := all[i].Time.Sub(all[i-1].Time); waited < firstBackoff<<(i-1) {
			t.Errorf("retry %d came after %v", i, waited)
		}
	}
	if s := n.await("a", caughtUp); s.GetFailures() != 0 || s.GetLastError() == "" {
		t.Errorf("after the recovery the status is %v", s)
	}
}

func TestDelivery_Batches(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	n.hook("a", r.URL, "batch: 40")
	n.put(numbered(100)...)
	for _, name := range []string{"large/a", "large/b"} {
		op, _, err := registry.PutConfigOp(n.views.View(), &pb.Config{Name: name, Value: []byte(strings.Repeat("x", 1<<20))}, registry.Condition{}, n.writer())
		n.do(op, err)
	}
	n.start()
	if got := r.Await("large/b"); len(got) != 102 || !slices.IsSorted(got[:100]) {
		t.Fatalf("the receiver accepted %q", got)
	}
	var sizes []int
	for _, req := range r.Requests() {
		if sizes = append(sizes, len(req.Events)); req.Header.Get("Content-Type") != batchType {
			t.Errorf("the content type is %s", req.Header.Get("Content-Type"))
		}
	}
	if !slices.Equal(sizes, []int{40, 40, 20, 1, 1}) {
		t.Errorf("the batches have %v events", sizes)
	}
}

func TestDelivery_ResumesInsideATransaction(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	stop := n.start()
	r.Respond(func(w http.ResponseWriter, req *http.Request, got *testreceiver.Request) bool {
		if got.Events[0].Subject() == "c" {
			return testreceiver.Status(http.StatusBadGateway)(w, req, got)
		}
		return true
	})
	n.hook("a", r.URL, "")
	n.put("a", "b", "c", "d")
	n.await("a", inState(stateFailing))
	stop()
	rejected := r.Requests()[2].Header.Get("Webhook-Id")
	r.Respond(testreceiver.Status(http.StatusOK))
	n.start()
	n.want(r.Await("d"), "config.put a", "config.put b", "config.put c", "config.put d")
	if id := r.Accepted()[2].ID(); id != rejected {
		t.Errorf("the ID changed from %s to %s", rejected, id)
	}
}

func TestDelivery_AChangeOfTheWebhookAppliesFromItsRevision(t *testing.T) {
	n, before, after := newNode(t), testreceiver.Start(t), testreceiver.Start(t)
	n.start()
	n.hook("a", before.URL, "")
	n.put("first")
	n.await("a", caughtUp)
	n.hook("a", before.URL, "paused: true")
	n.put("while-paused")
	n.await("a", inState(statePaused))
	n.hook("a", after.URL, fmt.Sprintf("secret: %q previous_secret: %q", testreceiver.OtherSecret, testreceiver.Secret))
	n.want(after.Await("while-paused"), "config.put while-paused")
	n.check(after.Requests()[0].Verify(testreceiver.OtherSecret))
	n.await("a", caughtUp)

	n.remove(record.KindWebhook, "a")
	n.put("while-deleted")
	n.hook("a", before.URL, "")
	n.put("recreated")
	n.want(before.Await("recreated"), "config.put first", "config.put recreated")
	n.want(after.Await("while-paused"), "config.put while-paused")
}

func TestPositions_AreSavedRarelyAndRemoved(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	n.start()
	n.hook("a", r.URL, `kinds: "webhook"`)
	before := n.region.Freshness().Positions
	n.put(numbered(100)...)
	wait.For(t, time.Minute, "the position", func() bool {
		all := n.positions()
		return len(all) == 1 && all[0].GetDelivered() == 101
	})
	if now := n.region.Freshness().Positions; now.Data != before.Data+1 || now.System > before.System+20 || len(r.Accepted()) != 101 {
		t.Errorf("100 changes moved the region from %v to %v, and caused %d events", before, now, len(r.Accepted()))
	}
	if own := r.Requests()[0].Body; strings.Contains(string(own), `"sealed":{`) || strings.Contains(string(own), "whsec_") {
		t.Errorf("the event about the webhook contains its secret: %s", own)
	}
	n.remove(record.KindWebhook, "a")
	wait.For(t, time.Minute, "the removal of the position", func() bool { return len(n.positions()) == 0 })
}

func TestWorthSaving(t *testing.T) {
	stored := &pb.WebhookPosition{CreateRevision: 5, Revision: 100, Delivered: 3}
	for name, tt := range map[string]struct {
		revision, delivered, oldest uint64
		want                        bool
	}{
		"a few revisions of others": {200, 3, 101, false},
		"many revisions of others":  {100 + maxUnsaved, 3, 0, true},
		"compacted since":           {200, 3, 102, true},
		"delivered":                 {100, 4, 0, true},
	} {
		now := &pb.WebhookPosition{CreateRevision: 5, Revision: tt.revision, Delivered: tt.delivered}
		if worthSaving(now, stored, tt.oldest) != tt.want {
			t.Errorf("%s: want %v", name, tt.want)
		}
	}
}

func TestGap_AfterCompaction(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	stop := n.start()
	r.Respond(testreceiver.Status(http.StatusServiceUnavailable))
	n.hook("a", r.URL, "")
	first, last := n.put("lost/a"), n.put("lost/b")
	n.await("a", inState(stateFailing))
	n.compact(n.put("kept"))
	stop()
	n.start()
	s := n.await("a", inState(stateFailing))
	if gap := s.GetLastGap(); gap.GetFirstRevision() != first || gap.GetLastRevision() != last || gap.GetReported() != nil || s.GetRevision() >= first {
		t.Errorf("while the receiver is down the status is %v", s)
	}
	r.Respond(testreceiver.Status(http.StatusOK))
	n.want(r.Await("kept"), "gap", "config.put kept")
	var data map[string]any
	n.check(json.Unmarshal(r.Accepted()[0].Data(), &data))
	if data["reason"] != "compacted" || data["first_revision"] != fmt.Sprint(first) || data["last_revision"] != fmt.Sprint(last) {
		t.Errorf("the gap event has %v", data)
	}
	if s := n.await("a", caughtUp); s.GetGaps() != 1 || s.GetLastGap().GetReported() == nil || s.GetDelivered() != 1 {
		t.Errorf("the status is %v", s)
	}
}

// restored is a region with another history, as after a restore.
type restored struct{ Region }

func (restored) HistoryID() string { return "another" }

func TestGap_AfterARestore(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	stop := n.start()
	n.hook("a", r.URL, "")
	n.put("before")
	n.await("a", caughtUp)
	stop()
	n.put("after")
	n.start(func(c *Config) { c.Region = restored{c.Region} })
	n.want(r.Await("after"), "config.put before", "gap", "config.put after")
	all := r.Accepted()
	stream := func(i int) string { return strings.Split(all[i].ID(), "_")[1] }
	if !strings.Contains(string(all[1].Data()), `"restored"`) || stream(0) == stream(2) {
		t.Errorf("the events are %v", all)
	}
}

func TestRunner_PausedOrWithoutTheKey(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	n.hook("a", r.URL, "")
	n.put("x")
	stop := n.start(func(c *Config) { c.Paused = true })
	n.await("a", inState(statePaused))
	stop()
	stop = n.start(func(c *Config) { c.Secrets = newKey(t) })
	if s := n.await("a", inState(stateFailing)); !strings.Contains(s.GetLastError(), "use the same secrets.key") || len(r.Requests()) > 0 {
		t.Errorf("after %d requests the status is %v", len(r.Requests()), s)
	}
	stop()
	n.start()
	n.want(r.Await("x"), "config.put x")
}

func TestRunner_DeliversWhenTheNodeUnseals(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	n.hook("a", r.URL, "")
	n.put("x")
	var unsealed atomic.Bool
	n.start(func(c *Config) {
		c.Secrets = envelope.Dynamic(func(string) (*envelope.Key, error) {
			if !unsealed.Load() {
				return nil, fault.New(fault.Sealed, "this node is sealed")
			}
			return n.key, nil
		}, nil)
	})
	n.await("a", inState(stateFailing))
	unsealed.Store(true)
	n.want(r.Await("x"), "config.put x")
}

func TestRunner_LimitsTheWebhooksOfATenant(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	var ops []record.Op
	for i := range registry.MaxWebhooks + 1 { // all are built from the same view, like concurrent writes
		op, err := n.hookOp(fmt.Sprint("h", i), r.URL, "", n.writer())
		n.check(err)
		ops = append(ops, op)
	}
	for _, op := range ops {
		n.do(op, nil)
	}
	if _, err := n.hookOp("more", r.URL, "", n.writer()); err == nil || !strings.Contains(err.Error(), "limit of 32 webhooks") {
		t.Errorf("one more webhook: %v", err)
	}
	n.hook("h0", r.URL, "batch: 2") // existing ones can be changed
	n.start()
	if s := n.await("h32", inState(stateFailing)); !strings.Contains(s.GetLastError(), "limit of 32 webhooks") {
		t.Errorf("the status is %v", s)
	}
	n.remove(record.KindWebhook, "h5")
	n.await("h32", caughtUp)
}

func TestDelivery_ABacklogIsNotPacedByIsolatedFailures(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	var requests, waits atomic.Int64
	r.Respond(func(w http.ResponseWriter, req *http.Request, got *testreceiver.Request) bool {
		for _, worker := range n.runner.term.Load().running() {
			if !worker.progress.troubles().nextAttempt.IsZero() {
				waits.Add(1)
			}
		}
		return requests.Add(1)%3 != 0 || testreceiver.Status(http.StatusServiceUnavailable)(w, req, got)
	})
	n.start()
	wait.For(t, time.Minute, "the term", func() bool { return n.runner.term.Load() != nil })
	n.hook("a", r.URL, "")
	n.put(numbered(120)...)
	if got := r.Await("n/119"); len(got) != 120 || !slices.IsSorted(got) {
		t.Errorf("the receiver accepted %q", got)
	}
	if got := waits.Load(); got == 0 || got > backlogSize/2 {
		t.Errorf("%d retries were delayed; want only those of the last %d events", got, backlogSize)
	}
	n.await("a", caughtUp)
}

func TestDelivery_HealthOnlyWhenTheStatusChanges(t *testing.T) {
	n, r := newNode(t), testreceiver.Start(t)
	op, _, err := registry.RegisterOp(n.views.View(), &pb.Instance{
		Service: "job", Id: "a", Address: "127.0.0.1", Port: 1, Checks: []*pb.Check{{Id: "c", Type: pb.CheckType_CHECK_TYPE_TCP}},
	}, n.writer())
	n.do(op, err)
	n.hook("a", r.URL, `kinds: "health"`)
	const passing, critical = pb.Health_HEALTH_PASSING, pb.Health_HEALTH_CRITICAL
	for i, health := range []pb.Health{passing, passing, passing, critical, critical, passing} {
		in, _ := n.views.View().Instance(registry.ServiceOf("", "", "job").Instance("a"))
		n.do(registry.CheckStatusOp(in, &pb.CheckStatus{CheckId: "c", Health: health, Output: fmt.Sprint("load", i)}, n.writer()))
	}
	n.start()
	n.put("last")
	if got := r.Await("last"); len(got) != 4 {
		t.Errorf("got %q, want three changes of the status and the entry", got)
	}
}
