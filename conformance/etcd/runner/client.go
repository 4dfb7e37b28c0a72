package runner

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/framework/config"
)

// WithPassword makes a client log in.
func WithPassword(user, password string) config.ClientOption {
	return func(c any) { c.(*clientv3.Config).Username, c.(*clientv3.Config).Password = user, password }
}

// WithToken makes a client send a token.
func WithToken(token string) config.ClientOption {
	return func(c any) { c.(*clientv3.Config).Token = token }
}

// WithEndpoints replaces the endpoints of a client.
func WithEndpoints(endpoints []string) config.ClientOption {
	return func(c any) { c.(*clientv3.Config).Endpoints = endpoints }
}

// client adapts the methods of etcd's Go client whose signatures differ in the framework.
type client struct{ *clientv3.Client }

// when returns an option if it is set.
func when[T any](set bool, option T) []T {
	if set {
		return []T{option}
	}
	return nil
}

// span returns the options that extend a key to a range.
func span(end string, prefix, fromKey bool) []clientv3.OpOption {
	switch {
	case prefix:
		return []clientv3.OpOption{clientv3.WithPrefix()}
	case fromKey:
		return []clientv3.OpOption{clientv3.WithFromKey()}
	default:
		return when(end != "", clientv3.WithRange(end))
	}
}

func limited(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}

// each calls every endpoint in turn.
func each[T any](c client, call func(endpoint string) (T, error)) (all []T, err error) {
	for _, endpoint := range c.Endpoints() {
		one, err := call(endpoint)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return all, nil
}

func errOf[T any](_ T, err error) error { return err }

func (c client) Put(ctx context.Context, key, value string, o config.PutOptions) (*clientv3.PutResponse, error) {
	ctx, cancel := limited(ctx, o.Timeout)
	defer cancel()
	return c.KV.Put(ctx, key, value, clientv3.WithLease(o.LeaseID))
}

func (c client) Get(ctx context.Context, key string, o config.GetOptions) (*clientv3.GetResponse, error) {
	ctx, cancel := limited(ctx, o.Timeout)
	defer cancel()
	options := append(span(o.End, o.Prefix, o.FromKey),
		clientv3.WithRev(int64(o.Revision)), clientv3.WithLimit(int64(o.Limit)), clientv3.WithSort(o.SortBy, o.Order),
		clientv3.WithMinModRev(int64(o.MinModRevision)), clientv3.WithMaxModRev(int64(o.MaxModRevision)),
		clientv3.WithMinCreateRev(int64(o.MinCreateRevision)), clientv3.WithMaxCreateRev(int64(o.MaxCreateRevision)))
	options = append(options, when(o.Serializable, clientv3.WithSerializable())...)
	options = append(options, when(o.CountOnly, clientv3.WithCountOnly())...)
	options = append(options, when(o.KeysOnly, clientv3.WithKeysOnly())...)
	if !o.Stream {
		return c.KV.Get(ctx, key, options...)
	}
	chunks, err := c.GetStream(ctx, key, options...)
	if err != nil {
		return nil, err
	}
	return clientv3.GetStreamToGetResponse(chunks)
}

func (c client) Delete(ctx context.Context, key string, o config.DeleteOptions) (*clientv3.DeleteResponse, error) {
	return c.KV.Delete(ctx, key, span(o.End, o.Prefix, o.FromKey)...)
}

func (c client) Watch(ctx context.Context, key string, o config.WatchOptions) clientv3.WatchChan {
	return c.Watcher.Watch(ctx, key, append(span(o.RangeEnd, o.Prefix, false), clientv3.WithRev(o.Revision))...)
}

func (c client) Compact(ctx context.Context, revision int64, o config.CompactOption) (*clientv3.CompactResponse, error) {
	ctx, cancel := limited(ctx, o.Timeout)
	defer cancel()
	return c.KV.Compact(ctx, revision, when(o.Physical, clientv3.WithCompactPhysical())...)
}

func (c client) Status(ctx context.Context) ([]*clientv3.StatusResponse, error) {
	return each(c, func(endpoint string) (*clientv3.StatusResponse, error) { return c.Maintenance.Status(ctx, endpoint) })
}

func (c client) HashKV(ctx context.Context, revision int64) ([]*clientv3.HashKVResponse, error) {
	return each(c, func(endpoint string) (*clientv3.HashKVResponse, error) {
		return c.Maintenance.HashKV(ctx, endpoint, revision)
	})
}

func (c client) Defragment(ctx context.Context, o config.DefragOption) error {
	ctx, cancel := limited(ctx, o.Timeout)
	defer cancel()
	return errOf(each(c, func(endpoint string) (*clientv3.DefragmentResponse, error) {
		return c.Maintenance.Defragment(ctx, endpoint)
	}))
}

// Health checks what `etcdctl endpoint health` checks: a linearizable read, and the alarms.
func (c client) Health(ctx context.Context) error {
	if _, err := c.KV.Get(ctx, "health"); err != nil && !errors.Is(err, rpctypes.ErrPermissionDenied) {
		return err
	}
	resp, err := c.AlarmList(ctx)
	if err == nil && len(resp.Alarms) > 0 {
		err = errors.New("an alarm is active")
	}
	return err
}

func (c client) TimeToLive(ctx context.Context, id clientv3.LeaseID, o config.LeaseOption) (*clientv3.LeaseTimeToLiveResponse, error) {
	return c.Lease.TimeToLive(ctx, id, when(o.WithAttachedKeys, clientv3.WithAttachedKeys())...)
}

func (c client) AuthEnable(ctx context.Context) error { return errOf(c.Auth.AuthEnable(ctx)) }

func (c client) AuthDisable(ctx context.Context) error { return errOf(c.Auth.AuthDisable(ctx)) }

func (c client) UserAdd(ctx context.Context, name, password string, o config.UserAddOptions) (*clientv3.AuthUserAddResponse, error) {
	return c.UserAddWithOptions(ctx, name, password, &clientv3.UserAddOptions{NoPassword: o.NoPassword})
}

func (c client) UserChangePass(ctx context.Context, name, password string) error {
	return errOf(c.UserChangePassword(ctx, name, password))
}

func (c client) MemberList(ctx context.Context, serializable bool) (*clientv3.MemberListResponse, error) {
	return c.Cluster.MemberList(ctx, when(serializable, clientv3.WithSerializable())...)
}

func (c client) MemberAdd(ctx context.Context, _ string, peers []string) (*clientv3.MemberAddResponse, error) {
	return c.Cluster.MemberAdd(ctx, peers)
}

func (c client) MemberAddAsLearner(ctx context.Context, _ string, peers []string) (*clientv3.MemberAddResponse, error) {
	return c.Cluster.MemberAddAsLearner(ctx, peers)
}
