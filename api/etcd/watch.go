package etcd

import (
	"context"
	"errors"
	"io"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/rpc"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/registry/access"
)

// reason is why etcd does not create a watcher, in its words.
type reason string

func (r reason) Error() string { return string(r) }

const (
	emptyRange  reason = "mvcc: watcher range is empty"
	duplicateID reason = "mvcc: duplicate watch ID provided on the WatchStream"
)

type watchService struct {
	etcdserverpb.UnimplementedWatchServer
	api *API
}

func (api *API) watchService() rpc.Service {
	return rpc.Service{
		Desc: &etcdserverpb.Watch_ServiceDesc, Impl: &watchService{api: api},
		HTTP:    rpc.Gateway(gw.RegisterWatchHandlerClient, etcdserverpb.NewWatchClient),
		Methods: []rpc.Method{keyRow("Watch", access.VerbWatch, core.ClassOpen)},
	}
}

func (s *watchService) Watch(stream etcdserverpb.Watch_WatchServer) error {
	if err := s.api.accept(stream.Context(), nil); err != nil {
		return err
	}
	return s.api.serve(stream, func(ctx context.Context, out *sender) error {
		return s.api.asWatch(ctx, func() error { return s.watch(ctx, stream, out) })
	})
}

func (s *watchService) watch(ctx context.Context, stream etcdserverpb.Watch_WatchServer, out *sender) error {
	space := s.api.space(ctx)
	watchers, err := space.Stream(ctx)
	if f, ok := fault.As(err); ok && f.Kind == fault.Busy {
		retry.Sleep(ctx, f.RetryAfter) // older clients open the stream again without a pause
	}
	if err != nil {
		return err
	}
	defer watchers.Close()
	cluster, err := s.api.storeOf(space)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	go func() {
		// The watchers outlive a client that has only finished sending.
		requests := watchRequests{watchers: watchers, call: core.CallFrom(ctx)}
		if err := requests.receive(ctx, stream); !errors.Is(err, io.EOF) {
			end(err)
		}
	}()
	for {
		messages, err := watchers.Next(ctx)
		for i := 0; i < len(messages) && err == nil; i++ {
			err = cluster.sendWatchMessage(out, &messages[i])
		}
		if err != nil {
			return err
		}
	}
}

// watchRequests applies the requests of one stream.
type watchRequests struct {
	watchers *keyspace.Stream
	call     *core.Call
	nextID   int64
}

func (r *watchRequests) receive(ctx context.Context, stream etcdserverpb.Watch_WatchServer) error {
	for !r.watchers.Flooded() {
		req, err := stream.Recv()
		switch {
		case err != nil:
			return err
		case req.GetCreateRequest() != nil:
			if err := r.create(ctx, req.GetCreateRequest()); fault.Is(err, fault.Unavailable) {
				return err // the client resumes on another node
			} else if err != nil {
				r.watchers.Reject(err)
			}
		case req.GetCancelRequest() != nil:
			r.watchers.Cancel(req.GetCancelRequest().GetWatchId())
		case req.GetProgressRequest() != nil:
			r.watchers.RequestProgress()
		}
	}
	return errSlowClient
}

func (r *watchRequests) create(ctx context.Context, req *etcdserverpb.WatchCreateRequest) error {
	key := req.GetKey()
	if len(key) == 0 {
		key = []byte{0}
	}
	w := keyspace.Watch{
		ID: req.GetWatchId(), Span: spanOf(key, req.GetRangeEnd()), Start: uint64(req.GetStartRevision()),
		Previous: req.GetPrevKv(), Progress: req.GetProgressNotify(), Fragment: req.GetFragment(),
	}
	switch {
	case req.GetStartRevision() < 0:
		return reason(rpctypes.ErrCompacted.Error())
	case w.To != "" && w.To <= w.From:
		return emptyRange
	}
	for _, filter := range req.GetFilters() {
		w.NoPut = w.NoPut || filter == etcdserverpb.WatchCreateRequest_NOPUT
		w.NoDelete = w.NoDelete || filter == etcdserverpb.WatchCreateRequest_NODELETE
	}
	if req.GetWatchId() == 0 {
		for w.ID = r.nextID; r.watchers.Has(w.ID); {
			w.ID++
		}
	}
	err := r.watchers.Resume(ctx, w)
	switch {
	case err == nil && req.GetWatchId() == 0:
		r.nextID = w.ID + 1
	case fault.Is(err, fault.Denied) && r.call.AuditDenial != nil:
		r.call.AuditDenial(err)
	}
	return err
}

// reasonOf returns the text that tells a client why it has no watcher.
func reasonOf(err error) string {
	if r, ok := errors.AsType[reason](err); ok {
		return string(r)
	}
	switch public := status.Public(err); public.Kind {
	case fault.Exists:
		return string(duplicateID)
	case fault.Denied, fault.Unauthenticated:
		return ToGRPC(err).Error()
	default:
		return public.Text()
	}
}
