package etcd

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/lease"
	"supercluster/region/record"
	"supercluster/registry/access"
)

const (
	// minTTL is the number of seconds to which etcd, with its default election timeout, raises a shorter TTL.
	minTTL = 2
	maxTTL = record.MaxLeaseTTL / int64(time.Second)
	// keepAliveBatch bounds the keep-alives of a stream that share one message to the leader.
	keepAliveBatch = 1024
	// maxUnanswered is the number of keep-alives in progress at which a stream stops reading more.
	maxUnanswered = 8 * keepAliveBatch
)

type leaseService struct {
	etcdserverpb.UnimplementedLeaseServer
	api *API
}

func (api *API) leaseService() rpc.Service {
	row := func(name string, verb access.Verb, class core.Class) rpc.Method {
		return rpc.Row(name, verb, access.KindLease, class, rpc.Small, slog.LevelDebug)
	}
	return rpc.Service{
		Desc: &etcdserverpb.Lease_ServiceDesc, Impl: &leaseService{api: api},
		HTTP: rpc.Gateway(gw.RegisterLeaseHandlerClient, etcdserverpb.NewLeaseClient),
		Methods: []rpc.Method{
			row("LeaseGrant", access.VerbCreate, core.ClassWrite),
			row("LeaseRevoke", access.VerbDelete, core.ClassWrite),
			// Many clients open a stream for each keep-alive, so it has the higher quota of reads.
			row("LeaseKeepAlive", access.VerbHeartbeat, core.ClassRead),
			row("LeaseTimeToLive", access.VerbGet, core.ClassRead),
			row("LeaseLeases", access.VerbList, core.ClassRead),
		},
	}
}

func (s *leaseService) LeaseGrant(ctx context.Context, req *etcdserverpb.LeaseGrantRequest) (*etcdserverpb.LeaseGrantResponse, error) {
	var invalid error
	if req.GetTTL() > maxTTL {
		invalid = Reject(fault.Invalid, rpctypes.ErrGRPCLeaseTTLTooLarge)
	}
	if err := s.api.accept(ctx, invalid); err != nil {
		return nil, err
	}
	ttl := max(req.GetTTL(), minTTL)
	id, result, err := s.api.space(ctx).Grant(ctx, uint64(req.GetID()), time.Duration(ttl)*time.Second, false, nil)
	if err != nil {
		return nil, err
	}
	return &etcdserverpb.LeaseGrantResponse{Header: s.api.header(ctx, result.Revision), ID: int64(id), TTL: ttl}, nil
}

func (s *leaseService) LeaseRevoke(ctx context.Context, req *etcdserverpb.LeaseRevokeRequest) (*etcdserverpb.LeaseRevokeResponse, error) {
	if err := s.api.accept(ctx, nil); err != nil {
		return nil, err
	}
	result, err := s.api.space(ctx).Revoke(ctx, uint64(req.GetID()), nil)
	if err != nil {
		return nil, err
	}
	return &etcdserverpb.LeaseRevokeResponse{Header: s.api.header(ctx, result.Revision)}, nil
}

// grantedSeconds converts the TTL of a lease. One that the native API has granted can be shorter than a
// second, and 0 would mean that it is lost.
func grantedSeconds(ttl time.Duration) int64 {
	if ttl <= 0 {
		return 0
	}
	return max(int64(ttl/time.Second), 1)
}

func (s *leaseService) LeaseTimeToLive(ctx context.Context, req *etcdserverpb.LeaseTimeToLiveRequest) (*etcdserverpb.LeaseTimeToLiveResponse, error) {
	if err := s.api.accept(ctx, nil); err != nil {
		return nil, err
	}
	l, revision, err := s.api.space(ctx).Lease(ctx, uint64(req.GetID()), req.GetKeys())
	resp := &etcdserverpb.LeaseTimeToLiveResponse{Header: s.api.header(ctx, revision), ID: req.GetID(), TTL: -1}
	if errors.Is(err, keyspace.ErrNoLease) {
		return resp, nil
	}
	if err != nil {
		return nil, err
	}
	resp.GrantedTTL, resp.TTL = grantedSeconds(time.Duration(l.TTL)), int64(min(l.Remaining, time.Duration(l.TTL))/time.Second)
	for _, name := range l.Names {
		resp.Keys = append(resp.Keys, []byte(name))
	}
	return resp, nil
}

