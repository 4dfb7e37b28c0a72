// Package remote makes the calls of chaos clients that are the same in all tiers with real processes. It is safe for concurrent use.
package remote

import (
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/drive"
	"supercluster/chaos/history"
)

// Server has the methods that drive.KeyServer adds to drive.Server.
type Server struct{ Native, Etcd *grpc.ClientConn }

// Transaction converts a call on config entries.
func Transaction(call *history.Call, options *pb.WriteOptions) *pb.TxnRequest {
	out := &pb.TxnRequest{Options: options}
	for _, e := range call.Compare {
		compare := &pb.Compare{Name: drive.NameOf(e.Key), Target: pb.Compare_TARGET_CREATE_REVISION, Operator: pb.Compare_OPERATOR_EQUAL}
		if e.Value != "" {
			compare.Target, compare.Value = pb.Compare_TARGET_VALUE, []byte(e.Value)
		}
		out.Compare = append(out.Compare, compare)
	}
	for _, s := range call.Steps {
		op := &pb.TxnOp{Op: &pb.TxnOp_Delete_{Delete: &pb.TxnOp_Delete{Name: drive.NameOf(s.Key)}}}
		if s.Do == history.DoPut {
			op.Op = &pb.TxnOp_Put_{Put: &pb.TxnOp_Put{Name: drive.NameOf(s.Key), Value: []byte(s.Value), Format: pb.Format_FORMAT_TEXT}}
		}
		out.Then = append(out.Then, op)
	}
	return out
}
