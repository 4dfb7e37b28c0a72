package etcd

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
)

const (
	listPage = 5000
	// seenFor is how long the seen revision of a write serves for later ones.
	seenFor = 250 * time.Millisecond
)

// Target is the namespace that receives the keys. Its function is called concurrently.
type Target struct {
	// Conn retries calls, and returns errors of package fault.
	Conn              grpc.ClientConnInterface
	Tenant, Namespace string
	// Timeout limits each call.
	Timeout time.Duration
	// PrepareWrite adds a request ID to the options of a write.
	PrepareWrite func(context.Context, *pb.WriteOptions) error
}

// destination makes the calls to a Target. It is safe for concurrent use.
type destination struct {
	Target
	mu     sync.Mutex
	seen   uint64
	seenAt time.Time
}

// call waits and repeats a request that a rate limit has rejected.
func (d *destination) call(ctx context.Context, method string, request, reply any) error {
	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	for {
		err := d.Conn.Invoke(ctx, method, request, reply)
		if e, ok := fault.As(err); !ok || e.RetryAfter == 0 || !retry.Sleep(ctx, e.RetryAfter) {
			return err
		}
	}
}

type writeRequest interface{ GetOptions() *pb.WriteOptions }

func (d *destination) write(ctx context.Context, method string, request writeRequest, reply interface{ GetHeader() *pb.WriteHeader }) error {
	options := request.GetOptions()
	d.mu.Lock()
	reused := time.Since(d.seenAt) < seenFor
	if reused {
		options.SeenRevision = d.seen // saves PrepareWrite a call
	}
	d.mu.Unlock()
	prepare, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	if err := d.PrepareWrite(prepare, options); err != nil {
		return err
	}
	if !reused { // the revision of the reply can be that of a group, but a seen revision is one of the region
		d.mu.Lock()
		d.seen, d.seenAt = options.GetSeenRevision(), time.Now()
		d.mu.Unlock()
	}
	return d.call(ctx, method, request, reply)
}

func writeOptions() *pb.WriteOptions { return &pb.WriteOptions{Message: "imported from etcd"} }

func (d *destination) apply(ctx context.Context, ops []*pb.KeyOp) error {
	request := &pb.TxnKeysRequest{Tenant: d.Tenant, Namespace: d.Namespace, Txn: &pb.KeyTxn{Then: ops}, Options: writeOptions()}
	return d.write(ctx, pb.KVService_TxnKeys_FullMethodName, request, &pb.TxnKeysResponse{})
}

// advance raises the revision to at least a given one, and returns the result.
func (d *destination) advance(ctx context.Context, revision int64) (int64, error) {
	r := &pb.AdvanceRevisionResponse{}
	request := &pb.AdvanceRevisionRequest{
		Tenant: d.Tenant, Namespace: cmp.Or(d.Namespace, "default"), Revision: uint64(revision), Options: writeOptions(),
	}
	err := d.write(ctx, pb.KVService_AdvanceRevision_FullMethodName, request, r)
	return max(int64(r.GetHeader().GetRevision()), revision), err
}

// first returns whether a key with a prefix exists, and the current revision.
func (d *destination) first(ctx context.Context, prefix string) (found bool, revision uint64, err error) {
	r := &pb.ListKeysResponse{}
	err = d.call(ctx, pb.KVService_ListKeys_FullMethodName, &pb.ListKeysRequest{
		Tenant: d.Tenant, Namespace: d.Namespace, Range: &pb.KeyRange{Key: []byte(prefix), Prefix: true}, KeysOnly: true, PageSize: 1,
	}, r)
	return len(r.GetKvs()) > 0, r.GetHeader().GetRevision(), err
}

// compact discards the history of the namespace, and returns the current revision.
func (d *destination) compact(ctx context.Context) (uint64, error) {
	_, revision, err := d.first(ctx, "")
	if err != nil {
		return 0, err
	}
	request := &pb.CompactKeysRequest{Tenant: d.Tenant, Namespace: d.Namespace, Revision: revision, Options: writeOptions()}
	if err := d.write(ctx, pb.KVService_CompactKeys_FullMethodName, request, &pb.CompactKeysResponse{}); !fault.Is(err, fault.Compacted) {
		return revision, err
	}
	return revision, nil
}

