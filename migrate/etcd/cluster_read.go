package etcd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// etcd limits a page only by its number of keys, so that number follows the size of the last page.
const (
	firstPageKeys = 32
	maxPageKeys   = 2048
	pageBytes     = 8 << 20
)

// bounds returns the range of a prefix as etcd expects it, where a zero byte is no bound.
func bounds(prefix string) (from, end []byte) {
	return []byte(cmp.Or(prefix, "\x00")), []byte(cmp.Or(record.PrefixEnd(prefix), "\x00"))
}

func (c *Cluster) describe(ctx context.Context, prefix string) (description, error) {
	if _, err := c.revision(ctx, prefix); err != nil {
		return description{}, err
	}
	d := description{name: strings.Join(c.names, ","), identity: fmt.Sprint("cluster ", c.id.Load()), warnings: slices.Clone(c.warnings)}
	users, roles := &etcdserverpb.AuthUserListResponse{}, &etcdserverpb.AuthRoleListResponse{}
	err := cmp.Or(
		c.call(ctx, etcdserverpb.Auth_UserList_FullMethodName, &etcdserverpb.AuthUserListRequest{}, users),
		c.call(ctx, etcdserverpb.Auth_RoleList_FullMethodName, &etcdserverpb.AuthRoleListRequest{}, roles),
	)
	if err != nil {
		d.warnings = append(d.warnings, "cannot list the users and roles of etcd, which requires its role root; they are not copied in any case")
	}
	d.users, d.roles = users.GetUsers(), roles.GetRoles()
	return d, ctx.Err()
}

func (c *Cluster) revision(ctx context.Context, prefix string) (int64, error) {
	key, _ := bounds(prefix)
	r := &etcdserverpb.RangeResponse{}
	err := c.call(ctx, etcdserverpb.KV_Range_FullMethodName, &etcdserverpb.RangeRequest{Key: key, CountOnly: true}, r)
	return r.GetHeader().GetRevision(), err
}

func (c *Cluster) scan(ctx context.Context, prefix string, revision int64, visit func(*mvccpb.KeyValue) error) error {
	request := &etcdserverpb.RangeRequest{Revision: revision, Limit: firstPageKeys}
	request.Key, request.RangeEnd = bounds(prefix)
	for {
		page := &etcdserverpb.RangeResponse{}
		err := c.call(ctx, etcdserverpb.KV_Range_FullMethodName, request, page)
		if fault.Is(err, fault.TooLarge) && request.Limit > 1 {
			request.Limit = max(request.Limit/8, 1)
			continue
		}
		if err != nil {
			return err
		}
		size := int64(1)
		for _, kv := range page.GetKvs() {
			size, request.Key = size+int64(len(kv.GetKey())+len(kv.GetValue())), slices.Concat(kv.GetKey(), []byte{0})
			if err := visit(kv); err != nil {
				return err
			}
		}
		if !page.GetMore() || len(page.GetKvs()) == 0 {
			return nil
		}
		request.Limit = max(min(request.Limit*pageBytes/size, 2*request.Limit, maxPageKeys), 1)
	}
}

func (c *Cluster) leases(ctx context.Context) ([]int64, error) {
	r := &etcdserverpb.LeaseLeasesResponse{}
	err := c.call(ctx, etcdserverpb.Lease_LeaseLeases_FullMethodName, &etcdserverpb.LeaseLeasesRequest{}, r)
	ids := make([]int64, len(r.GetLeases()))
	for i, l := range r.GetLeases() {
		ids[i] = l.GetID()
	}
	return ids, err
}

func (c *Cluster) ttl(ctx context.Context, lease int64) (int64, error) {
	r := &etcdserverpb.LeaseTimeToLiveResponse{}
	err := c.call(ctx, etcdserverpb.Lease_LeaseTimeToLive_FullMethodName, &etcdserverpb.LeaseTimeToLiveRequest{ID: lease}, r)
	return max(r.GetGrantedTTL(), 0), err
}

// watch is a stream of changes. It reads only a few responses ahead, so etcd holds the backlog.
type watch struct {
	stream etcdserverpb.Watch_WatchClient
	cancel context.CancelFunc
	// responses is closed when the stream ends, and err is then the reason.
	responses chan *etcdserverpb.WatchResponse
	err       error
}

func (c *Cluster) watch(ctx context.Context, prefix string, from int64) (*watch, error) {
	at := c.current.Load()
	ctx, cancel := context.WithCancel(ctx)
	stream, err := etcdserverpb.NewWatchClient(c.conns[at]).Watch(c.outgoing(ctx))
	if err != nil {
		cancel()
		return nil, c.convert(at, err)
	}
	create := &etcdserverpb.WatchCreateRequest{StartRevision: from, Fragment: true}
	create.Key, create.RangeEnd = bounds(prefix)
	_ = stream.Send(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: create}}) // Recv returns the error
	w := &watch{stream: stream, cancel: cancel, responses: make(chan *etcdserverpb.WatchResponse, 16)}
	go func() {
		defer close(w.responses)
		for {
			r, err := stream.Recv()
			if w.err = c.watchError(at, r, err); w.err != nil {
				if ctx.Err() == nil {
					c.leave(at)
				}
				return
			}
			w.responses <- r
		}
	}()
	return w, nil
}

func (c *Cluster) watchError(at int32, r *etcdserverpb.WatchResponse, err error) error {
	switch {
	case needsToken(err):
		return fault.New(fault.Unavailable, "the token for etcd has expired")
	case err != nil:
		return c.convert(at, err)
	case r.GetCompactRevision() != 0:
		return errCompacted()
	case r.GetCanceled():
		return fault.New(fault.Unavailable, "etcd at %s canceled the watch: %.200s", c.names[at], r.GetCancelReason())
	}
	return c.checkID(at, r.GetHeader().GetClusterId())
}

// requestProgress asks for a response that tells how far the watch is.
func (w *watch) requestProgress() {
	_ = w.stream.Send(&etcdserverpb.WatchRequest{ // Recv returns the error
		RequestUnion: &etcdserverpb.WatchRequest_ProgressRequest{ProgressRequest: &etcdserverpb.WatchProgressRequest{}},
	})
}

func (w *watch) close() {
	w.cancel()
	for range w.responses { // until the reader has ended
	}
}
