//go:build integration

package keyspace

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/test/testutil/wait"
)

// model runs transactions on maps, one operation after the other.
type model struct {
	revision uint64
	history  map[uint64]map[string]record.Record
	keys     map[string]record.Record
}

func (m *model) run(t *Txn) Result {
	m.keys = maps.Clone(m.history[m.revision])
	result := m.txn(t, m.history[m.revision], m.revision+1)
	m.history[m.revision] = m.keys
	return result
}

func inSpan(keys map[string]record.Record, span Span) (found []record.Record) {
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		if name >= span.From && (span.To == "" || name < span.To) {
			found = append(found, keys[name])
		}
	}
	return found
}

func fails(c Compare, keys map[string]record.Record) bool {
	found := inSpan(keys, c.Span)
	if len(found) == 0 && c.Target == record.CompareValue {
		return true
	} else if len(found) == 0 {
		found = make([]record.Record, 1)
	}
	return slices.ContainsFunc(found, func(r record.Record) bool {
		order := map[record.CompareTarget]int{
			record.CompareValue: bytes.Compare(r.Value, c.Value), record.CompareVersion: cmp.Compare(int64(r.Version), c.Number),
			record.CompareModifyRevision: cmp.Compare(int64(r.ModifyRevision), c.Number),
		}[c.Target]
		return !map[record.CompareOperator]bool{
			record.CompareEqual: order == 0, record.CompareNotEqual: order != 0, record.CompareLess: order < 0, record.CompareGreater: order > 0,
		}[c.Operator]
	})
}

func (m *model) txn(t *Txn, before map[string]record.Record, next uint64) Result {
	result := Result{Succeeded: !slices.ContainsFunc(t.If, func(c Compare) bool { return fails(c, before) })}
	for _, op := range t.branch(result.Succeeded) {
		var r Result
		switch {
		case op.Txn != nil:
			r = m.txn(op.Txn, before, next)
		case op.Read != nil:
			r = m.read(op.Read)
		case op.Put != nil:
			old, exists := m.keys[op.Put.Key]
			if exists && op.Put.Previous {
				r.Records = []record.Record{old}
			}
			m.revision, m.keys[op.Put.Key] = next, record.Record{
				Key: record.Key{Name: op.Put.Key}, Value: op.Put.Value, CreateRevision: cmp.Or(old.CreateRevision, next), ModifyRevision: next, Version: old.Version + 1,
			}
		default:
			for _, old := range inSpan(m.keys, op.Delete.Span) {
				delete(m.keys, old.Key.Name)
				if m.revision, r.Count = next, r.Count+1; op.Delete.Previous {
					r.Records = append(r.Records, old)
				}
			}
		}
		r.Revision = m.revision
		result.Results = append(result.Results, r)
	}
	result.Revision = m.revision
	return result
}

func (m *model) read(r *Read) Result {
	keys := m.keys
	if r.Revision != 0 {
		keys = m.history[r.Revision]
	}
	found := inSpan(keys, r.Span)
	result := Result{Count: uint64(len(found))}
	if r.CountOnly {
		return result
	}
	found = slices.DeleteFunc(found, func(rec record.Record) bool { return int64(rec.ModifyRevision) < r.MinModify })
	slices.SortStableFunc(found, func(a, b record.Record) int {
		if r.Descending {
			a, b = b, a
		}
		return [...]int{
			cmp.Compare(a.Key.Name, b.Key.Name), cmp.Compare(a.Version, b.Version), cmp.Compare(a.CreateRevision, b.CreateRevision),
			cmp.Compare(a.ModifyRevision, b.ModifyRevision), bytes.Compare(a.Value, b.Value),
		}[r.Order]
	})
	if result.More = r.Limit > 0 && len(found) > r.Limit; result.More {
		found = found[:r.Limit]
	}
	for i := 0; r.KeysOnly && i < len(found); i++ {
		found[i].Value = nil
	}
	result.Records = found
	return result
}