func (d *destination) grant(ctx context.Context, id int64, ttl time.Duration) error {
	request := &pb.GrantLeaseRequest{Tenant: d.Tenant, Namespace: d.Namespace, Id: id, Ttl: durationpb.New(ttl), Options: writeOptions()}
	return d.write(ctx, pb.LeaseService_GrantLease_FullMethodName, request, &pb.GrantLeaseResponse{})
}

func (d *destination) revoke(ctx context.Context, id int64) error {
	request := &pb.RevokeLeaseRequest{Tenant: d.Tenant, Namespace: d.Namespace, Id: id, Options: writeOptions()}
	if err := d.write(ctx, pb.LeaseService_RevokeLease_FullMethodName, request, &pb.RevokeLeaseResponse{}); !fault.Is(err, fault.NotFound) {
		return err
	}
	return nil
}

// renew keeps leases alive, and returns those that have ended.
func (d *destination) renew(ctx context.Context, ids []int64) ([]int64, error) {
	r := &pb.KeepAliveLeasesResponse{}
	err := d.call(ctx, pb.LeaseService_KeepAliveLeases_FullMethodName, &pb.KeepAliveLeasesRequest{Tenant: d.Tenant, Namespace: d.Namespace, Ids: ids}, r)
	return r.GetEnded(), err
}

// lease returns nil if the lease does not exist.
func (d *destination) lease(ctx context.Context, id int64) (*pb.Lease, error) {
	r := &pb.GetLeaseResponse{}
	err := d.call(ctx, pb.LeaseService_GetLease_FullMethodName, &pb.GetLeaseRequest{Tenant: d.Tenant, Namespace: d.Namespace, Id: id}, r)
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	return r.GetLease(), err
}

// leases returns the TTL of every lease.
func (d *destination) leases(ctx context.Context) (map[int64]time.Duration, error) {
	ttls, request := map[int64]time.Duration{}, &pb.ListLeasesRequest{Tenant: d.Tenant, Namespace: d.Namespace, PageSize: listPage}
	for {
		r := &pb.ListLeasesResponse{}
		err := d.call(ctx, pb.LeaseService_ListLeases_FullMethodName, request, r)
		for _, l := range r.GetLeases() {
			ttls[l.GetId()] = l.GetTtl().AsDuration()
		}
		if request.PageToken = r.GetNextPageToken(); request.GetPageToken() == "" {
			return ttls, err
		}
	}
}

// cursor reads the keys with a prefix in order. Each page shows the latest revision, so a compaction does
// not disturb it.
type cursor struct {
	d    *destination
	page []*pb.KeyValue
	// rest is the range that has not been read, or nil at the end.
	rest *pb.KeyRange
	end  []byte
}

func (d *destination) keys(prefix string) *cursor {
	return &cursor{d: d, rest: &pb.KeyRange{Key: []byte(prefix), Prefix: true}, end: []byte(record.PrefixEnd(prefix))}
}

// peek returns the next key without consuming it, or nil at the end.
func (c *cursor) peek(ctx context.Context) (*pb.KeyValue, error) {
	if len(c.page) == 0 && c.rest != nil {
		r := &pb.ListKeysResponse{}
		request := &pb.ListKeysRequest{Tenant: c.d.Tenant, Namespace: c.d.Namespace, Range: c.rest, PageSize: listPage}
		if err := c.d.call(ctx, pb.KVService_ListKeys_FullMethodName, request, r); err != nil {
			return nil, err
		}
		if c.page, c.rest = r.GetKvs(), nil; r.GetNextPageToken() != "" && len(c.page) > 0 {
			c.rest = &pb.KeyRange{Key: slices.Concat(c.page[len(c.page)-1].GetKey(), []byte{0}), End: c.end, FromKey: len(c.end) == 0}
		}
	}
	if len(c.page) == 0 {
		return nil, nil
	}
	return c.page[0], nil
}

func (c *cursor) skip() { c.page = c.page[1:] }

// digest reads the keys with a prefix.
func (d *destination) digest(ctx context.Context, prefix string) (sum digest, err error) {
	for c := d.keys(prefix); ; c.skip() {
		kv, err := c.peek(ctx)
		if kv == nil {
			return sum, err
		}
		sum.add(kv.GetKey(), kv.GetValue(), kv.GetLease())
	}
}
