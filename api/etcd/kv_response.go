package etcd

import (
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"supercluster/api/keyspace"
	"supercluster/region/record"
)

func fillKeyValue(kv *mvccpb.KeyValue, rec *record.Record) *mvccpb.KeyValue {
	kv.Key, kv.Value, kv.Lease = []byte(rec.Key.Name), rec.Value, int64(rec.Lease)
	kv.CreateRevision, kv.ModRevision, kv.Version = int64(rec.CreateRevision), int64(rec.ModifyRevision), int64(rec.Version)
	return kv
}

func keyValue(rec *record.Record) *mvccpb.KeyValue { return fillKeyValue(&mvccpb.KeyValue{}, rec) }

func keyValues(records []record.Record) []*mvccpb.KeyValue {
	all, list := make([]mvccpb.KeyValue, len(records)), make([]*mvccpb.KeyValue, len(records))
	for i := range records {
		list[i] = fillKeyValue(&all[i], &records[i])
	}
	return list
}

func rangeResponse(header *etcdserverpb.ResponseHeader, req *etcdserverpb.RangeRequest, r *keyspace.Result) *etcdserverpb.RangeResponse {
	resp := &etcdserverpb.RangeResponse{Header: header, Kvs: keyValues(r.Records), More: r.More, Count: int64(r.Count)}
	if req.GetKeysOnly() && req.GetSortTarget() != etcdserverpb.RangeRequest_VALUE {
		for _, kv := range resp.GetKvs() {
			kv.Lease = 0 // etcd 3.7 answers such a read from an index without leases
		}
	}
	return resp
}

func putResponse(header *etcdserverpb.ResponseHeader, r *keyspace.Result) *etcdserverpb.PutResponse {
	resp := &etcdserverpb.PutResponse{Header: header}
	if len(r.Records) > 0 {
		resp.PrevKv = keyValue(&r.Records[0])
	}
	return resp
}

func deleteResponse(header *etcdserverpb.ResponseHeader, r *keyspace.Result) *etcdserverpb.DeleteRangeResponse {
	return &etcdserverpb.DeleteRangeResponse{Header: header, Deleted: int64(r.Count), PrevKvs: keyValues(r.Records)}
}

// txnResponse converts the result of a transaction. The header of an operation has only its revision, and
// that of a nested transaction is empty.
func txnResponse(header *etcdserverpb.ResponseHeader, req *etcdserverpb.TxnRequest, r *keyspace.Result) *etcdserverpb.TxnResponse {
	list := req.GetFailure()
	if r.Succeeded {
		list = req.GetSuccess()
	}
	resp := &etcdserverpb.TxnResponse{Header: header, Succeeded: r.Succeeded, Responses: make([]*etcdserverpb.ResponseOp, len(list))}
	for i := range list {
		result, out := &r.Results[i], &etcdserverpb.ResponseOp{}
		inner := &etcdserverpb.ResponseHeader{Revision: int64(result.Revision)}
		switch op := list[i].GetRequest().(type) {
		case *etcdserverpb.RequestOp_RequestRange:
			out.Response = &etcdserverpb.ResponseOp_ResponseRange{ResponseRange: rangeResponse(inner, op.RequestRange, result)}
		case *etcdserverpb.RequestOp_RequestPut:
			out.Response = &etcdserverpb.ResponseOp_ResponsePut{ResponsePut: putResponse(inner, result)}
		case *etcdserverpb.RequestOp_RequestDeleteRange:
			out.Response = &etcdserverpb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: deleteResponse(inner, result)}
		case *etcdserverpb.RequestOp_RequestTxn:
			inner.Revision = 0
			out.Response = &etcdserverpb.ResponseOp_ResponseTxn{ResponseTxn: txnResponse(inner, op.RequestTxn, result)}
		}
		resp.Responses[i] = out
	}
	return resp
}