func show(r Result) string {
	text := fmt.Sprintf("(@%d count=%d more=%t ok=%t", r.Revision, r.Count, r.More, r.Succeeded)
	for _, rec := range r.Records {
		text += fmt.Sprintf(" %q=%q:%d,%d,%d", rec.Key.Name, rec.Value, rec.CreateRevision, rec.ModifyRevision, rec.Version)
	}
	for _, inner := range r.Results {
		text += " " + show(inner)
	}
	return text + ")"
}

// generator makes transactions that write no key twice.
type generator struct {
	*rand.Rand
	first, last uint64
	put         []string
	deleted     []Span
}

func (g *generator) key() string {
	keys := []string{"\x00", "a", "a\x00", "a\x00\x00", "a/b", "ab", "b", "c", "d", "e", "f", "g", "\xff", "\xff\xff"}
	return keys[g.IntN(len(keys))]
}

func (g *generator) span() Span {
	return []Span{One(g.key()), One(g.key()), Prefix(g.key()), {From: g.key()}, {g.key(), g.key()}}[g.IntN(5)]
}

func (g *generator) sometimes() bool  { return g.IntN(3) == 0 }
func (g *generator) revision() uint64 { return g.last - g.Uint64N(min(g.last-g.first+1, 12)) }

func (g *generator) txn(depth int) *Txn {
	t := &Txn{Then: g.ops(depth), Else: g.ops(depth)}
	for range g.IntN(3) {
		c := Compare{Span: g.span(), Operator: []record.CompareOperator{record.CompareEqual, record.CompareNotEqual, record.CompareLess, record.CompareGreater}[g.IntN(4)]}
		switch g.IntN(3) {
		case 0:
			c.Target, c.Number = record.CompareVersion, g.Int64N(4)-1
		case 1:
			c.Target, c.Number = record.CompareModifyRevision, int64(g.revision())
		default:
			c.Target, c.Value = record.CompareValue, []byte(g.key())
		}
		t.If = append(t.If, c)
	}
	return t
}

func (g *generator) ops(depth int) (list []Op) {
	for range g.IntN(6) {
		key, span := g.key(), g.span()
		switch n := g.IntN(10); {
		case n < 4 && !slices.Contains(g.put, key) && !slices.ContainsFunc(g.deleted, func(s Span) bool { return s.Contains(key) }):
			g.put, list = append(g.put, key), append(list, Op{Put: &Put{Key: key, Value: []byte(g.key()), Previous: g.sometimes()}})
		case n == 4 && !slices.ContainsFunc(g.put, span.Contains):
			g.deleted, list = append(g.deleted, span), append(list, Op{Delete: &Delete{Span: span, Previous: g.sometimes()}})
		case n == 5 && depth < 3:
			list = append(list, Op{Txn: g.txn(depth + 1)})
		case n > 6:
			r := &Read{Span: span, Limit: g.IntN(4), Order: Order(g.IntN(5)), Descending: g.sometimes(), KeysOnly: g.sometimes(), CountOnly: g.IntN(8) == 0}
			if g.sometimes() {
				r.Revision = g.revision()
			}
			if g.sometimes() {
				r.MinModify = int64(g.revision())
			}
			list = append(list, Op{Read: r})
		}
	}
	return list
}

// Some transactions are sent again after later ones, and must then return what they returned at first.
func TestTxn_AgreesWithModel(t *testing.T) {
	t.Parallel()
	n := startNodes(t, 1)[0]
	for seed := range uint64(4) {
		first := n.do(t, Op{Delete: &Delete{}})
		m := &model{revision: first, history: map[uint64]map[string]record.Record{first: {}}}
		var again []func()
		for step := range 150 {
			txn := (&generator{Rand: rand.New(rand.NewPCG(seed, uint64(step))), first: first, last: m.revision}).txn(0)
			before, want := m.revision, show(m.run(txn))
			check := func() {
				got, err := n.all.Txn(t.Context(), txn, &pb.WriteOptions{RequestId: fmt.Sprint(seed, "-", step)}, false)
				if err != nil || show(got) != want {
					t.Fatalf("seed %d, step %d: %v\n got %s\nwant %s", seed, step, err, show(got), want)
				}
			}
			if check(); step%4 == 0 && m.revision > before {
				again = append(again, check)
			}
		}
		for _, check := range again {
			check()
		}
	}
}

