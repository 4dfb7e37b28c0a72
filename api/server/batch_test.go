//go:build integration

package server

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/metadata"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/internal/protocol/batch"
	"supercluster/region/record"
)

func batchedPut(request *pb.PutConfigRequest) *pb.BatchedWrite {
	encoded, _ := proto.Marshal(request)
	return &pb.BatchedWrite{Method: pb.ConfigService_PutConfig_FullMethodName, Request: encoded}
}

// sendBatches numbers the writes from 0. It returns their results, and the error that ends the stream.
func sendBatches(ctx context.Context, h *harness, batches ...[]*pb.BatchedWrite) (map[int]*pb.BatchedResult, error) {
	stream, err := pb.NewBatchServiceClient(h.conn).StreamWrites(ctx)
	if err != nil {
		return nil, err
	}
	for id, w := range slices.Concat(batches...) {
		w.Id = uint64(id)
	}
	for _, writes := range batches {
		_ = stream.Send(&pb.StreamWritesRequest{Writes: writes}) // Recv reports the reason
	}
	_ = stream.CloseSend()
	results := map[int]*pb.BatchedResult{}
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return results, nil
		} else if err != nil {
			return results, status.FromGRPC(err)
		}
		for _, r := range response.GetResults() {
			results[int(r.GetId())] = r
		}
	}
}

func batchedError(r *pb.BatchedResult) error {
	failure := &statuspb.Status{}
	if r == nil || proto.Unmarshal(r.GetStatus(), failure) != nil {
		return errors.New("no valid result")
	}
	return status.FromGRPC(grpcstatus.ErrorProto(failure))
}

func TestBatch_WritesAreIndependent(t *testing.T) {
	h := newAuditHarness(t)
	ctx, _ := h.token("default", "app", "editor")
	repeated, stale := auditedPut("", "old"), auditedPut("", "old")
	repeated.Options, stale.ExpectRevision = &pb.WriteOptions{RequestId: "once"}, 999
	first, err := h.config.PutConfig(ctx, repeated)
	h.ok(first, err)
	h.next()
	failing := []*pb.PutConfigRequest{stale, auditedPut("other", "a"), auditedPut("", "")}
	results, err := sendBatches(ctx, h.harness, []*pb.BatchedWrite{
		batchedPut(failing[0]), batchedPut(failing[1]), batchedPut(failing[2]),
		{Method: pb.ConfigService_PutConfig_FullMethodName, Request: []byte{0xff}},
		{Method: pb.RBACService_CreateToken_FullMethodName},
		batchedPut(&pb.PutConfigRequest{Config: &pb.Config{Name: "large", Value: make([]byte, batch.MaxWriteBytes)}}),
		batchedPut(repeated), batchedPut(auditedPut("", "new")),
	})
	h.ok(results, err)
	for i, want := range []fault.Kind{fault.Conflict, fault.Denied, fault.Invalid, fault.Invalid, fault.Unsupported, fault.TooLarge} {
		if err := batchedError(results[i]); !fault.Is(err, want) || results[i].GetSendSeparately() != (i > 3) {
			t.Errorf("write %d: %v, want %s", i, results[i], want)
		}
	}
	again := &pb.PutConfigResponse{}
	h.ok(nil, errors.Join(proto.Unmarshal(results[6].GetResponse(), again), batchedError(results[7])))
	if first.Header.Duplicate = true; !proto.Equal(again.GetHeader(), first.GetHeader()) {
		t.Errorf("the repeated write has %v, want %v", again.GetHeader(), first.GetHeader())
	}
	entries := h.next()
	for _, want := range []string{"default/default new allowed ok", "default/default old allowed conflict", "other/default a denied denied"} {
		i := slices.IndexFunc(auditLines(entries), func(line string) bool { return strings.HasSuffix(line, "app grpc put config "+want) })
		if i < 0 || entries[i].GetMethod() != "ConfigService/PutConfig" || entries[i].GetClient() == "" {
			t.Errorf("no audit entry %q in %v", want, entries)
		}
	}
	for i, request := range failing {
		_, err := h.config.PutConfig(ctx, request)
		got, want := *status.Public(batchedError(results[i])), *status.Public(status.FromGRPC(err))
		if got.Text() != want.Text() || got.Revision != want.Revision || status.RequestID(got.Err) == "" {
			t.Errorf("write %d: %+v, but a single call returns %+v", i, got, want)
		}
	}
}

func TestBatch_ChargesEachWrite(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.Limits.WriteRate = 1 })
	var writes []*pb.BatchedWrite
	for range 100 {
		writes = append(writes, batchedPut(auditedPut("", "a")))
	}
	results, err := sendBatches(t.Context(), h, writes)
	busy := 0
	for _, r := range results {
		if e, ok := fault.As(batchedError(r)); ok && e.Kind == fault.Busy && e.RetryAfter > 0 && !r.GetSendSeparately() {
			busy++
		}
	}
	if err != nil || busy == 0 || busy == len(writes) {
		t.Errorf("%d of %d writes exceeded the quota: %v", busy, len(writes), err)
	}
}

func TestBatch_TooLargeLosesNoOtherWrite(t *testing.T) {
	h := newHarness(t)
	rejected := batchedPut(auditedPut("", "rejected"))
	for text, large := range map[string][]*pb.BatchedWrite{
		"more than 1024 writes": slices.Repeat([]*pb.BatchedWrite{rejected}, batch.MaxWrites+1),
		"must not exceed 1 MiB": {rejected, {Request: make([]byte, batch.MaxBytes)}},
	} {
		results, err := sendBatches(t.Context(), h, []*pb.BatchedWrite{batchedPut(auditedPut("", "a"))}, large)
		if !fault.Is(err, fault.TooLarge) || !strings.Contains(err.Error(), text) || len(results) != 1 || batchedError(results[0]) != nil {
			t.Errorf("%v, %v; want one success and %q", results, err, text)
		}
	}
	if _, err := h.config.GetConfig(t.Context(), &pb.GetConfigRequest{Name: "rejected"}); !fault.Is(status.FromGRPC(err), fault.NotFound) {
		t.Errorf("a write of a rejected batch: %v", err)
	}
}

