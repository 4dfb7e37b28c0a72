package kv

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
	"supercluster/region/record"
)

// WatchKeys streams the changes of a range.
func (s *KeyService) WatchKeys(req *pb.WatchKeysRequest, to grpc.ServerStreamingServer[pb.WatchKeysResponse]) error {
	ctx, from := to.Context(), req.GetFromRevision()
	span, err := spanOf("range", req.GetRange())
	if err != nil {
		return err
	}
	space := s.space(ctx, req)
	stream, err := space.Stream(ctx)
	if err != nil {
		return err
	}
	defer stream.Close()
	if from == 0 { // "the current revision" includes every acknowledged write
		if err := s.coreOf(req).Reads.CatchUp(ctx); err != nil {
			return err
		}
	}
	if err := stream.Resume(ctx, keyspace.Watch{Span: span, Start: from, Previous: req.GetPrevious(), Progress: true}); err != nil {
		return err
	}
	return core.ServeWatch(ctx, s.Core.Watches, core.CallFrom(ctx).Caller, tenantOf(req), to, from,
		func(ctx context.Context, send func(*pb.WatchKeysResponse) error) error {
			for first := true; ; first = false {
				messages, err := stream.Next(ctx)
				if err == nil && first {
					err = s.confirm(space, to, messages)
				}
				if err == nil {
					err = relay(messages, from, send)
				}
				if err != nil {
					return err
				}
			}
		})
}

// confirm sends the headers, unless the watch cannot start. Over HTTP, that error then has its own status.
func (s *KeyService) confirm(space keyspace.Space, to grpc.ServerStream, first []keyspace.Message) error {
	if len(first) > 1 && first[1].Err != nil {
		return first[1].Err
	}
	return to.SendHeader(s.history(space))
}

// relay sends the messages of a watcher that starts at a revision.
func relay(messages []keyspace.Message, from uint64, send func(*pb.WatchKeysResponse) error) (err error) {
	for i := 0; i < len(messages) && err == nil; i++ {
		switch m := &messages[i]; {
		case m.Err != nil:
			err = m.Err
		case m.Type == keyspace.Events:
			err = sendEvents(m, send)
		case m.Type != keyspace.Created || from == 0:
			err = send(&pb.WatchKeysResponse{Revision: m.Revision})
		case from <= m.Revision:
			err = send(&pb.WatchKeysResponse{})
		default:
			err = send(&pb.WatchKeysResponse{Revision: from - 1})
		}
	}
	return err
}

// sendEvents splits events between revisions. It splits a revision only if that exceeds maxResponse, and
// all parts but the last then report the revision before it.
func sendEvents(m *keyspace.Message, send func(*pb.WatchKeysResponse) error) error {
	var (
		events []*pb.KeyEvent
		// size is that of the events, and own that of those of the latest revision.
		size, own int
	)
	for i, e := range m.Events {
		event := eventOf(e, m.Previous)
		n, revision := proto.Size(event), e.Record.ModifyRevision
		if i > 0 && revision > m.Events[i-1].Record.ModifyRevision {
			own = 0
		}
		if own+n > maxResponse || own == 0 && size >= pageBytes {
			if err := send(&pb.WatchKeysResponse{Revision: revision - 1, Events: events}); err != nil {
				return err
			}
			events, size, own = nil, 0, 0
		}
		events, size, own = append(events, event), size+n, own+n
	}
	return send(&pb.WatchKeysResponse{Revision: m.Revision, Events: events})
}

func eventOf(e *keyspace.Event, previous bool) *pb.KeyEvent {
	out := &pb.KeyEvent{Type: pb.Event_TYPE_PUT}
	if e.Type == record.EventDelete {
		out.Type, out.Kv = pb.Event_TYPE_DELETE, &pb.KeyValue{Key: []byte(e.Record.Key.Name), ModifyRevision: e.Record.ModifyRevision}
	} else {
		out.Kv = keyValue(&e.Record)
	}
	if previous && e.Before() != nil {
		out.Previous = keyValue(e.Before())
	}
	return out
}
