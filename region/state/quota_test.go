package state_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

func quotaOp(tenant string, l record.Limit, value uint64) record.Op {
	s := &record.SetQuota{Tenant: tenant, Writer: record.Writer{Actor: "ada"}}
	s.Set(l, value)
	return record.Op{Type: record.OpSetQuota, SetQuota: s}
}

func (w *replica) counters(t *testing.T, tenant uint32) record.Counters {
	t.Helper()
	n, _, err := state.Count(w.kv, tenant, 0)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func (w *replica) wantUsage(t *testing.T, want record.Usage) {
	t.Helper()
	if got := w.counters(t, 1).Usage; got != want {
		t.Errorf("the usage (entries, bytes, instances) is %v, want %v", got, want)
	}
}

func (w *replica) overQuota(t *testing.T, line, text string) {
	t.Helper()
	w.refused(t, mustParse(t, line), record.StatusQuota, text)
}

// rolloutOp writes the rollout of a fault policy, followed by further puts.
func rolloutOp(t *testing.T, name, candidate, reason string, more ...record.TxnOp) record.Op {
	t.Helper()
	value, err := proto.Marshal(&pb.RolloutRecord{Id: 7, Candidate: []byte(candidate), Reason: reason})
	if err != nil {
		t.Fatal(err)
	}
	op := mustParse(t, "put rollout:fault/"+name+" -")
	op.Txn.Then[0].Value = value
	op.Txn.Then = append(op.Txn.Then, more...)
	return op
}

func TestQuota_RejectsOnlyGrowth(t *testing.T) { quotaHistory(t) }

// quotaHistory writes at and above each limit.
func quotaHistory(t *testing.T) *replica {
	t.Helper()
	w := newWorld(t)
	w.keep = true
	w.ok(t, "identity 1 dc1")
	w.ok(t, "put config:a 1")
	w.take(t, quotaOp("default", record.LimitEntries, 2), quotaOp("default", record.LimitInstances, 1))
	w.overQuota(t, "txn then put config:b 1 ; put route:c 1", "max-entries is 2, the usage is 1, and the write adds 2")
	for _, line := range []string{
		"put config:b 1", "put config:a 22", "txn then put route:c 1 ; del config:b",
		"put instance:i 1", "put check:k 1", "put instance:i 2",
	} {
		w.ok(t, line)
	}
	w.overQuota(t, "req=r put config:b 1", "max-entries is 2, the usage is 2")
	w.overQuota(t, "put instance:j 1", "max-instances is 1, the usage is 1")
	w.wantUsage(t, record.Usage{2, 9, 1})

	w.take(t, quotaOp("default", record.LimitEntries, 1), quotaOp("default", record.LimitBytes, 1))
	w.overQuota(t, "put config:a 333", "max-bytes is 1, the usage is 9, and the write adds 1")
	drain, heal := mustParse(t, "put instance:i 2dd"), mustParse(t, "put config:h 1")
	drain.Txn.Then[0].Attributes.Flags, heal.Type = 1, record.OpHeal
	w.ok(t, "peer 2 two")
	w.take(t, drain, heal)
	for _, line := range []string{
		"put config:a 33", "put config:a 4", "put check-status:k critical", "put summary:s 1", "del route:c", "del config:h",
	} {
		w.ok(t, line)
	}
	w.wantUsage(t, record.Usage{1, 8, 1})

	w.take(t, quotaOp("default", record.LimitEntries, 2), quotaOp("default", record.LimitBytes, 12))
	w.refused(t, rolloutOp(t, "f", "four", ""), record.StatusQuota, "max-bytes")
	w.take(t, rolloutOp(t, "f", "one", ""))
	w.refused(t, rolloutOp(t, "g", "", ""), record.StatusQuota, "max-entries")
	w.take(t, rolloutOp(t, "f", "one", "a long reason"), rolloutOp(t, "f", "one", "promoted", parseTxnOp([]string{"put", "fault:f", "one"})))
	w.take(t, rolloutOp(t, "f", "two", ""))
	w.wantUsage(t, record.Usage{2, 12, 1})

	w.take(t, quotaOp("default", record.LimitEntries, 0), quotaOp("default", record.LimitBytes, 0))
	if r := w.ok(t, "req=r put config:b 1"); r.Duplicate {
		t.Error("the rejection was remembered for the request id")
	}
	return w
}

func TestQuota_IgnoresImports(t *testing.T) {
	w, home := connected(t, record.ClassConfig)
	w.take(t, home.one(put("config:before", "1")))
	w.take(t, quotaOp("default", record.LimitEntries, 1), quotaOp("default", record.LimitBytes, 6))
	w.take(t, home.one(put("config:a", "a long value"), put("route:b", "1"), del("config:before")))
	w.ok(t, "put config:own/a 1")
	w.take(t, home.one(put("config:c", "1")))
	w.wantUsage(t, record.Usage{1, 6, 0})
}

func TestQuota_SettingFollowsTheLimits(t *testing.T) {
	w := newRegion(t)
	setting := func() record.Quota {
		t.Helper()
		res, err := state.ReadRange(w.kv, record.Range{Kind: record.KindSetting, Scope: record.ScopeRegion, From: record.QuotaKey("shop").Name}, 0)
		if err != nil {
			t.Fatal(err)
		}
		if len(res.Records) == 0 {
			return record.Quota{}
		}
		q, err := record.DecodeQuota(res.Records[0].Value)
		if err != nil || q == (record.Quota{}) {
			t.Fatalf("the setting holds %v: %v", q, err)
		}
		return q
	}
	w.ok(t, "raise 6")
	w.refused(t, quotaOp("shop", record.LimitWatches, 3), record.StatusNotFound, `no tenant "shop"`)
	id := w.ok(t, "tenant-create shop").ID
	w.ok(t, "alarm on 1")
	w.take(t, quotaOp("shop", record.LimitWatches, 3), quotaOp("shop", record.LimitEntries, 5))
	w.ok(t, "alarm off 1")
	if want := (record.Quota{record.LimitEntries: 5, record.LimitWatches: 3}); setting() != want || w.counters(t, id).Quota != want {
		t.Errorf("the setting has %v and the counters %v, want %v", setting(), w.counters(t, id).Quota, want)
	}
	w.take(t, quotaOp("shop", record.LimitWatches, 0), quotaOp("shop", record.LimitEntries, 0))
	if q := setting(); q != (record.Quota{}) {
		t.Errorf("after removing all limits the setting has %v", q)
	}
	w.take(t, quotaOp("shop", record.LimitProxies, 1))
	w.ok(t, "tenant-delete shop")
	id = w.ok(t, "tenant-create shop").ID
	if n := w.counters(t, id); n.HasQuota() || setting() != (record.Quota{}) {
		t.Errorf("a new tenant inherited the quota %v, %v", n.Quota, setting())
	}
}

// The usage that commits maintain must equal a fresh count, whatever is written and whenever the
// quota is set.
func TestQuota_UsageEqualsACount(t *testing.T) {
	w, r := newRegion(t), rand.New(rand.NewPCG(38, 5))
	names := []string{"config:a", "config:b", "fault:a", "fault:b", "instance:a", "check:a", "check-status:a", "odd:a", "service:a"}
	pick := func() string { return names[r.IntN(len(names))] }
	value := func() string { return strings.Repeat("x", 1+r.IntN(9)) }
	policy := func() string { return []string{"a", "b"}[r.IntN(2)] }
	compared := 0
	for step := range 2000 {
		switch p := policy(); r.IntN(10) {
		case 0:
			w.op(t, quotaOp("default", record.LimitBytes, uint64(r.IntN(4)*20)))
		case 1:
			w.op(t, rolloutOp(t, p, value(), value()))
		case 2:
			w.op(t, rolloutOp(t, p, value(), "", parseTxnOp([]string{"put", "fault:" + p, value()})))
		case 3:
			w.line(t, fmt.Sprintf("txn then put fault:%s %s ; del rollout:fault/%s", p, value(), p))
		case 4, 5:
			w.line(t, "del "+pick())
		default:
			w.ops(t, mustParse(t, fmt.Sprintf("txn then put %s %s ; del %s", pick(), value(), pick())), mustParse(t, "put "+pick()+" "+value()))
		}
		if n := w.counters(t, 1); n.HasQuota() {
			compared++
			if counted, err := state.Measure(w.kv, 1); err != nil || counted != n.Usage {
				t.Fatalf("step %d: the usage is %v, a count gives %v (%v)", step, n.Usage, counted, err)
			}
		}
	}
	if compared < 1000 {
		t.Errorf("only %d steps had a quota", compared)
	}
}
