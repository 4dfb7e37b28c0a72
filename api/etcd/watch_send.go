package etcd

import (
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"supercluster/api/keyspace"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

const (
	// watchMessageBytes is the size at which events continue in another message. That happens between
	// revisions, unless the watcher accepts fragments.
	watchMessageBytes = MaxRequestBytes
	// eventOverhead is at least the encoded size of an event without its keys and values.
	eventOverhead = 128
)

func (s *store) sendWatchMessage(out *sender, m *keyspace.Message) error {
	if m.Type == keyspace.Events {
		return s.sendEvents(out, m)
	}
	resp := &etcdserverpb.WatchResponse{
		Header: s.header(m.Revision), WatchId: m.ID,
		Created: m.Type == keyspace.Created || m.Type == keyspace.Rejected, Canceled: m.Type == keyspace.Canceled || m.Type == keyspace.Rejected,
	}
	if f, ok := fault.As(m.Err); ok && f.Kind == fault.Compacted {
		resp.Header.Revision, resp.CompactRevision = 0, int64(f.Revision)
	} else if m.Err != nil {
		resp.CancelReason = reasonOf(m.Err)
	}
	return out.send(resp)
}

func (s *store) sendEvents(out *sender, m *keyspace.Message) error {
	events := make([]*mvccpb.Event, len(m.Events))
	for i, e := range m.Events {
		events[i] = eventOf(e, m.Previous)
	}
	for len(events) > 0 {
		n := fitting(events, m.Fragment)
		revision := events[n-1].GetKv().GetModRevision()
		err := out.send(&etcdserverpb.WatchResponse{
			Header: s.header(uint64(revision)), WatchId: m.ID, Events: events[:n],
			Fragment: n < len(events) && events[n].GetKv().GetModRevision() == revision,
		})
		if err != nil {
			return err
		}
		events = events[n:]
	}
	return nil
}

// fitting returns how many events go into the next message, at least one.
func fitting(events []*mvccpb.Event, fragment bool) int {
	size, boundary := 0, 0
	for i, e := range events {
		kv, previous := e.GetKv(), e.GetPrevKv()
		if i > 0 && (fragment || kv.GetModRevision() != events[i-1].GetKv().GetModRevision()) {
			boundary = i
		}
		size += eventOverhead + len(kv.GetKey()) + len(kv.GetValue()) + len(previous.GetKey()) + len(previous.GetValue())
		if size > watchMessageBytes && boundary > 0 {
			return boundary
		}
	}
	return len(events)
}

// eventOf converts an event once for all of its watchers.
func eventOf(e *keyspace.Event, previous bool) *mvccpb.Event {
	cache := &e.Converted[0]
	if previous = previous && e.Before() != nil; previous {
		cache = &e.Converted[1]
	}
	if out, ok := cache.Load().(*mvccpb.Event); ok {
		return out
	}
	out := &mvccpb.Event{}
	if e.Type == record.EventDelete {
		out.Type, out.Kv = mvccpb.Event_DELETE, &mvccpb.KeyValue{Key: []byte(e.Record.Key.Name), ModRevision: int64(e.Record.ModifyRevision)}
	} else {
		out.Kv = keyValue(&e.Record)
	}
	if previous {
		out.PrevKv = keyValue(e.Before())
	}
	cache.Store(out)
	return out
}
