package audit

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

func TestList_MergesPagesInTimeOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, random := newFakeRegion(t), rand.New(rand.NewPCG(38, 9))
		var nodes []*node
		for _, name := range []string{"n1", "n2", "n3"} {
			nodes = append(nodes, newNode(t, r, name, func(c *Config) { c.FileSize = 4 * bisectTo }))
		}
		var names []string
		var times []*timestamppb.Timestamp
		for i := range 3000 {
			time.Sleep(time.Microsecond)
			names, times = append(names, nodes[random.IntN(5)%4%3].record(i, i)...), append(times, timestamppb.Now())
		}
		wantNames(t, r.list(t, &pb.ListAuditEntriesRequest{}), names)
		for range 30 {
			from := random.IntN(len(names))
			to := min(len(names)-1, from+random.IntN(100))
			f := &pb.ListAuditEntriesRequest{Since: times[from], Until: times[to], NewestFirst: random.IntN(2) == 0, PageSize: 5 + random.Uint32N(50)}
			want := slices.Clone(names[from : to+1])
			if f.GetNewestFirst() {
				slices.Reverse(want)
			}
			wantNames(t, r.list(t, f), want)
		}
	})
}

// Entries of different nodes have equal times here, because the clock stands still.
func TestList_FollowsThroughRestarts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, random := newFakeRegion(t), rand.New(rand.NewPCG(38, 10))
		nodes := []*node{newNode(t, r, "n1", fiveToAFile), newNode(t, r, "n2"), newNode(t, r, "n3")}
		nodes[0].record(-3, -1)
		token := r.list(t, &pb.ListAuditEntriesRequest{NewestFirst: true, PageSize: 2}).follow
		var want, got []string
		poll := func() {
			l := r.list(t, &pb.ListAuditEntriesRequest{PageToken: token, PageSize: 3})
			for _, n := range nodes {
				warned := slices.ContainsFunc(l.warnings, func(w *pb.AuditWarning) bool { return w.GetNode() == n.config.Node })
				if warned != (r.logs[n.config.Node] == nil) {
					t.Errorf("node %s: warnings %v", n.config.Node, l.warnings)
				}
			}
			token, got = l.follow, append(got, l.names()...)
		}
		for range 150 {
			switch n, action := nodes[random.IntN(3)], random.IntN(10); {
			case r.logs[n.config.Node] == nil:
				time.Sleep(time.Millisecond)
				n.start()
			case action == 0:
				n.stop()
			case action < 4:
				poll()
			default:
				want = append(want, n.record(len(want), len(want)+random.IntN(4))...)
			}
		}
		for _, n := range nodes {
			n.stop()
			n.start()
		}
		poll()
		if slices.Sort(want); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
			t.Errorf("followed %d entries of %d", len(got), len(want))
		}
	})
}

func TestList_Filters(t *testing.T) {
	n := newNode(t, newFakeRegion(t), "n1")
	n.Record(fullEntry())
	n.Record(&Entry{Actor: "bank/token:ci2", Verb: "delete", Kind: "route", Tenant: "shop", Names: []string{`web"2`}, Denied: true, Reason: "put config prod abc"})
	n.Record(&Entry{Tenant: "shop", TenantUID: "earlier", Names: []string{"old"}})
	n.Record(&Entry{Tenant: "bank", TenantUID: "other", Names: []string{"shop"}})
	for i, c := range []struct {
		filter *pb.ListAuditEntriesRequest
		want   string
	}{
		{&pb.ListAuditEntriesRequest{Actor: "token:ci"}, "web/limits"},
		{&pb.ListAuditEntriesRequest{Actor: "abc"}, "web/limits"},
		{&pb.ListAuditEntriesRequest{Actor: "bank/token:ci2"}, `web"2`},
		{&pb.ListAuditEntriesRequest{Verb: "put"}, "web/limits"},
		{&pb.ListAuditEntriesRequest{Kind: "config"}, "web/limits"},
		{&pb.ListAuditEntriesRequest{Namespace: "prod"}, "web/limits"},
		{&pb.ListAuditEntriesRequest{Method: "PutConfig", RequestId: fullEntry().RequestID}, "web/limits"},
		{&pb.ListAuditEntriesRequest{Name: "web"}, ""},
		{&pb.ListAuditEntriesRequest{Name: `web"2`}, `web"2`},
		{&pb.ListAuditEntriesRequest{Name: "web*"}, `web/limits web"2`},
		{&pb.ListAuditEntriesRequest{Denied: true}, `web"2`},
		{&pb.ListAuditEntriesRequest{Tenant: "shop"}, `web/limits web"2 old`},
		{&pb.ListAuditEntriesRequest{Since: &timestamppb.Timestamp{Seconds: 253402300799}}, ""},
		{&pb.ListAuditEntriesRequest{Since: timestamppb.New(time.Time{}), Tenant: "bank"}, "shop"},
	} {
		if got := strings.Join(n.region.list(t, c.filter).names(), " "); got != c.want {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
	got := n.region.scan(t, &pb.AuditScan{Filter: &pb.ListAuditEntriesRequest{Tenant: "shop"}, TenantUid: fullEntry().TenantUID, Confined: true})
	if wantNames(t, got, []string{"web/limits"}); got.entries[0].GetSequence() != 0 || got.entries[0].GetHash() != "" {
		t.Errorf("a tenant sees positions: %v", got.entries[0])
	}
	wantNames(t, n.region.scan(t, &pb.AuditScan{Filter: &pb.ListAuditEntriesRequest{Tenant: "shop"}, Confined: true}), nil)
}

func TestReader_NamesMissingNodes(t *testing.T) {
	r := newFakeRegion(t)
	newNode(t, r, "n1")
	r.logs["down"], r.logs["disabled"] = nil, nil
	resp, err := Reader{r}.Verify(t.Context(), &pb.VerifyAuditLogRequest{})
	must(t, err)
	if text := fmt.Sprint(resp.GetWarnings()); len(resp.GetLogs()) != 1 || !slices.Equal(resp.GetUnreachable(), []string{"down"}) ||
		!strings.Contains(text, "audit.enabled is false") || !strings.Contains(text, "no connection") {
		t.Errorf("%v", resp)
	}
	if got := r.list(t, &pb.ListAuditEntriesRequest{Node: "n1"}); len(got.warnings) != 0 {
		t.Errorf("%v", got.warnings)
	}
	for kind, f := range map[fault.Kind]*pb.ListAuditEntriesRequest{fault.NotFound: {Node: "n9"}, fault.Invalid: {PageToken: "bnVsbA"}} {
		if _, err := (Reader{r}).List(t.Context(), &pb.AuditScan{Filter: f}); !fault.Is(err, kind) {
			t.Errorf("%v: %v", f, err)
		}
	}
}
