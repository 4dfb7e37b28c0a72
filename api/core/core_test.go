package core

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/metric/noop"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// still is a Views that shows one view for ever.
type still struct{ view *registry.View }

func (s still) View() *registry.View                         { return s.view }
func (s still) Wait(context.Context, record.Positions) error { return nil }

func newCore(t testing.TB, change ...func(*Config)) *Core {
	t.Helper()
	cfg := Config{
		Region: standing{}, Views: still{registry.Build("dc1", record.Positions{Data: 1}, func(func(record.Record) bool) {})}, RegionName: "dc1", Node: "n1",
		Log: slog.New(slog.DiscardHandler), Meter: noop.NewMeterProvider().Meter(""),
	}
	for _, c := range change {
		c(&cfg)
	}
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestVersionAt(t *testing.T) {
	e := newCore(t).Records
	theirs := func(here, there uint64) record.Record {
		return record.Record{ModifyRevision: here, Origin: record.Origin{Home: [16]byte{2}, HomeRevision: there}}
	}
	deleted := theirs(30, 12)
	deleted.Deleted = true
	var versions []registry.Version
	for _, r := range []record.Record{deleted, theirs(29, 12), theirs(28, 12), theirs(27, 9), {ModifyRevision: 9}, {ModifyRevision: 5}} {
		versions = append(versions, registry.Version{Record: r})
	}
	for revision, want := range map[uint64]uint64{12: 29, 5: 5, 28: 28, 7: 0} {
		got, err := e.versionAt(registry.Ref{Kind: record.KindConfig, Name: "a"}, versions, revision)
		if err != nil || got == nil && want != 0 || got != nil && got.ModifyRevision != want {
			t.Errorf("revision %d: %+v, %v; want that of %d", revision, got, err, want)
		}
	}
	_, err := e.versionAt(registry.Ref{Kind: record.KindConfig, Name: "a"}, versions, 9)
	if !fault.Is(err, fault.Conflict) {
		t.Errorf("of two regions: %v", err)
	}
}

// An id without the revision that its client had seen counts as new: it is refused by no tenant that has forgotten older ids.
func TestSeen(t *testing.T) {
	w := newCore(t).Writes
	for seen, want := range map[uint64]uint64{0: math.MaxUint64, 7: 7} {
		if got := w.Of(t.Context(), &Caller{}, &pb.WriteOptions{RequestId: "a", SeenRevision: seen}); got.Seen != want {
			t.Errorf("%d counts as %d", seen, got.Seen)
		}
	}
}

// What a transaction may touch is decided operation by operation.
func TestTxnRequests(t *testing.T) {
	reqs := TxnRequests(&pb.TxnRequest{
		Tenant: "shop", Compare: []*pb.Compare{{Name: "c"}},
		Then: []*pb.TxnOp{{Op: &pb.TxnOp_Put_{Put: &pb.TxnOp_Put{Name: "p"}}}},
		Else: []*pb.TxnOp{{Op: &pb.TxnOp_Delete_{Delete: &pb.TxnOp_Delete{Name: "d"}}}, {Op: &pb.TxnOp_Get_{Get: &pb.TxnOp_Get{Name: "g"}}}},
	})
	var got []string
	for _, r := range reqs {
		got = append(got, fmt.Sprintf("%s %s/%s/%s", r.Verb, r.Tenant, r.Namespace, r.Name))
	}
	if s := strings.Join(got, ", "); s != "get shop/default/c, put shop/default/p, delete shop/default/d, get shop/default/g" {
		t.Errorf("decides on %s", s)
	}
}

// A token is read as it was made; anything else is refused with the field that it came in.
func TestSessions(t *testing.T) {
	made := session{region: [16]byte{2}, shard: record.ShardData, incarnation: 3, revision: 1 << 40}
	read, err := sessionsOf(made.String() + ", " + session{}.String())
	if err != nil || len(read) != 2 || read[0] != made || read[1] != (session{}) {
		t.Errorf("read %v, %v", read, err)
	}
	for _, bad := range []string{"", "x", made.String()[:20], made.String() + "AA", strings.Repeat(made.String()+",", maxTokens) + made.String()} {
		_, err := sessionsOf(bad)
		if e, ok := fault.As(err); !ok || e.Kind != fault.Invalid || e.Field != "read.session" {
			t.Errorf("%q: %v", bad, err)
		}
	}
}