func (s *leaseService) LeaseLeases(ctx context.Context, _ *etcdserverpb.LeaseLeasesRequest) (*etcdserverpb.LeaseLeasesResponse, error) {
	if err := s.api.accept(ctx, nil); err != nil {
		return nil, err
	}
	leases, revision, err := s.api.space(ctx).Leases(ctx, 0, 0)
	if err != nil {
		return nil, err
	}
	resp := &etcdserverpb.LeaseLeasesResponse{Header: s.api.header(ctx, revision), Leases: make([]*etcdserverpb.LeaseStatus, len(leases))}
	for i := range leases {
		resp.Leases[i] = &etcdserverpb.LeaseStatus{ID: int64(leases[i].ID)}
	}
	return resp, nil
}

// LeaseKeepAlive answers in the order of the requests, and ends once it has answered a client's last one.
func (s *leaseService) LeaseKeepAlive(stream etcdserverpb.Lease_LeaseKeepAliveServer) error {
	if err := s.api.accept(stream.Context(), nil); err != nil {
		return err
	}
	return s.api.serve(stream, func(ctx context.Context, out *sender) error {
		in := &keepAlives{ids: make(chan uint64, keepAliveBatch)}
		go in.receive(ctx, stream)
		if err := s.keepAlive(ctx, in, out); !errors.Is(err, io.EOF) {
			return err
		}
		return nil
	})
}

// renewal is keep-alives of a stream that have not been answered yet.
type renewal struct {
	*lease.Renewal
	ids    []uint64
	header *etcdserverpb.ResponseHeader
}

// keepAlive starts each keep-alive when it arrives, so that a slow one does not keep later ones from the
// leader. It answers those that have started before it returns the error that ends the stream.
func (s *leaseService) keepAlive(ctx context.Context, in *keepAlives, out *sender) (end error) {
	var started []renewal
	space := s.api.space(ctx)
	for unanswered := 0; end == nil || len(started) > 0; {
		var arrived <-chan uint64
		if end == nil && unanswered < maxUnanswered {
			arrived = in.ids
		}
		var done <-chan struct{}
		if len(started) > 0 {
			done = started[0].Done()
		}
		select {
		case first, open := <-arrived:
			var r renewal
			if !open {
				end = in.err
			} else if r, end = s.renew(ctx, space, in.after(first)); end == nil {
				started, unanswered = append(started, r), unanswered+len(r.ids)
			}
		case <-done:
			if err := started[0].answer(ctx, space, out); err != nil {
				return err
			}
			unanswered -= len(started[0].ids)
			started[0], started = renewal{}, started[1:]
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return end
}

func (s *leaseService) renew(ctx context.Context, space keyspace.Space, ids []uint64) (r renewal, err error) {
	// A lease that is renewed existed at this revision. It might not exist at a later one.
	r = renewal{ids: ids, header: s.api.latestIn(space)}
	if err := space.Moved(); err != nil {
		return r, err
	}
	r.Renewal, err = space.Renew(ctx, ids)
	return r, err
}

func (r *renewal) answer(ctx context.Context, space keyspace.Space, out *sender) error {
	lives, err := r.Wait()
	if err == nil {
		err = space.ConfirmEnded(ctx, lives)
	}
	for i := 0; i < len(lives) && err == nil; i++ {
		err = out.send(&etcdserverpb.LeaseKeepAliveResponse{Header: r.header, ID: int64(r.ids[i]), TTL: grantedSeconds(lives[i].TTL)})
	}
	return err
}

// keepAlives collects the requests that arrive on a stream while its handler is busy.
type keepAlives struct {
	ids chan uint64
	// err is set before ids is closed.
	err error
}

func (k *keepAlives) receive(ctx context.Context, stream etcdserverpb.Lease_LeaseKeepAliveServer) {
	for {
		req, err := stream.Recv()
		if err != nil {
			k.err = err
			close(k.ids)
			return
		}
		select {
		case k.ids <- uint64(req.GetID()):
		case <-ctx.Done():
			return
		}
	}
}

// after returns a request that has been received, and all that have arrived since.
func (k *keepAlives) after(first uint64) []uint64 {
	ids := []uint64{first}
	for range len(k.ids) {
		ids = append(ids, <-k.ids)
	}
	return ids
}