func TestTxn_ResultsAfterTheWrite(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], t.Context()
	// between runs a function after the next proposal has been applied, and before its results are read.
	between := func(fn func()) {
		n.region.propose = func(ctx context.Context, op record.Op) (record.Result, error) {
			n.region.propose = n.region.Region.Propose
			defer fn()
			return n.region.Propose(ctx, op)
		}
	}
	old := n.do(t, put("k", "1"))
	swap := &Txn{Then: []Op{{Put: &Put{Key: "k", Value: []byte("2"), Previous: true}}, {Read: &Read{Span: One("k"), Revision: old}}}}

	between(func() { must(n.all.Compact(ctx, n.do(t, put("k", "3")), nil)) })
	got, err := n.all.Txn(ctx, swap, nil, false)
	if err != nil || string(got.Results[0].Records[0].Value) != "1" || string(got.Results[1].Records[0].Value) != "1" {
		t.Errorf("after a compaction of the keys: %s, %v", show(got), err)
	}

	revision := n.Revision()
	if _, err := n.all.Txn(ctx, swap, nil, false); !fault.Is(err, fault.Compacted) || n.Revision() != revision {
		t.Errorf("a read of a compacted revision: %v, and the revision moved by %d", err, n.Revision()-revision)
	}

	between(func() {
		must(n.region.Propose(ctx, record.Op{Type: record.OpCompact, Compact: &record.Compact{Shard: record.ShardData, Revision: n.do(t, put("k", "4"))}}))
	})
	if _, err := n.all.Txn(ctx, &Txn{Then: swap.Then[:1]}, nil, false); !fault.Is(err, fault.OutcomeUnknown) {
		t.Errorf("a write whose results are gone: %v, want an error that does not invite a retry", err)
	}

	id := &pb.WriteOptions{RequestId: "once"}
	must(n.all.Txn(ctx, &Txn{Then: []Op{put("x", "")}}, id, false))
	if _, err := n.all.Txn(ctx, &Txn{Then: []Op{put("y", "")}}, id, false); !fault.Is(err, fault.Conflict) {
		t.Errorf("the request ID of another write: %v", err)
	}
}

// Each write returns the value that it replaces, so the results must form one chain without forks.
func TestTxn_ResultsAcrossLeaderChanges(t *testing.T) {
	t.Parallel()
	nodes, ctx := startNodes(t, 3), within(t)
	nodes[0].do(t, put("k", "start"))
	var (
		replacedBy sync.Map
		writers    sync.WaitGroup
		done       atomic.Bool
		written    atomic.Int64
	)
	for w := range 9 {
		writers.Go(func() {
			for i := 0; !done.Load() && ctx.Err() == nil; {
				value := fmt.Sprint(w, "-", i)
				txn := &Txn{Then: []Op{{Put: &Put{Key: "k", Value: []byte(value), Previous: true}}, {Read: &Read{Span: One("k")}}}}
				got, err := nodes[w%3].all.Txn(ctx, txn, &pb.WriteOptions{RequestId: value}, false)
				for fault.KindOf(err).Retryable() && err != nil {
					got, err = nodes[w%3].all.Txn(ctx, txn, &pb.WriteOptions{RequestId: value}, false)
				}
				if err != nil || string(got.Results[1].Records[0].Value) != value {
					t.Errorf("write %s: %s, %v", value, show(got), err)
					return
				}
				replacedBy.Store(string(got.Results[0].Records[0].Value), value)
				written.Add(1)
				i++
			}
		})
	}
	for range 2 {
		before, leader := written.Load(), nodes[0].region.Leader()
		wait.For(t, time.Minute, "another leader", func() bool {
			for _, n := range nodes {
				if n.name == leader && written.Load() > before+20 {
					_, _ = n.region.TransferLeadership(ctx, []string{"n1", "n2", "n3"}) // repeated until it has worked
				}
			}
			now := nodes[0].region.Leader()
			return now != leader && now != ""
		})
	}
	done.Store(true)
	writers.Wait()
	var length int64
	for value, more := replacedBy.Load("start"); more && length <= written.Load(); value, more = replacedBy.Load(value) {
		length++
	}
	if version := must(nodes[1].all.Read(ctx, &Read{Span: One("k")}, false)).Records[0].Version; length != written.Load() || int64(version) != length+1 {
		t.Errorf("%d writes form a chain of %d, and the key has version %d", written.Load(), length, version)
	}
}

