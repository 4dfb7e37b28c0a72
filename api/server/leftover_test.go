//go:build integration

package server

import (
	"context"
	"testing"

	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func withForward(t *testing.T, value string) context.Context {
	return metadata.AppendToOutgoingContext(t.Context(), forwardHeader, value)
}

func (h *harness) wantValue(t *testing.T, name, want string) {
	t.Helper()
	got, err := h.config.GetConfig(t.Context(), &pb.GetConfigRequest{Name: name})
	if want == "" {
		wantFault(t, err, fault.NotFound, "name")
		return
	}
	if err != nil || string(got.GetConfig().GetValue()) != want {
		t.Errorf("%s is %q (%v), want %q", name, got.GetConfig().GetValue(), err, want)
	}
}

// A delete is about the record that the region shows, also when it is sent again because its answer was lost.
func TestForward_DeleteOfALeftover(t *testing.T) {
	a, b, x, _ := pair(t)
	ctx := t.Context()
	theirs, err := b.config.PutConfig(ctx, putConfig("dc2/a", "theirs", nil))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.config.PutConfig(withForward(t, "never"), putConfig("dc2/a", "mine", nil)); err != nil {
		t.Fatal(err)
	}
	_, err = a.config.DeleteConfig(ctx, &pb.DeleteConfigRequest{Name: "dc2/a", ExpectRevision: 999})
	wantFault(t, err, fault.Conflict, "")
	for _, again := range []bool{false, true} {
		got, err := a.config.DeleteConfig(ctx, &pb.DeleteConfigRequest{Name: "dc2/a", Options: &pb.WriteOptions{RequestId: "once"}})
		if err != nil || got.GetHeader().GetRegion() != "dc1" || got.GetHeader().GetDuplicate() != again {
			t.Errorf("%v, %v", got, err)
		}
	}
	a.wantValue(t, "dc2/a", "")
	b.wantValue(t, "dc2/a", "theirs")
	if len(x.calls) != 0 {
		t.Errorf("%d calls went to the home", len(x.calls))
	}
	// With nothing of this region in the way it is for the home, whose revision is expected then.
	got, err := a.config.DeleteConfig(ctx, &pb.DeleteConfigRequest{Name: "dc2/a", ExpectRevision: theirs.GetHeader().GetRevision()})
	if err != nil || !got.GetHeader().GetForwarded() {
		t.Errorf("%v, %v", got, err)
	}
	b.wantValue(t, "dc2/a", "")
}

// Who asks learns where a write would go before it is done; what stays is done.
func TestForward_Ask(t *testing.T) {
	a, _, x, _ := pair(t)
	ctx := withForward(t, "ask")
	_, err := a.config.PutConfig(ctx, putConfig("dc2/a", "1", nil))
	if e := wantFault(t, err, fault.NotHome, forwardHeader); e.Message != `the home of "dc2/a" is region "dc2"` {
		t.Errorf("put: %v", e)
	}
	_, err = a.config.DeleteConfig(ctx, &pb.DeleteConfigRequest{Name: "dc2/a"})
	wantFault(t, err, fault.NotHome, forwardHeader)
	_, err = a.config.Txn(ctx, &pb.TxnRequest{Then: []*pb.TxnOp{{Op: &pb.TxnOp_Get_{Get: &pb.TxnOp_Get{Name: "dc2/a"}}}}})
	wantFault(t, err, fault.NotHome, forwardHeader)
	if _, err := a.config.PutConfig(ctx, putConfig("b", "1", nil)); err != nil || len(x.calls) != 0 {
		t.Errorf("%v, %d calls", err, len(x.calls))
	}
}

// The home writes what the history that was listed has, also of versions that it never had or has no longer.
func TestForward_Rollback(t *testing.T) {
	a, b, x, _ := pair(t)
	own, err := a.config.PutConfig(withForward(t, "never"), putConfig("dc2/a", "mine", nil))
	if err != nil {
		t.Fatal(err)
	}
	for i, v := range []string{"0", "1", "2", "3"} { // the same revision is another version there
		if _, err := b.config.PutConfig(t.Context(), putConfig("dc2/a", v, nil)); err != nil {
			t.Fatal(i, err)
		}
	}
	got, err := a.config.RollbackConfig(t.Context(), &pb.RollbackConfigRequest{Name: "dc2/a", ToRevision: own.GetHeader().GetRevision()})
	if err != nil || !got.GetHeader().GetForwarded() || got.GetConfig().GetMeta().GetVersion() != 5 {
		t.Fatal(got, err)
	}
	b.wantValue(t, "dc2/a", "mine")
	if n := len(x.calls); n != 1 {
		t.Errorf("%d calls", n)
	}
	a.region.versions = []record.Record{{ModifyRevision: 40, Value: []byte("purged"), Origin: record.Origin{Home: [16]byte{2}, HomeRevision: 7000}}}
	if _, err := a.config.RollbackConfig(t.Context(), &pb.RollbackConfigRequest{Name: "dc2/a", ToRevision: 7000}); err != nil {
		t.Fatal(err)
	}
	b.wantValue(t, "dc2/a", "purged")
}

// The answer of a write says when the entry was created and how often it changed.
func TestConfig_AnswersTheVersion(t *testing.T) {
	h, ctx := newHarness(t), t.Context()
	first := h.put(t, "a", "1")
	second := h.put(t, "a", "2").GetConfig().GetMeta()
	created := first.GetHeader().GetRevision()
	if m := first.GetConfig().GetMeta(); m.GetVersion() != 1 || m.GetCreateRevision() != created {
		t.Errorf("first %v", m)
	}
	if second.GetVersion() != 2 || second.GetCreateRevision() != created {
		t.Errorf("second %v", second)
	}
	got, err := h.config.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{{Name: "a", Target: pb.Compare_TARGET_VERSION, Operator: pb.Compare_OPERATOR_EQUAL, Number: 9}},
		Else:    []*pb.TxnOp{{Op: &pb.TxnOp_Get_{Get: &pb.TxnOp_Get{Name: "missing"}}}, {Op: &pb.TxnOp_Put_{Put: &pb.TxnOp_Put{Name: "a"}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if m := got.GetResults()[1].GetConfig().GetMeta(); m.GetVersion() != 3 || m.GetCreateRevision() != created {
		t.Errorf("in a transaction %v", m)
	}
}
