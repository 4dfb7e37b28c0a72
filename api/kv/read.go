package kv

import (
	"cmp"
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

const defaultPage = 500

func keyValue(r *record.Record) *pb.KeyValue {
	kv := &pb.KeyValue{
		Key: []byte(r.Key.Name), Value: r.Value, CreateRevision: r.CreateRevision, ModifyRevision: r.ModifyRevision,
		Version: r.Version, Lease: int64(r.Lease),
	}
	if r.Attributes.Flags != 0 {
		flags := r.Attributes.Flags
		kv.Flags = &flags
	}
	return kv
}

func keyValues(records []record.Record) []*pb.KeyValue {
	out := make([]*pb.KeyValue, len(records))
	for i := range records {
		out[i] = keyValue(&records[i])
	}
	return out
}

// read reads at the requested consistency. This node has a replica of every store with keys, so nothing is forwarded.
func (s *KeyService) read(ctx context.Context, req scoped, r *keyspace.Read, o *pb.ReadOptions) (keyspace.Result, *pb.ReadHeader, error) {
	reads := s.coreOf(req).Reads
	level, err := reads.Level(ctx, o, record.LevelLinearizable)
	if err != nil {
		return keyspace.Result{}, nil, err
	}
	began, fresh := time.Now(), reads.Freshness()
	// Another node may have shown the client a revision that this one has yet to apply.
	local := level == record.LevelLocal && r.Revision <= fresh.Positions.Data
	result, err := s.space(ctx, req).Read(ctx, r, local)
	var age int64
	if local {
		age = record.Later(fresh.AgeNanos, int64(time.Since(began)))
	}
	return result, s.header(req, cmp.Or(r.Revision, result.Revision), age), err
}

// GetKey returns one key.
func (s *KeyService) GetKey(ctx context.Context, req *pb.GetKeyRequest) (*pb.GetKeyResponse, error) {
	result, header, err := s.read(ctx, req, &keyspace.Read{Span: keyspace.One(string(req.GetKey())), Revision: req.GetRevision()}, req.GetRead())
	if err != nil {
		return nil, err
	}
	if len(result.Records) == 0 {
		return nil, fault.New(fault.NotFound, "key %s does not exist", quote(string(req.GetKey()))).WithRevision(header.GetRevision())
	}
	return &pb.GetKeyResponse{Header: header, Kv: keyValue(&result.Records[0])}, nil
}

// ListKeys returns a page of keys.
func (s *KeyService) ListKeys(ctx context.Context, req *pb.ListKeysRequest) (*pb.ListKeysResponse, error) {
	span, err := spanOf("range", req.GetRange())
	if err != nil {
		return nil, err
	}
	list := listOf("keys", req, span.From, span.To)
	r, err := pageRead(req, list, span)
	if err != nil {
		return nil, err
	}
	result, header, err := s.read(ctx, req, r, req.GetRead())
	if err != nil {
		return nil, err
	}
	resp := &pb.ListKeysResponse{Header: header, Kvs: keyValues(result.Records)}
	if r.CountOnly {
		resp.Count = result.Count
	} else if result.More {
		resp.NextPageToken = list.token(header.GetRevision(), result.Records[len(result.Records)-1].Key.Name)
	}
	return resp, nil
}

// pageRead returns the read of the page that a request asks for.
func pageRead(req *pb.ListKeysRequest, list listID, span keyspace.Span) (*keyspace.Read, error) {
	r := &keyspace.Read{Span: span, Revision: req.GetRevision(), KeysOnly: req.GetKeysOnly(), CountOnly: req.GetCountOnly()}
	if r.CountOnly {
		if req.GetPageSize() != 0 || req.GetPageToken() != "" {
			return nil, fault.Field("count_only", "cannot be combined with page_size or page_token")
		}
		return r, nil
	}
	r.Limit, r.Page = int(cmp.Or(req.GetPageSize(), defaultPage)), pageBytes
	if req.GetPageToken() == "" {
		return r, nil
	}
	revision, last, err := list.position(req.GetPageToken())
	switch {
	case err != nil:
		return nil, err
	case !span.Contains(last) || !span.Contains(last+"\x00"):
		return nil, errPageToken("the token is outside the range of this list")
	case r.Revision != 0 && r.Revision != revision:
		return nil, errPageToken("the token belongs to a list at a different revision")
	}
	r.From, r.Revision = last+"\x00", revision
	return r, nil
}