// Readers of one span differ in their revisions and page sizes, while keys change between their pages.
// Kubernetes relies on the count: https://github.com/etcd-io/etcd/pull/13060.
func TestRead_PagesCountWhatRemains(t *testing.T) {
	t.Parallel()
	n, random := startNodes(t, 1)[0], rand.New(rand.NewPCG(1, 2))
	var readers []*Read
	for step := range 120 {
		op := put(strconv.Itoa(random.IntN(40)), "")
		if random.IntN(4) == 0 {
			op = Op{Delete: &Delete{Span: One(op.Put.Key)}}
		}
		revision := n.do(t, op)
		if step%5 == 0 {
			readers = append(readers, &Read{Span: Span{To: []string{"", "3"}[random.IntN(2)]}, Limit: 1 + random.IntN(3), Revision: revision * random.Uint64N(2)})
		}
		readers = slices.DeleteFunc(readers, func(r *Read) bool {
			got := must(n.all.Read(t.Context(), r, true))
			want := must(n.all.Txn(t.Context(), &Txn{Then: []Op{{Read: r}}}, nil, true)).Results[0]
			if show(got) != show(want) {
				t.Fatalf("%+v:\n got %s\nwant %s", r, show(got), show(want))
			}
			if got.More {
				r.From = got.Records[r.Limit-1].Key.Name + "\x00"
			}
			return !got.More
		})
	}
	first := must(n.all.Read(t.Context(), &Read{Limit: 1}, true))
	next := spanAt{must(n.all.resolve(t.Context())), Span{From: first.Records[0].Key.Name + "\x00"}, first.Revision}
	if keys, known := n.counts.get(next); !known || keys != first.Count-1 {
		t.Errorf("the second page would count its %d keys again", first.Count-1)
	}
}

func TestTxn_RangeDeleteLimit(t *testing.T) {
	t.Parallel()
	n := startNodes(t, 1)[0]
	for batch := range record.MaxRangeKeys/1000 + 1 {
		var ops []Op
		for i := range 1000 {
			ops = append(ops, put(strconv.Itoa(batch*1000+i), ""))
		}
		n.do(t, ops...)
	}
	revision := n.Revision()
	if _, err := n.all.Txn(t.Context(), &Txn{Then: []Op{{Delete: &Delete{}}}}, nil, false); !errors.Is(err, ErrTooMany) || n.Revision() != revision {
		t.Errorf("deleting too many keys: %v", err)
	}
}

// confined returns the space of a caller that may use leases, and only the keys with a prefix.
func (n *node) confined(prefix string) Space {
	rules := access.CompileRules([]*pb.RoleRule{
		{Kinds: []string{"kv"}, Verbs: []string{"get", "list", "watch", "put", "delete"}, Names: []string{prefix + "*"}},
		{Kinds: []string{"lease"}, Verbs: []string{"create", "get", "heartbeat", "delete"}},
	}, "dc1")
	return n.Space(&core.Caller{Principal: access.Principal{
		Name: prefix, Identity: &pb.Identity{Name: prefix}, Rights: access.NewRights([]access.Source{{Rules: rules, Tenant: "default"}}),
	}}, "", "")
}

