//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/cputime"
	"supercluster/test/testutil/wait"
)

// exchanged is a request with its method and an empty response.
type exchanged struct {
	method            string
	request, response proto.Message
}

func (e exchanged) batched() *pb.BatchedWrite {
	encoded, _ := proto.Marshal(e.request)
	return &pb.BatchedWrite{Method: e.method, Request: encoded}
}

// deferredWrites returns a write of each method that is deferred, in an order in which all succeed.
func deferredWrites(namespace string, id int64) []exchanged {
	name, once := fmt.Sprint("k", id), func(step string) *pb.WriteOptions {
		return &pb.WriteOptions{RequestId: fmt.Sprint(namespace, step, id)}
	}
	return []exchanged{
		{
			pb.ConfigService_PutConfig_FullMethodName,
			&pb.PutConfigRequest{Config: &pb.Config{Namespace: namespace, Name: name, Value: []byte("v")}, Options: once("a")},
			&pb.PutConfigResponse{},
		},
		{
			pb.ConfigService_DeleteConfig_FullMethodName,
			&pb.DeleteConfigRequest{Namespace: namespace, Name: name, Options: once("b")}, &pb.DeleteConfigResponse{},
		},
		{
			pb.LeaseService_GrantLease_FullMethodName,
			&pb.GrantLeaseRequest{Namespace: namespace, Id: id, Ttl: durationpb.New(time.Hour), Options: once("c")}, &pb.GrantLeaseResponse{},
		},
		{
			pb.KVService_PutKey_FullMethodName,
			&pb.PutKeyRequest{Namespace: namespace, Put: &pb.KeyPut{Key: []byte(name), Value: []byte("v"), Lease: id}, Options: once("d")},
			&pb.PutKeyResponse{},
		},
		{
			pb.KVService_DeleteKeys_FullMethodName,
			&pb.DeleteKeysRequest{Namespace: namespace, Delete: &pb.KeyDelete{Range: &pb.KeyRange{Key: []byte(name)}}, Options: once("e")},
			&pb.DeleteKeysResponse{},
		},
		{
			pb.LeaseService_RevokeLease_FullMethodName,
			&pb.RevokeLeaseRequest{Namespace: namespace, Id: id, Options: once("f")}, &pb.RevokeLeaseResponse{},
		},
	}
}

// countingQueue passes operations on to a real region. If intercept returns a result, the operation gets that instead.
type countingQueue struct {
	Queue
	submitted atomic.Int64
	intercept func(context.Context) *record.Result
}

func (q *countingQueue) Submit(ctx context.Context, op record.Op, done func(record.Result, error)) error {
	q.submitted.Add(1)
	if q.intercept != nil {
		if result := q.intercept(ctx); result != nil {
			done(*result, nil)
			return nil
		}
	}
	return q.Queue.Submit(ctx, op, done)
}

// auditedNode returns a real node with a queue, and the reader of its audit log.
func auditedNode(t *testing.T, q *countingQueue) (*harness, *auditHarness) {
	h := realNode(t, func(c *Config) { q.Queue, c.Queue, c.Audit.Log = c.Queue, q, runAuditLog(t, t.TempDir(), 1<<20) })
	reader := &Server{cfg: Config{Region: auditedRegion{h.cfg.Region, h.cfg.Audit.Log}}}
	return h, &auditHarness{harness: &harness{Server: reader}, t: t}
}

// describeOutcome returns what does not depend on the time or the node in the outcome of a write.
func describeOutcome(response proto.Message, err error, entries []*pb.AuditEntry) string {
	header := response.(interface{ GetHeader() *pb.WriteHeader }).GetHeader()
	text := fmt.Sprint(header.GetRevision(), header.GetDuplicate(), header.GetSessionToken() != "", auditLines(entries))
	for _, e := range entries {
		text += fmt.Sprint(" ", e.GetMethod(), e.GetRevision(), e.GetReason())
	}
	if err != nil {
		text += status.Public(err).Text()
	}
	return text
}

func TestBatch_DeferredWritesEqualSingleCalls(t *testing.T) {
	unmet := []*pb.KeyCompare{{Range: &pb.KeyRange{Key: []byte("k")}, Target: pb.Compare_TARGET_MODIFY_REVISION, Number: 999}}
	script := func() []exchanged {
		missing := deferredWrites("", 2)
		return slices.Concat(deferredWrites("", 1), deferredWrites("", 1), missing[1:2], missing[3:], []exchanged{{
			pb.KVService_PutKey_FullMethodName, &pb.PutKeyRequest{Put: &pb.KeyPut{Key: []byte("k")}, Compare: unmet}, &pb.PutKeyResponse{},
		}}, deferredWrites("absent", 3))
	}
	q := &countingQueue{}
	single, singleLog := auditedNode(t, &countingQueue{})
	batched, batchedLog := auditedNode(t, q)
	again := script()
	for i, w := range script() {
		err := status.FromGRPC(single.conn.Invoke(t.Context(), w.method, w.request, w.response))
		if i < 6 && err != nil {
			t.Fatal(err)
		}
		want := describeOutcome(w.response, err, singleLog.next())
		results, err := sendBatches(t.Context(), batched, []*pb.BatchedWrite{w.batched()})
		batchedLog.ok(nil, errors.Join(err, proto.Unmarshal(results[0].GetResponse(), again[i].response)))
		if got := describeOutcome(again[i].response, batchedError(results[0]), batchedLog.next()); got != want {
			t.Errorf("write %d, %s:\n%s\nbut a single call has\n%s", i, w.method, got, want)
		}
	}
	if got, want := q.submitted.Load(), int64(len(again)-6); got != want {
		t.Errorf("%d writes were deferred, want %d", got, want)
	}
}

