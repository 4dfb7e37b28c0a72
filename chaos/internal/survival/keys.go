package survival

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/chaos/drive"
	"supercluster/chaos/history"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// keys is the keys, leases and locks of the namespace `default` on one server.
type keys struct {
	*server
	unused
}

var _ drive.KeyServer = keys{}

func keyRange(key string) *pb.KeyRange { return &pb.KeyRange{Key: []byte(drive.NameOf(key))} }

// Write sends a transaction once.
func (k keys) Write(ctx context.Context, w *drive.Write) (refused bool, revision uint64, err error) {
	txn := &pb.KeyTxn{}
	for _, e := range w.Call.Compare {
		compare := &pb.KeyCompare{Range: keyRange(e.Key), Target: pb.Compare_TARGET_CREATE_REVISION, Operator: pb.Compare_OPERATOR_EQUAL}
		if e.Value != "" {
			compare.Target, compare.Value = pb.Compare_TARGET_VALUE, []byte(e.Value)
		}
		txn.Compare = append(txn.Compare, compare)
	}
	for _, s := range w.Call.Steps {
		op := &pb.KeyOp{Op: &pb.KeyOp_Delete{Delete: &pb.KeyDelete{Range: keyRange(s.Key)}}}
		if s.Do == history.DoPut {
			op.Op = &pb.KeyOp_Put{Put: &pb.KeyPut{Key: keyRange(s.Key).GetKey(), Value: []byte(s.Value)}}
		}
		txn.Then = append(txn.Then, op)
	}
	options := &pb.WriteOptions{RequestId: w.RequestID, SeenRevision: w.Seen}
	got, err := pb.NewKVServiceClient(k.Native).TxnKeys(ctx, &pb.TxnKeysRequest{Txn: txn, Options: options})
	if err != nil {
		return false, 0, status.FromGRPCWrite(err)
	}
	return !got.GetSucceeded(), got.GetHeader().GetRevision(), nil
}

// Get reads one key.
func (k keys) Get(ctx context.Context, key string) (string, error) {
	got, err := pb.NewKVServiceClient(k.Native).GetKey(ctx, &pb.GetKeyRequest{Key: keyRange(key).GetKey()})
	return string(got.GetKv().GetValue()), unlessMissing(err)
}

func unlessMissing(err error) error {
	if err != nil && fault.Is(status.FromGRPC(err), fault.NotFound) {
		return nil
	}
	return err
}

// List reads the keys with a prefix.
func (k keys) List(ctx context.Context, prefix string) (map[string]string, error) {
	return k.list(ctx, prefix, pb.Consistency_CONSISTENCY_UNSPECIFIED)
}

func (k keys) list(ctx context.Context, prefix string, level pb.Consistency) (map[string]string, error) {
	req := &pb.ListKeysRequest{Range: keyRange(prefix), Read: &pb.ReadOptions{Consistency: level}}
	req.Range.Prefix = true
	got, err := pb.NewKVServiceClient(k.Native).ListKeys(ctx, req)
	values := map[string]string{}
	for _, kv := range got.GetKvs() {
		values[drive.ConfigKey+string(kv.GetKey())] = string(kv.GetValue())
	}
	return values, err
}

// Follow watches the keys of the clients.
func (k keys) Follow(ctx context.Context, from record.Positions, tell drive.Tell) {
	k.FollowKeys(ctx, from, func(m history.Watch, at record.Positions) bool { return tell(onlyClients(m, keyStore), at) })
}
