package kv

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
	"supercluster/region/record"
)

const (
	defaultLockPage = 100
	shownWaiters    = 100
)

func contenders(records []record.Record) []*pb.Contender {
	out := make([]*pb.Contender, len(records))
	for i := range records {
		out[i] = &pb.Contender{Lease: int64(records[i].Lease), Token: records[i].CreateRevision, Value: records[i].Value}
	}
	return out
}

// lockOf converts the state of a lock. Contenders that were written as keys can have any name, and large
// values. If those do not fit into a response, they are left out, so that the lock stays usable.
func lockOf(l *keyspace.Lock) *pb.Lock {
	holders := l.Queue.Holders()
	waiters := l.Queue[len(holders):]
	out := &pb.Lock{
		Name: strings.ToValidUTF8(l.Name, "\uFFFD"), Holders: contenders(holders),
		Waiters: contenders(waiters[:min(len(waiters), shownWaiters)]), WaiterCount: uint32(len(waiters)),
	}
	if len(holders) > 0 {
		out.Limit = uint32(holders[0].Permits())
	}
	room := maxResponse
	for _, c := range slices.Concat(out.GetHolders(), out.GetWaiters()) {
		if room -= len(c.GetValue()); room < 0 {
			c.Value = nil
		}
	}
	return out
}

// sessionLockOf converts a key that a session holds. It returns nil for nil.
func sessionLockOf(l *keyspace.SessionLock) *pb.Lock {
	if l == nil {
		return nil
	}
	holder := &pb.Contender{Lease: int64(l.Key.Lease), Value: l.Key.Value, Session: sessionOf(l.Key.Attributes.Session, l.Session)}
	return &pb.Lock{Name: strings.ToValidUTF8(l.Key.Key.Name, "\uFFFD"), Limit: 1, Holders: []*pb.Contender{holder}}
}

// GetLock returns the state of a lock.
func (s *LockService) GetLock(ctx context.Context, req *pb.GetLockRequest) (*pb.GetLockResponse, error) {
	l, err := s.space(ctx, req).Lock(ctx, req.GetName())
	if err != nil {
		return nil, err
	}
	acquired, err := s.space(ctx, req).SessionLock(ctx, req.GetName())
	if err != nil {
		return nil, err
	}
	resp := &pb.GetLockResponse{Header: s.header(req, l.Revision, 0), Lock: lockOf(&l), SessionLock: sessionLockOf(acquired)}
	if acquired != nil && proto.Size(resp) > maxResponse {
		resp.SessionLock.Holders[0].Value = nil
	}
	return resp, nil
}

// ListLocks returns a page of the locks that are held.
func (s *LockService) ListLocks(ctx context.Context, req *pb.ListLocksRequest) (*pb.ListLocksResponse, error) {
	list := listOf("locks", req, req.GetPrefix())
	_, after, err := list.position(req.GetPageToken())
	if err != nil {
		return nil, err
	}
	locks, more, revision, err := s.space(ctx, req).Locks(ctx, req.GetPrefix(), after, int(cmp.Or(req.GetPageSize(), defaultLockPage)))
	if err != nil {
		return nil, err
	}
	resp, n := &pb.ListLocksResponse{Header: s.header(req, revision, 0)}, 0
	for size := 0; n < len(locks) && size < pageBytes; n++ {
		for _, l := range []*pb.Lock{lockOf(&locks[n]), sessionLockOf(locks[n].Acquired)} {
			if len(l.GetHolders()) > 0 {
				resp.Locks, size = append(resp.Locks, l), size+proto.Size(l)
			}
		}
	}
	if more || n < len(locks) {
		resp.NextPageToken = list.token(0, locks[n-1].Name)
	}
	return resp, nil
}

// WatchLock streams the holders of a lock.
func (s *LockService) WatchLock(req *pb.WatchLockRequest, to grpc.ServerStreamingServer[pb.WatchLockResponse]) error {
	ctx := to.Context()
	space := s.space(ctx, req)
	l, err := space.Lock(ctx, req.GetName())
	if err != nil {
		return err
	}
	return core.ServeWatch(ctx, s.Core.Watches, core.CallFrom(ctx).Caller, tenantOf(req), to, l.Revision,
		func(ctx context.Context, send func(*pb.WatchLockResponse) error) (err error) {
			for err == nil {
				sent := l.Queue.Holders()
				err = send(&pb.WatchLockResponse{Revision: l.Revision, Lock: lockOf(&l)})
				for err == nil && slices.EqualFunc(sent, l.Queue.Holders(), sameContender) {
					l, err = space.Changed(ctx, l)
				}
			}
			return err
		})
}

func sameContender(a, b record.Record) bool {
	return a.Lease == b.Lease && a.CreateRevision == b.CreateRevision && slices.Equal(a.Value, b.Value)
}
