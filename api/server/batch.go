package server

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/batches"
	"supercluster/api/rpc"
	"supercluster/region/record"
)

// Queue proposes operations for which no goroutine waits, as package region does.
type Queue interface {
	// Submit calls done once, unless it returns an error. done must not block.
	Submit(ctx context.Context, op record.Op, done func(record.Result, error)) error
	// Flush has the submitted operations proposed.
	Flush()
}

// errDeferred leaves the chain without finishing the call.
var errDeferred = errors.New("the write is proposed with its batch")

// batchService returns BatchService. Each of its writes passes through the chain like a single gRPC call.
func batchService(s *Server) rpc.Service {
	service := &batches.Service{Call: s.serveBatched, Stopping: s.stopping, SendTimeout: s.cfg.Limits.SendTimeout}
	if s.cfg.Queue != nil && s.cfg.Tracer == nil { // a span of the commit needs a goroutine that waits for it
		service.Defers, service.Flush = defers, s.cfg.Queue.Flush
	}
	if log := s.cfg.Audit.Log; log != nil {
		service.BeforeSend = log.Flush
	}
	return service.Describe()
}

// defers reports whether the handler of a method ends with core.ProposeLast or core.ApplyLast. The other methods of a batch
// wait for the view, or may have to build and propose their operation again.
func defers(method string) bool {
	switch method {
	case pb.ConfigService_PutConfig_FullMethodName, pb.ConfigService_DeleteConfig_FullMethodName,
		pb.KVService_PutKey_FullMethodName, pb.KVService_DeleteKeys_FullMethodName,
		pb.LeaseService_GrantLease_FullMethodName, pb.LeaseService_RevokeLease_FullMethodName:
		return true
	default:
		return false
	}
}

// batchedCall is a write of a batch. Its handler can leave the operation to it, which splits the chain in two: the steps up to
// the proposal run in serveBatched, and the others in resume.
type batchedCall struct {
	s     *Server
	u     *unaryMethod
	c     *call
	write *batches.Write

	op      *record.Op
	respond func(record.Result, error) (any, error)
	result  record.Result
	err     error
}

func (s *Server) serveBatched(w *batches.Write) {
	u := s.unaries[w.Method]
	b := &batchedCall{s: s, u: u, c: newCall(u.row, nil), write: w}
	b.c.shared.OmitConfig, b.c.audited.batched = w.OmitConfig, true
	if w.Deferrable {
		b.c.shared.Defer = b
	}
	resp, err := s.serveCall(w, u, b.c, func(e *envelope) error {
		e.size, e.err = len(w.Request), proto.Unmarshal(w.Request, e.msg.(proto.Message))
		return nil
	})
	if !errors.Is(err, errDeferred) {
		b.finish(resp, err)
	} else if err := b.submit(); err != nil {
		b.applied(record.Result{}, err)
	}
}

// Proposes implements core.Deferrer.
func (b *batchedCall) Proposes(w *core.Writes) bool { return w == b.s.core.Writes }

// Detach implements core.Deferrer.
func (b *batchedCall) Detach() { b.write.Detach() }

// Propose implements core.Deferrer. The operation is submitted only after the chain has returned, since its result can arrive at once.
func (b *batchedCall) Propose(op *record.Op, respond func(record.Result, error) (any, error)) error {
	b.op, b.respond = op, respond
	return errDeferred
}

func (b *batchedCall) submit() (err error) {
	defer b.recoverTo(&err)
	return b.s.cfg.Queue.Submit(b.write, *b.op, b.applied)
}

func (b *batchedCall) applied(result record.Result, err error) {
	b.result, b.err = result, err
	b.write.Continue(b.resume)
}

func (b *batchedCall) resume() {
	ctx := core.WithCall(b.write, &b.c.shared)
	resp, err := b.conclude(ctx)
	b.finish(resp, b.s.finish(ctx, b.c, nil, err))
}

func (b *batchedCall) conclude(ctx context.Context) (resp any, err error) {
	defer b.recoverTo(&err)
	if err = b.err; err == nil {
		err = b.result.Fault(b.op)
	}
	resp, err = b.respond(b.result, err)
	return b.u.conclude(ctx, b.s, b.c, resp, err)
}

func (b *batchedCall) recoverTo(err *error) {
	if p := recover(); p != nil {
		*err = b.s.recovered(b.c, p)
	}
}

func (b *batchedCall) finish(resp any, err error) {
	if err != nil {
		b.write.Finish(nil, err)
		return
	}
	if put, ok := resp.(*pb.PutConfigResponse); ok && b.write.OmitConfig {
		put.Config = nil
	}
	b.write.Finish(proto.Marshal(resp.(proto.Message)))
}
