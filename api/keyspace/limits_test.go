//go:build integration

package keyspace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

func TestTxn_BoundsRepeatedScans(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], t.Context() // under the race detector, the scans can take over a minute
	n.do(t, put("big", strings.Repeat("x", 1<<20)))
	count := Op{Read: &Read{Span: Prefix("b"), CountOnly: true}}
	many := slices.Repeat([]Op{count}, maxExaminedRows/(1<<20/record.RowBytes)+record.FreeScans)
	if _, err := n.all.Txn(ctx, &Txn{Then: many}, nil, false); !errors.Is(err, ErrTooMany) {
		t.Errorf("too many reads: %v", err)
	}
	_, err := n.all.Txn(ctx, &Txn{Then: append(many, put("a", ""))}, nil, false)
	if !errors.Is(err, ErrTooMany) || !fault.Is(err, fault.TooLarge) {
		t.Errorf("too many reads beside a write: %v", err)
	}
	trees := slices.Repeat([]Step{{Key: "b", Tree: true}}, MaxResultBytes>>20+1)
	if _, err := n.all.Sequence(ctx, &Sequence{Steps: append(trees, Step{Verb: record.StepSet, Key: "a"})}); !fault.Is(err, fault.TooLarge) {
		t.Errorf("too many trees beside a write: %v", err)
	}
	if r := must(n.all.Txn(ctx, &Txn{Then: []Op{{Read: &Read{Span: One("a")}}}}, nil, false)); r.Results[0].Count != 0 {
		t.Errorf("a transaction that failed has written: %v", r)
	}
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	if _, err := n.all.Txn(canceled, &Txn{Then: []Op{count}}, nil, true); !errors.Is(err, context.Canceled) {
		t.Errorf("a canceled read: %v", err)
	}
}

func TestLocks_APageReadsOnlyItsLocks(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], within(t)
	names, a, b := []string{"a", "a-", "a/b", "a/c", "a0"}, n.grant(t), n.grant(t)
	for i := range 100 {
		names = append(names, fmt.Sprintf("z%03d", i))
	}
	var puts []Op
	for _, name := range names {
		puts = append(puts, Op{Put: &Put{Key: record.LockKey(name, a), Lease: a}}, Op{Put: &Put{Key: record.LockKey(name, b), Lease: b}})
	}
	n.do(t, puts...)
	for prefix, want := range map[string][]string{"": names, "a": names[:5], "a/": {"a", "a/b", "a/c"}, "b": nil} {
		var got []string
		for after, more := "", true; more; {
			locks, next, _, err := n.all.Locks(ctx, prefix, after, 2)
			more = must(next, err)
			for _, l := range locks {
				got, after = append(got, l.Name), l.Name
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the prefix %q has the locks %q", prefix, got)
		}
	}
	snap := must(n.all.open(ctx, false))
	defer snap.release()
	meter := &state.Meter{Reader: snap.rows}
	snap.rows = meter
	for range record.FreeScans { // so that the page is charged
		meter.Add(1000)
		meter.EndStep()
	}
	if page, rows := must(snap.lockNames("", "z050", 3)), meter.EndStep(); len(page) != 3 || rows > 6 {
		t.Errorf("the page %q examines %d rows", page, rows)
	}
}

func TestRequestID_OfAnotherOperationIsAnError(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], within(t)
	ofPut, ofGrant := &pb.WriteOptions{RequestId: "put"}, &pb.WriteOptions{RequestId: "grant"}
	revision := must(n.all.Txn(ctx, &Txn{Then: []Op{put("a", "")}}, ofPut, false)).Revision
	grant := func(ttl time.Duration, options *pb.WriteOptions) (uint64, error) {
		id, _, err := n.all.Grant(ctx, 0, ttl, false, options)
		return id, err
	}
	id := must(grant(time.Hour, ofGrant))
	if again := must(grant(time.Hour, ofGrant)); again != id {
		t.Errorf("a retry grants lease %x instead of %x", again, id)
	}
	_, granted := grant(time.Hour, ofPut)
	_, changed := grant(time.Minute, ofGrant)
	_, revoked := n.all.Revoke(ctx, id, ofPut)
	_, compacted := n.all.Compact(ctx, revision, ofPut)
	for i, err := range []error{granted, changed, revoked, compacted} {
		if !fault.Is(err, fault.Conflict) {
			t.Errorf("operation %d: %v", i, err)
		}
	}
	for range 2 {
		must(n.all.Revoke(ctx, id, &pb.WriteOptions{RequestId: "revoke"}))
	}
}