func TestSpace_Permissions(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], t.Context()
	s, foreign, own := n.confined("my/"), n.grant(t), n.grant(t)
	revision := n.do(t, Op{Put: &Put{Key: "their/k", Lease: foreign}}, Op{Put: &Put{Key: "my/k", Lease: own}})
	txn := func(t Txn) error {
		_, err := s.Txn(ctx, &t, nil, false)
		return err
	}
	stream := must(s.Stream(ctx))
	defer stream.Close()
	_, revoke := s.Revoke(ctx, foreign, nil)
	_, renewal := s.KeepAlive(ctx, []uint64{own, foreign})
	_, _, names := s.Lease(ctx, foreign, true)
	_, compact := s.Compact(ctx, revision, nil)
	_, claim := s.Enqueue(ctx, &Claim{Name: "my/lock", Lease: foreign})
	for name, err := range map[string]error{
		"a read beyond the prefix":        txn(Txn{Then: []Op{{Read: &Read{Span: Span{"my/", "my1"}}}}}),
		"a comparison":                    txn(Txn{If: []Compare{{Span: One("their/k"), Target: record.CompareVersion, Operator: record.CompareEqual}}}),
		"a nested put that would not run": txn(Txn{Else: []Op{{Txn: &Txn{Else: []Op{put("their/k", "")}}}}}),
		"a delete without an end":         txn(Txn{Then: []Op{{Delete: &Delete{Span: Span{From: "my/"}}}}}),
		"a put with a foreign lease":      txn(Txn{Then: []Op{{Put: &Put{Key: "my/k", Lease: foreign}}}}),
		"a claim with a foreign lease":    claim,
		"a watch":                         stream.Add(Watch{Span: Prefix("m")}),
		"a revocation":                    revoke,
		"a renewal":                       renewal,
		"the keys of a lease":             names,
		"a compaction":                    compact,
	} {
		if !fault.Is(err, fault.Denied) {
			t.Errorf("%s: %v, want a denial", name, err)
		}
	}
	if n.Revision() != revision {
		t.Error("a denied request has changed keys")
	}
	allowed := txn(Txn{Then: []Op{{Put: &Put{Key: "my/2", Lease: own}}, {Read: &Read{Span: Span{"my/a", "my/z"}}}}})
	_, renewal = s.KeepAlive(ctx, []uint64{own})
	_, revoke = s.Revoke(ctx, own, nil)
	if err := errors.Join(allowed, renewal, revoke, stream.Add(Watch{Span: Prefix("my/")})); err != nil {
		t.Error(err)
	}
}

func TestTxn_LargeResults(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], t.Context()
	space, large := n.all.Truncating(10_000), strings.Repeat("x", 6000)
	read := Op{Read: &Read{Span: One("k")}}
	txn := &Txn{Then: []Op{put("mark", "1"), read, read}}

	// The measurement includes what the transaction itself writes.
	if _, err := space.Txn(ctx, &Txn{Then: []Op{put("k", large), read, read}}, nil, false); !fault.Is(err, fault.TooLarge) {
		t.Errorf("reading its own write twice: %v", err)
	}
	if got := must(n.all.Read(ctx, read.Read, false)); got.Count != 0 {
		t.Error("a rejected transaction has written")
	}

	n.region.propose = func(ctx context.Context, op record.Op) (record.Result, error) {
		n.region.propose = n.region.Region.Propose
		n.do(t, put("k", large))
		return n.region.Propose(ctx, op)
	}
	for _, attempt := range []string{"first", "retry"} {
		got, err := space.Txn(ctx, txn, &pb.WriteOptions{RequestId: "grown"}, false)
		if err != nil || got.Results[1].Truncated || len(got.Results[1].Records) != 1 || !got.Results[2].Truncated || got.Results[2].Count != 1 {
			t.Fatalf("%s, after the key has grown: %v", attempt, err)
		}
	}
}