func TestBatch_RevokedTokenCannotWrite(t *testing.T) {
	h := newAuditHarness(t)
	ctx, _ := h.token("default", "app", "editor")
	stream, err := pb.NewBatchServiceClient(h.conn).StreamWrites(ctx)
	h.ok(stream, err)
	h.ok(stream.Recv())
	h.ok(pb.NewRBACServiceClient(h.conn).RevokeToken(t.Context(), &pb.RevokeTokenRequest{Tenant: "default", Name: "app"}))
	_ = stream.Send(&pb.StreamWritesRequest{Writes: []*pb.BatchedWrite{batchedPut(auditedPut("", "a"))}})
	if response, err := stream.Recv(); !fault.Is(status.FromGRPC(err), fault.Unauthenticated) && !fault.Is(status.FromGRPC(err), fault.Denied) {
		t.Errorf("%v, %v", response, err)
	}
	if _, err := h.config.GetConfig(t.Context(), &pb.GetConfigRequest{Name: "a"}); !fault.Is(status.FromGRPC(err), fault.NotFound) {
		t.Errorf("the write of a revoked token: %v", err)
	}
}

func TestBatch_AllowsOnlyAuthenticatedWrites(t *testing.T) {
	for name, r := range withADS(t).rows {
		if batch.Allows(name) && (r.stream || r.Public || r.Class != core.ClassWrite) {
			t.Errorf("%s must not be part of a batch", name)
		}
	}
}

func TestBatch_OmitsTheEntryOnlyIfAsked(t *testing.T) {
	h := realNode(t)
	for i, ctx := range []context.Context{t.Context(), metadata.AppendToOutgoingContext(t.Context(), batch.OmitHeader, batch.OmitValue)} {
		stale, got := auditedPut("", "a"), &pb.PutConfigResponse{}
		stale.ExpectRevision = 999
		results, err := sendBatches(ctx, h, []*pb.BatchedWrite{batchedPut(auditedPut("", "a")), batchedPut(stale)})
		if err := errors.Join(err, batchedError(results[0]), proto.Unmarshal(results[0].GetResponse(), got)); err != nil {
			t.Fatal(err)
		}
		if got.GetHeader().GetSessionToken() == "" || i == 0 && got.GetConfig().GetMeta().GetVersion() != 1 || i == 1 && got.GetConfig() != nil {
			t.Errorf("stream %d: %v", i, got)
		}
		if err := batchedError(results[1]); !fault.Is(err, fault.Conflict) {
			t.Errorf("stream %d, the stale write: %v", i, err)
		}
	}
	if _, err := sendBatches(metadata.AppendToOutgoingContext(t.Context(), batch.OmitHeader, "header"), h); !fault.Is(err, fault.Invalid) {
		t.Errorf("an unknown value: %v", err)
	}
}

// failingQueue treats puts according to their names.
type failingQueue struct{ *fakeQueue }

func (q failingQueue) Submit(ctx context.Context, op record.Op, done func(record.Result, error)) error {
	switch op.Txn.Then[0].Key.Name {
	case "busy":
		return fault.New(fault.Busy, "the queue is full")
	case "panic":
		panic("a bug")
	case "late":
		<-ctx.Done()
		return ctx.Err()
	}
	return q.fakeQueue.Submit(ctx, op, done)
}

func TestBatch_DeferredWritesFailAlone(t *testing.T) {
	h := newAuditHarness(t, func(c *Config) { c.Queue = failingQueue{&fakeQueue{region: c.Region}} })
	var writes []*pb.BatchedWrite
	for _, name := range []string{"late", "busy", "panic", "good"} {
		writes = append(writes, batchedPut(auditedPut("", name)))
	}
	writes[0].TimeoutMicros = 20_000
	results, err := sendBatches(t.Context(), h.harness, writes)
	h.ok(nil, errors.Join(err, batchedError(results[3])))
	for i, want := range []fault.Kind{fault.Deadline, fault.Busy, fault.Internal} {
		if err := batchedError(results[i]); !fault.Is(err, want) {
			t.Errorf("write %d: %v, want %s", i, err, want)
		}
	}
	if lines := auditLines(h.next()); len(lines) != len(writes) {
		t.Errorf("want one audit entry for each write, got %q", lines)
	}
}

func TestBatch_ForwardsOnlyTheWritesOfOtherHomes(t *testing.T) {
	a, _, _, _ := pair(t)
	ctx := metadata.AppendToOutgoingContext(t.Context(), batch.OmitHeader, batch.OmitValue)
	results, err := sendBatches(ctx, a, []*pb.BatchedWrite{batchedPut(putConfig("dc2/a", "1", nil)), batchedPut(putConfig("b", "1", nil))})
	for i, home := range []string{"dc2", "dc1"} {
		got := &pb.PutConfigResponse{}
		err := errors.Join(err, batchedError(results[i]), proto.Unmarshal(results[i].GetResponse(), got))
		if err != nil || got.GetHeader().GetRegion() != home || got.GetConfig() != nil {
			t.Errorf("write %d: %v, %v", i, got, err)
		}
	}
}
