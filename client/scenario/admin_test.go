//go:build integration

package scenario

import (
	"context"
	"maps"
	"os"
	"slices"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
)

// write performs a write as the operator, exactly once, even if servers fail meanwhile.
func (r *region) write(ctx context.Context, send func(context.Context, *pb.WriteOptions) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	options := &pb.WriteOptions{}
	for {
		err := r.admin.PrepareWrite(ctx, options)
		if err == nil {
			err = send(ctx, options)
		}
		if err == nil || ctx.Err() != nil || !client.Temporary(err) {
			return err
		}
	}
}

// commit writes the values as JSON in one transaction, and returns its revision. A nil value deletes the entry.
func (r *region) commit(ctx context.Context, values object) (uint64, error) {
	var ops []*pb.TxnOp
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if values[name] == nil {
			ops = append(ops, &pb.TxnOp{Op: &pb.TxnOp_Delete_{Delete: &pb.TxnOp_Delete{Name: name}}})
			continue
		}
		put := &pb.TxnOp_Put{Name: name, Value: []byte(encode(values[name])), Format: pb.Format_FORMAT_JSON}
		ops = append(ops, &pb.TxnOp{Op: &pb.TxnOp_Put_{Put: put}})
	}
	var revision uint64
	err := r.write(ctx, func(ctx context.Context, options *pb.WriteOptions) error {
		response, err := pb.NewConfigServiceClient(r.admin).Txn(ctx, &pb.TxnRequest{Tenant: tenant, Then: ops, Options: options})
		revision = response.GetHeader().GetRevision()
		return err
	})
	return revision, err
}

// txn is commit, followed by a wait for all nodes, so that a new handle starts with these values on any of them.
func (r *region) txn(t *testing.T, values object) uint64 {
	t.Helper()
	revision, err := r.commit(t.Context(), values)
	must(t, err)
	r.settle(t)
	return revision
}

func (r *region) put(t *testing.T, name string, value any) uint64 {
	t.Helper()
	return r.txn(t, object{name: value})
}

func (r *region) remove(t *testing.T, name string) {
	t.Helper()
	r.txn(t, object{name: nil})
}

// store writes text in any format.
func (r *region) store(t *testing.T, name string, format pb.Format, text string) {
	t.Helper()
	must(t, r.write(t.Context(), func(ctx context.Context, options *pb.WriteOptions) error {
		config := &pb.Config{Tenant: tenant, Name: name, Format: format, Value: []byte(text)}
		_, err := pb.NewConfigServiceClient(r.admin).PutConfig(ctx, &pb.PutConfigRequest{Config: config, Options: options})
		return err
	}))
	r.settle(t)
}

func (r *region) apply(t *testing.T, documents string) {
	t.Helper()
	r.cli(t, documents, "apply", "-t", tenant, "-f", "-")
	r.settle(t)
}

// createToken creates a token, and atomically replaces a file with it.
func (r *region) createToken(t *testing.T, name, file string) {
	t.Helper()
	response, err := pb.NewRBACServiceClient(r.admin).CreateToken(t.Context(), &pb.CreateTokenRequest{Tenant: tenant, Name: name})
	must(t, err)
	r.settle(t)
	must(t, os.WriteFile(file+".new", []byte(response.Secret+"\n"), 0o600))
	must(t, os.Rename(file+".new", file))
}

// compact discards all history.
func (r *region) compact(t *testing.T) {
	t.Helper()
	_, err := pb.NewClusterServiceClient(r.admin).Compact(t.Context(), &pb.CompactRequest{Revision: r.settle(t).Revision})
	must(t, err)
	r.settle(t)
}