func TestBatch_HeldWritesRunAgain(t *testing.T) {
	h, log := auditedNode(t, &countingQueue{intercept: func(context.Context) *record.Result {
		return &record.Result{Status: record.StatusHeld}
	}})
	for _, w := range deferredWrites("", 1) {
		results, err := sendBatches(t.Context(), h, []*pb.BatchedWrite{w.batched()})
		log.ok(nil, errors.Join(err, batchedError(results[0])))
		if entries := log.next(); len(entries) != 1 || entries[0].GetRevision() == 0 {
			t.Errorf("%s has the audit entries %v", w.method, entries)
		}
	}
}

// detachSpy is a batch that belongs to no store.
type detachSpy struct {
	core.Deferrer
	detached bool
}

func (*detachSpy) Proposes(*core.Writes) bool { return false }
func (d *detachSpy) Detach()                  { d.detached = true }

// Region.Propose does not wait for the context, so the batch would learn of these waits only from its timer.
func TestBatch_WritesThatProposeThemselvesDetach(t *testing.T) {
	h := realNode(t)
	for id, held := range []bool{false, true} {
		for _, w := range deferredWrites("", int64(id+1)) {
			u, spy := h.unaries[w.method], &detachSpy{}
			c := newCall(u.row, nil)
			c.shared.Defer, c.shared.Request = spy, w.request
			err := h.chain(t.Context(), c, func(bool) {}, func(ctx context.Context) (err error) {
				if held {
					_, err = u.conclude(ctx, h.Server, c, nil, errElsewhere)
				} else {
					_, err = u.repeat(ctx, c)
				}
				return err
			})
			if err != nil || !spy.detached {
				t.Errorf("%s, held: %t, detached: %t, %v", w.method, held, spy.detached, err)
			}
		}
	}
}

func TestBatch_BrokenStreamAuditsEachAppliedWrite(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	const writes, beforeBreak = 200, 50
	q := &countingQueue{}
	q.intercept = func(write context.Context) *record.Result {
		if q.submitted.Load() == beforeBreak {
			q.Flush()
			cancel()
			<-write.Done()
		}
		return nil
	}
	h, log := auditedNode(t, q)
	var all []*pb.BatchedWrite
	for i := range writes {
		all = append(all, putKey(fmt.Sprint(i)).batched())
	}
	if _, err := sendBatches(ctx, h, all); !fault.Is(err, fault.Canceled) {
		t.Fatal(err)
	}
	outcomes, entries := map[string]string{}, 0
	wait.For(t, time.Minute, "an audit entry for each write", func() bool {
		for _, e := range log.next() {
			outcomes[strings.Join(e.GetNames(), ",")] = e.GetOutcome()
			entries++
		}
		return entries >= writes
	})
	if entries != writes || len(outcomes) != writes {
		t.Errorf("%d entries for %d keys", entries, len(outcomes))
	}
	for key, outcome := range outcomes {
		got, err := pb.NewKVServiceClient(h.conn).GetKey(t.Context(), &pb.GetKeyRequest{Key: []byte(key)})
		if outcome != fault.OutcomeUnknown.String() && (outcome == "ok") != (got.GetKv() != nil) {
			t.Errorf("key %s has the outcome %s, but a read returns %v, %v", key, outcome, got, err)
		}
	}
}

func putKey(name string) exchanged {
	request := &pb.PutKeyRequest{Put: &pb.KeyPut{Key: []byte(name), Value: make([]byte, 100)}}
	return exchanged{pb.KVService_PutKey_FullMethodName, request, &pb.PutKeyResponse{}}
}

// BenchmarkBatch compares deferred writes with those that have a goroutine each. An operation is one write in a batch of 64.
func BenchmarkBatch(b *testing.B) {
	const size = 64
	nodes := map[bool]*harness{true: realNode(b), false: realNode(b, func(c *Config) { c.Queue = nil })}
	spent, streams := map[string]time.Duration{}, map[bool]pb.BatchService_StreamWritesClient{}
	for deferred, h := range nodes {
		var err error
		if streams[deferred], err = pb.NewBatchServiceClient(h.conn).StreamWrites(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
	for first := 0; first < b.N; first += size {
		for step, w := range deferredWrites("", 1) {
			request := &pb.StreamWritesRequest{}
			for id := first + 1; id <= first+size; id++ {
				write := deferredWrites("", int64(id))[step].batched()
				write.Id, request.Writes = uint64(id), append(request.Writes, write)
			}
			for deferred, stream := range streams {
				before := cputime.Used()
				err := stream.Send(request)
				for left := size; left > 0; {
					response, failed := stream.Recv()
					for _, r := range response.GetResults() {
						err, left = errors.Join(err, batchedError(r)), left-1
					}
					if err := errors.Join(err, failed); err != nil {
						b.Fatal(err)
					}
				}
				spent[fmt.Sprintf("cpu-ns/%s/deferred=%t", path.Base(w.method), deferred)] += cputime.Used() - before
			}
		}
	}
	for unit, d := range spent {
		b.ReportMetric(float64(d)/float64(b.N), unit)
	}
}
