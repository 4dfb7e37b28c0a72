package etcd

import (
	"context"
	"log/slog"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// rangeChunkBytes is the size at which RangeStream starts a new message.
const rangeChunkBytes = 1 << 20

type kvService struct {
	etcdserverpb.UnimplementedKVServer
	api *API
}

// keyRow returns the row of a method that requires a verb on keys.
func keyRow(name string, verb access.Verb, class core.Class) rpc.Method {
	if class == core.ClassWrite {
		return rpc.Row(name, verb, record.KindKV, class, MaxRequestBytes, slog.LevelDebug)
	}
	return rpc.Row(name, verb, record.KindKV, class, rpc.Keys, slog.LevelDebug)
}

func (api *API) kvService() rpc.Service {
	return rpc.Service{
		Desc: &etcdserverpb.KV_ServiceDesc, Impl: &kvService{api: api},
		HTTP: rpc.Gateway(gw.RegisterKVHandlerClient, etcdserverpb.NewKVClient),
		Methods: []rpc.Method{
			keyRow("Range", access.VerbGet, core.ClassRead).Or(access.VerbList),
			keyRow("RangeStream", access.VerbGet, core.ClassRead).Or(access.VerbList),
			keyRow("Put", access.VerbPut, core.ClassWrite),
			keyRow("DeleteRange", access.VerbDelete, core.ClassWrite),
			keyRow("Txn", access.VerbPut, core.ClassWrite).Or(access.VerbGet).AlsoOn(access.VerbDelete, record.KindKV),
			keyRow("Compact", access.VerbAdmin, core.ClassWrite),
		},
	}
}

func (s *kvService) Range(ctx context.Context, req *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	if err := s.api.accept(ctx, checkRange(req)); err != nil {
		return nil, err
	}
	read := readOf(req)
	result, err := s.api.space(ctx).Read(ctx, &read, req.GetSerializable())
	if err != nil {
		return nil, err
	}
	return rangeResponse(s.api.header(ctx, result.Revision), req, &result), nil
}

func (s *kvService) RangeStream(req *etcdserverpb.RangeRequest, stream etcdserverpb.KV_RangeStreamServer) error {
	if err := s.api.accept(stream.Context(), checkRangeStream(req)); err != nil {
		return err
	}
	return s.api.serve(stream, func(ctx context.Context, out *sender) error {
		if req.GetSortTarget() != etcdserverpb.RangeRequest_KEY {
			return s.sendSorted(ctx, req, out)
		}
		return s.sendRange(ctx, req, out)
	})
}

// sendSorted serves a sort target without an order, which etcd accepts in a stream. Sorting requires all keys at once.
func (s *kvService) sendSorted(ctx context.Context, req *etcdserverpb.RangeRequest, out *sender) error {
	resp, err := s.Range(ctx, req)
	if err != nil {
		return err
	}
	chunk, size := &etcdserverpb.RangeResponse{}, 0
	for _, kv := range resp.GetKvs() {
		if size >= rangeChunkBytes {
			if err := out.send(&etcdserverpb.RangeStreamResponse{RangeResponse: chunk}); err != nil {
				return err
			}
			chunk, size = &etcdserverpb.RangeResponse{}, 0
		}
		chunk.Kvs, size = append(chunk.Kvs, kv), size+len(kv.GetKey())+len(kv.GetValue())
	}
	resp.Kvs = chunk.GetKvs()
	return out.send(&etcdserverpb.RangeStreamResponse{RangeResponse: resp})
}

// sendRange sends the keys of one revision in chunks. Only the last chunk has a header and a count.
func (s *kvService) sendRange(ctx context.Context, req *etcdserverpb.RangeRequest, out *sender) error {
	space, read := s.api.space(ctx), readOf(req)
	read.Page = rangeChunkBytes
	page, err := space.Read(ctx, &read, req.GetSerializable())
	if err != nil {
		return err
	}
	header := s.api.header(ctx, page.Revision)
	if read.CountOnly {
		return out.send(&etcdserverpb.RangeStreamResponse{RangeResponse: rangeResponse(header, req, &page)})
	}
	if read.Revision == 0 {
		read.Revision = page.Revision
	}
	for sent := 0; ; {
		chunk := rangeResponse(nil, req, &keyspace.Result{Records: page.Records})
		n := len(page.Records)
		if sent += n; page.More {
			read.From = page.Records[n-1].Key.Name + "\x00"
		}
		if page.More && n != read.Limit {
			if err := out.send(&etcdserverpb.RangeStreamResponse{RangeResponse: chunk}); err != nil {
				return err
			}
			read.Limit = max(read.Limit-n, 0)
			if page, err = space.Read(ctx, &read, true); err != nil {
				return err
			}
			continue
		}
		var rest keyspace.Result
		if page.More {
			if rest, err = space.Read(ctx, &keyspace.Read{Span: read.Span, Revision: read.Revision, CountOnly: true}, true); err != nil {
				return err
			}
		}
		chunk.Header, chunk.More, chunk.Count = header, page.More, int64(sent)+int64(rest.Count)
		return out.send(&etcdserverpb.RangeStreamResponse{RangeResponse: chunk})
	}
}

func checkRangeStream(req *etcdserverpb.RangeRequest) error {
	switch err := checkRange(req); {
	case err != nil:
		return err
	case req.GetSortOrder() == etcdserverpb.RangeRequest_DESCEND,
		req.GetSortOrder() == etcdserverpb.RangeRequest_ASCEND && req.GetSortTarget() != etcdserverpb.RangeRequest_KEY:
		return Reject(fault.Unsupported, grpcstatus.Error(codes.Unimplemented, "RangeStream does not support custom sort orders"))
	case filtersRevisions(req):
		return Reject(fault.Unsupported, grpcstatus.Error(codes.Unimplemented, "RangeStream does not support revision filters"))
	}
	return nil
}

// writeOne runs a single write.
func (s *kvService) writeOne(ctx context.Context, op keyspace.Op) (*keyspace.Result, error) {
	result, err := s.api.space(ctx).Txn(ctx, &keyspace.Txn{Then: []keyspace.Op{op}}, nil, false)
	if err != nil {
		return nil, err
	}
	return &result.Results[0], nil
}

func (s *kvService) Put(ctx context.Context, req *etcdserverpb.PutRequest) (*etcdserverpb.PutResponse, error) {
	if err := s.api.accept(ctx, checkPut(req)); err != nil {
		return nil, err
	}
	result, err := s.writeOne(ctx, keyspace.Op{Put: putOf(req)})
	if err != nil {
		return nil, err
	}
	return putResponse(s.api.header(ctx, result.Revision), result), nil
}

func (s *kvService) DeleteRange(ctx context.Context, req *etcdserverpb.DeleteRangeRequest) (*etcdserverpb.DeleteRangeResponse, error) {
	if err := s.api.accept(ctx, checkKey(req.GetKey())); err != nil {
		return nil, err
	}
	result, err := s.writeOne(ctx, keyspace.Op{Delete: deleteOf(req)})
	if err != nil {
		return nil, err
	}
	return deleteResponse(s.api.header(ctx, result.Revision), result), nil
}

func (s *kvService) Txn(ctx context.Context, req *etcdserverpb.TxnRequest) (*etcdserverpb.TxnResponse, error) {
	if err := s.api.accept(ctx, checkTxn(req)); err != nil {
		return nil, err
	}
	result, err := s.api.space(ctx).Txn(ctx, txnOf(req), nil, serializable(req.GetSuccess()) && serializable(req.GetFailure()))
	if err != nil {
		return nil, err
	}
	return txnResponse(s.api.header(ctx, result.Revision), req, &result), nil
}

// Compact needs no handling of `physical`: no request can read the compacted revisions once it returns.
func (s *kvService) Compact(ctx context.Context, req *etcdserverpb.CompactionRequest) (*etcdserverpb.CompactionResponse, error) {
	var invalid error
	if req.GetRevision() < 0 {
		invalid = Reject(fault.Compacted, rpctypes.ErrGRPCCompacted)
	}
	if err := s.api.accept(ctx, invalid); err != nil {
		return nil, err
	}
	result, err := s.api.space(ctx).Compact(ctx, uint64(req.GetRevision()), nil)
	if err != nil {
		return nil, err
	}
	return &etcdserverpb.CompactionResponse{Header: s.api.header(ctx, result.Revision)}, nil
}
