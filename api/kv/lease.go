package kv

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func leaseOf(l *keyspace.Lease) *pb.Lease {
	out := &pb.Lease{
		Id: int64(l.ID), Ttl: durationpb.New(time.Duration(l.TTL)), Remaining: durationpb.New(max(l.Remaining, 0)),
		Owner: l.Owner, KeyCount: l.Keys, KeepKeys: l.Release,
	}
	if l.SessionValue != nil {
		out.Session = sessionOf(l.Session, l.SessionValue)
	}
	for _, name := range l.Names {
		out.Keys = append(out.Keys, []byte(name))
	}
	return out
}

// sessionOf describes a Consul session by the value of its record, which may be nil. It shortens
// long names, so that a full page fits into a response.
func sessionOf(id string, value []byte) *pb.LeaseSession {
	var stored struct{ Name, Node, TTL string }
	if json.Unmarshal(value, &stored) != nil {
		return &pb.LeaseSession{Id: id}
	}
	short := func(name string) string { return strings.ToValidUTF8(name[:min(len(name), 128)], "") }
	ttl, _ := time.ParseDuration(stored.TTL) // it is empty or valid
	return &pb.LeaseSession{Id: id, Name: short(stored.Name), Node: short(stored.Node), NoTtl: ttl == 0}
}

func requireLease(field string, id int64) error {
	if id == 0 {
		return fault.Field(field, "is required").WithHint("use the ID of a granted lease")
	}
	return nil
}

// GrantLease creates a lease.
func (s *LeaseService) GrantLease(ctx context.Context, req *pb.GrantLeaseRequest) (*pb.GrantLeaseResponse, error) {
	began, ttl := time.Now(), req.GetTtl().AsDuration()
	if !req.GetTtl().IsValid() || ttl < time.Second || int64(ttl) > record.MaxLeaseTTL {
		return nil, fault.Field("ttl", "must be between 1s and %ds", record.MaxLeaseTTL/int64(time.Second))
	}
	w, err := s.space(ctx, req).PrepareGrant(ctx, uint64(req.GetId()), ttl, req.GetKeepKeys(), req.GetOptions())
	if err != nil {
		return nil, err
	}
	return core.ApplyLast(ctx, w.Store, w.Op, func(result record.Result, err error) (*pb.GrantLeaseResponse, error) {
		if result, err = w.Judge(result, err); err != nil {
			return nil, err
		}
		var l keyspace.Lease
		l.ID, l.TTL, l.Release, l.Owner = w.Op.Grant.Lease.ID, int64(ttl), req.GetKeepKeys(), w.Op.Grant.Owner
		if !result.Duplicate { // otherwise the TTL began with an earlier request
			l.Remaining = ttl - time.Since(began)
		}
		return &pb.GrantLeaseResponse{Header: s.writeHeader(req, result.Revision, result.Duplicate), Lease: leaseOf(&l)}, nil
	})
}

// RevokeLease ends a lease.
func (s *LeaseService) RevokeLease(ctx context.Context, req *pb.RevokeLeaseRequest) (*pb.RevokeLeaseResponse, error) {
	if err := requireLease("id", req.GetId()); err != nil {
		return nil, err
	}
	w, err := s.space(ctx, req).PrepareRevoke(ctx, uint64(req.GetId()), req.GetOptions())
	if err != nil {
		return nil, err
	}
	return core.ApplyLast(ctx, w.Store, w.Op, func(result record.Result, err error) (*pb.RevokeLeaseResponse, error) {
		if result, err = w.Judge(result, err); err != nil {
			return nil, err
		}
		return &pb.RevokeLeaseResponse{Header: s.writeHeader(req, result.Revision, result.Duplicate)}, nil
	})
}

// KeepAliveLeases renews leases.
func (s *LeaseService) KeepAliveLeases(ctx context.Context, req *pb.KeepAliveLeasesRequest) (*pb.KeepAliveLeasesResponse, error) {
	ids := make([]uint64, len(req.GetIds()))
	for i, id := range req.GetIds() {
		ids[i] = uint64(id)
	}
	lives, err := s.space(ctx, req).KeepAlive(ctx, ids)
	if err != nil {
		return nil, err
	}
	resp := &pb.KeepAliveLeasesResponse{}
	for i, life := range lives {
		if life.TTL == 0 {
			resp.Ended = append(resp.Ended, int64(ids[i]))
		} else if resp.GetTtl() == nil || life.TTL < resp.GetTtl().AsDuration() {
			resp.Ttl = durationpb.New(life.TTL)
		}
	}
	return resp, nil
}

// GetLease returns one lease.
func (s *LeaseService) GetLease(ctx context.Context, req *pb.GetLeaseRequest) (*pb.GetLeaseResponse, error) {
	if err := requireLease("id", req.GetId()); err != nil {
		return nil, err
	}
	l, revision, err := s.space(ctx, req).Lease(ctx, uint64(req.GetId()), req.GetKeys())
	if err != nil {
		return nil, err
	}
	resp := &pb.GetLeaseResponse{Header: s.header(req, revision, 0), Lease: leaseOf(&l)}
	if proto.Size(resp) > maxResponse {
		return nil, errResponseSize("get the lease without its keys")
	}
	return resp, nil
}

// ListLeases returns a page of leases.
func (s *LeaseService) ListLeases(ctx context.Context, req *pb.ListLeasesRequest) (*pb.ListLeasesResponse, error) {
	list, size := listOf("leases", req), int(cmp.Or(req.GetPageSize(), defaultPage))
	from, _, err := list.position(req.GetPageToken())
	if err != nil {
		return nil, err
	}
	leases, revision, err := s.space(ctx, req).Leases(ctx, from, size+1)
	if err != nil {
		return nil, err
	}
	resp := &pb.ListLeasesResponse{Header: s.header(req, revision, 0)}
	if len(leases) > size {
		leases, resp.NextPageToken = leases[:size], list.token(leases[size].ID, "")
	}
	for i := range leases {
		resp.Leases = append(resp.Leases, leaseOf(&leases[i]))
	}
	return resp, nil
}
