package etcd

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sync/errgroup"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/registry/discovery"
)

const (
	pageSize = 2000
	// maxKeys bounds the selected keys, and maxBytes the size of those that one list returns.
	maxKeys  = 500_000
	maxBytes = 512 << 20
	// checkEvery is the time between the reads that detect a dead connection or a restored cluster.
	checkEvery = 5 * time.Second
)

// rangeEnd is the first key after the prefix: `0` follows `/`.
func (p *provider) rangeEnd() []byte { return []byte(strings.TrimSuffix(p.prefix, "/") + "0") }

// entry is what a key contributes.
type entry struct {
	selected  bool
	endpoints []discovery.Endpoint
	problem   string
}

func (p *provider) entry(key string, value []byte) entry {
	service, id, _ := strings.Cut(strings.TrimPrefix(key, p.prefix), "/")
	if !p.env.Selects(service) {
		return entry{}
	}
	if service == "" || id == "" {
		return entry{selected: true, problem: "the key must be " + p.prefix + "SERVICE/ID"}
	}
	e, err := parseValue(value)
	switch {
	case err != nil:
		return entry{selected: true, problem: err.Error()}
	case e == nil:
		return entry{selected: true}
	}
	e.Service, e.ID, e.Object = service, id, strings.ToValidUTF8(key, "?")
	return entry{selected: true, endpoints: []discovery.Endpoint{*e}}
}

func errTooMany() error {
	return fault.New(fault.TooLarge, "the prefix has more than %d keys or %s of values", maxKeys, fault.Size(maxBytes)).
		WithHint("select fewer with prefix or services")
}

// list reports all keys, and returns the header of the revision at which it has read them.
func (m *member) list(ctx context.Context, sink discovery.Sink) (*etcdserverpb.ResponseHeader, error) {
	keys, groups, problems, size := map[string]bool{}, map[string][]discovery.Endpoint{}, map[string]string{}, 0
	for key, hasProblem := range m.keys {
		if hasProblem {
			problems[key] = ""
		}
	}
	header, err := m.scan(ctx, func(key string, value []byte) error {
		e := m.entry(key, value)
		if !e.selected {
			return nil
		}
		if keys[key] = e.problem != ""; e.problem != "" {
			problems[key] = e.problem
		} else if len(e.endpoints) > 0 {
			groups[key] = e.endpoints
		}
		if size += len(key) + len(value); len(keys) > maxKeys || size > maxBytes {
			return errTooMany()
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	m.keys = keys
	sink.Replace(groups)
	for key, problem := range problems {
		sink.Problem(key, problem)
	}
	return header, nil
}

// scan reads all pages at the revision of the first.
func (m *member) scan(ctx context.Context, visit func(key string, value []byte) error) (first *etcdserverpb.ResponseHeader, err error) {
	for request := (&etcdserverpb.RangeRequest{Key: []byte(m.prefix), RangeEnd: m.rangeEnd(), Limit: pageSize}); ; {
		page, err := m.read(ctx, request)
		if fault.Is(err, fault.TooLarge) && request.Limit > 1 {
			request.Limit = max(request.Limit/4, 1)
			continue
		} else if err != nil {
			return nil, err
		}
		if request.Revision == 0 {
			first, request.Revision = page.GetHeader(), page.GetHeader().GetRevision()
		}
		for _, kv := range page.Kvs {
			if err := visit(string(kv.Key), kv.Value); err != nil {
				return nil, err
			}
		}
		if !page.More || len(page.Kvs) == 0 {
			return first, nil
		}
		request.Key = append(page.Kvs[len(page.Kvs)-1].Key, 0)
	}
}

// watch reports the changes after a list, until it fails.
func (m *member) watch(ctx context.Context, listed *etcdserverpb.ResponseHeader, sink discovery.Sink) error {
	var revision atomic.Int64
	revision.Store(listed.GetRevision())
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return m.receive(ctx, &revision, sink) })
	group.Go(func() error { return m.check(ctx, listed.GetClusterId(), &revision, sink) })
	return group.Wait()
}

func (m *member) receive(ctx context.Context, revision *atomic.Int64, sink discovery.Sink) error {
	stream, err := etcdserverpb.NewWatchClient(m.conn).Watch(m.outgoing(ctx))
	if err != nil {
		return m.explain(err)
	}
	// A watch that starts after the listed revision would miss a deletion at exactly the compacted revision in
	// older versions of etcd. Starting one earlier turns that case into a compaction error.
	listed := revision.Load()
	create := &etcdserverpb.WatchCreateRequest{Key: []byte(m.prefix), RangeEnd: m.rangeEnd(), StartRevision: listed, Fragment: true}
	err = stream.Send(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: create}})
	if err != nil && !errors.Is(err, io.EOF) { // Recv returns the cause of io.EOF
		return m.explain(err)
	}
	for {
		res, err := stream.Recv()
		switch {
		case err != nil:
			return m.explain(err)
		case res.CompactRevision != 0:
			return m.outdated()
		case res.Canceled:
			return fault.New(fault.Unavailable, "etcd at %s canceled the watch: %.200s", m.host, res.CancelReason)
		}
		for _, event := range res.Events {
			if event.GetKv().GetModRevision() <= listed {
				continue
			}
			revision.Store(event.Kv.ModRevision)
			if err := m.apply(event, sink); err != nil {
				return err
			}
		}
	}
}

func (m *member) apply(event *mvccpb.Event, sink discovery.Sink) error {
	key := string(event.Kv.Key)
	var e entry
	if event.Type == mvccpb.Event_PUT {
		e = m.entry(key, event.Kv.Value)
	}
	hadProblem, existed := m.keys[key]
	switch {
	case !e.selected && !existed:
		return nil
	case !e.selected:
		delete(m.keys, key)
	case !existed && len(m.keys) >= maxKeys:
		return errTooMany()
	default:
		m.keys[key] = e.problem != ""
	}
	sink.Update(key, e.endpoints)
	if hadProblem || e.problem != "" {
		sink.Problem(key, e.problem)
	}
	return nil
}

// check fails if the member stops responding, loses its quorum, or has an older state than the one that was reported.
// A watch does not notice the last case if it passes through a proxy.
func (m *member) check(ctx context.Context, cluster uint64, revision *atomic.Int64, sink discovery.Sink) error {
	for retry.Sleep(ctx, checkEvery) {
		reported := revision.Load()
		res, err := m.read(ctx, &etcdserverpb.RangeRequest{Key: []byte(m.prefix), CountOnly: true})
		if err != nil {
			return err
		}
		if res.GetHeader().GetClusterId() != cluster || res.GetHeader().GetRevision() < reported {
			return m.outdated()
		}
		sink.Contact()
	}
	return ctx.Err()
}
