package client

import (
	"context"
	"iter"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// WithLease attaches the key of [Client.PutKey] to the lease with an ID.
func WithLease(id int64) WriteOption { return func(o *writeOptions) { o.lease = id } }

// GetKey reads a key, which can consist of any bytes. It returns [ErrNotFound] if the key does not exist.
func (c *Client) GetKey(ctx context.Context, key string) (kv *pb.KeyValue, err error) {
	if c.hub.ctx.Err() != nil {
		return nil, errClosed
	}
	err = c.call(ctx, func(ctx context.Context) error {
		r, err := pb.NewKVServiceClient(c).GetKey(ctx, &pb.GetKeyRequest{Tenant: c.config.Tenant, Namespace: c.config.Namespace, Key: []byte(key)})
		kv = r.GetKv()
		return err
	})
	return kv, err
}

// ListKeys returns the keys with a prefix at one revision, in byte order. It reads one page at a time,
// and ends after an error.
func (c *Client) ListKeys(ctx context.Context, prefix string) iter.Seq2[*pb.KeyValue, error] {
	return func(yield func(*pb.KeyValue, error) bool) {
		request := &pb.ListKeysRequest{Tenant: c.config.Tenant, Namespace: c.config.Namespace, Range: &pb.KeyRange{Key: []byte(prefix), Prefix: true}}
		for c.hub.ctx.Err() == nil {
			var page *pb.ListKeysResponse
			err := c.call(ctx, func(ctx context.Context) (err error) {
				page, err = pb.NewKVServiceClient(c).ListKeys(ctx, request)
				return err
			})
			if err != nil {
				yield(nil, err)
				return
			}
			for _, kv := range page.GetKvs() {
				if !yield(kv, nil) {
					return
				}
			}
			if request.PageToken = page.GetNextPageToken(); request.GetPageToken() == "" {
				return
			}
		}
		yield(nil, errClosed)
	}
}

// PutKey writes a key and returns the revision of the write, which is applied at most once.
func (c *Client) PutKey(ctx context.Context, key string, value []byte, opts ...WriteOption) (revision uint64, err error) {
	o := collect(opts)
	err = c.writeKey(ctx, key, &o, func(ctx context.Context, compare []*pb.KeyCompare, options *pb.WriteOptions) error {
		r, err := pb.NewKVServiceClient(c).PutKey(ctx, &pb.PutKeyRequest{
			Tenant: c.config.Tenant, Namespace: c.config.Namespace, Compare: compare, Options: options,
			Put: &pb.KeyPut{Key: []byte(key), Value: value, Lease: o.lease},
		})
		revision = r.GetHeader().GetRevision()
		return err
	})
	return revision, err
}

// DeleteKey deletes a key and reports whether it existed.
func (c *Client) DeleteKey(ctx context.Context, key string, opts ...WriteOption) (deleted bool, err error) {
	o := collect(opts)
	if o.lease != 0 {
		return false, fault.New(fault.Invalid, "WithLease applies only to PutKey")
	}
	err = c.writeKey(ctx, key, &o, func(ctx context.Context, compare []*pb.KeyCompare, options *pb.WriteOptions) error {
		r, err := pb.NewKVServiceClient(c).DeleteKeys(ctx, &pb.DeleteKeysRequest{
			Tenant: c.config.Tenant, Namespace: c.config.Namespace, Compare: compare, Options: options,
			Delete: &pb.KeyDelete{Range: &pb.KeyRange{Key: []byte(key)}},
		})
		deleted = r.GetDeleted() > 0
		return err
	})
	return deleted, err
}

// writeKey is write for a key. It passes the conditions of the options to f.
func (c *Client) writeKey(ctx context.Context, key string, o *writeOptions, f func(context.Context, []*pb.KeyCompare, *pb.WriteOptions) error) error {
	if c.hub.ctx.Err() != nil {
		return errClosed
	}
	if o.secret != (secretWriteOptions{}) {
		return fault.New(fault.Invalid, "IfVersion, ExpiresIn and Merge apply only to secrets")
	}
	var compare []*pb.KeyCompare
	if o.fence != nil {
		compare = append(compare, &pb.KeyCompare{Range: &pb.KeyRange{Key: []byte(o.fence.lock)}, Target: pb.Compare_TARGET_LOCK, Number: int64(o.fence.token)})
	}
	if o.revision != 0 || o.absent {
		compare = append(compare, &pb.KeyCompare{Range: &pb.KeyRange{Key: []byte(key)}, Target: pb.Compare_TARGET_MODIFY_REVISION, Number: int64(o.revision)})
	}
	return c.write(ctx, o.message, func(ctx context.Context, options *pb.WriteOptions) error { return f(ctx, compare, options) })
}
