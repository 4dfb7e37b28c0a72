package fakeserver

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
)

var errStopped = status.ToGRPC(fault.New(fault.Unavailable, "the server is stopping"))

// feed is the state of one stream.
type feed struct {
	request *pb.SubscribeRequest
	// sent is the revision of each target, and is 0 for a rejected one.
	sent     []uint64
	revision uint64
	epoch    string
}

// Subscribe implements the RPC, without heartbeats.
func (s *Server) Subscribe(request *pb.SubscribeRequest, stream pb.SubscriptionService_SubscribeServer) error {
	r, ctx := s.region, stream.Context()
	r.mu.Lock()
	f, first := r.start(request)
	messages, changed, broken := []*pb.SubscribeResponse{first}, r.changed, r.broken
	r.mu.Unlock()
	if request.GetOnce() {
		r.Loads.Add(1)
	} else {
		r.Streams.Add(1)
		r.Open.Add(1)
		defer r.Open.Add(-1)
	}
	switch token := s.Token.Load(); {
	case s.Down.Load():
		return errStopped
	case s.Silent.Load():
		<-ctx.Done()
		return nil
	case token != nil && !slices.Contains(metadata.ValueFromIncomingContext(ctx, "authorization"), "Bearer "+*token):
		return status.ToGRPC(fault.New(fault.Unauthenticated, "the token was revoked"))
	}
	if replay := time.Duration(s.Replay.Load()); replay > 0 && !request.GetOnce() {
		if err := s.send(stream, []*pb.SubscribeResponse{{Epoch: f.epoch, Behind: true}}, broken); err != nil {
			return err
		}
		select {
		case <-time.After(replay):
		case <-broken:
			return errStopped
		case <-ctx.Done():
			return nil
		}
	}
	for {
		if err := s.send(stream, messages, broken); err != nil || request.GetOnce() {
			return err
		}
		select {
		case <-changed:
		case <-broken:
			return errStopped
		case <-ctx.Done():
			return nil
		}
		r.mu.Lock()
		messages, changed = r.since(f), r.changed
		r.mu.Unlock()
	}
}

func (s *Server) send(stream pb.SubscriptionService_SubscribeServer, messages []*pb.SubscribeResponse, broken <-chan struct{}) error {
	for _, whole := range messages {
		whole.AgeMs, whole.Region = s.AgeMS.Load(), Name
		if age := s.SourceAgeMS.Load(); age != nil {
			whole.Updates = append(whole.Updates, &pb.TargetUpdate{Revision: whole.GetRevision(), SourceAgeMs: age})
		}
		for _, m := range split(whole, int(s.region.Chunk.Load())) {
			select {
			case <-broken:
				return errStopped
			default:
			}
			if err := stream.Send(m); err != nil {
				return err
			}
		}
	}
	return nil
}

func split(m *pb.SubscribeResponse, size int) (parts []*pb.SubscribeResponse) {
	if size <= 0 {
		return []*pb.SubscribeResponse{m}
	}
	for _, u := range m.GetUpdates() {
		for entries, first := u.GetEntries(), true; first || len(entries) > 0; first = false {
			n := min(size, len(entries))
			parts = append(parts, &pb.SubscribeResponse{More: true, Updates: []*pb.TargetUpdate{{
				Target: u.GetTarget(), Replace: first && u.GetReplace(), Entries: entries[:n], Revision: u.GetRevision(), Error: u.GetError(),
				SourceAgeMs: u.SourceAgeMs,
			}}})
			entries = entries[n:]
		}
	}
	m.Updates = nil
	return append(parts, m)
}

// start returns the first message, which includes the changes that resumed targets have missed.
func (r *Region) start(request *pb.SubscribeRequest) (*feed, *pb.SubscribeResponse) {
	if !request.GetOnce() {
		r.last = request
	}
	f := &feed{request: request, sent: make([]uint64, len(request.GetTargets())), revision: r.revision(), epoch: r.epochName()}
	m := &pb.SubscribeResponse{Revision: f.revision, Epoch: f.epoch}
	for i, t := range request.GetTargets() {
		u := &pb.TargetUpdate{Target: uint32(i), Revision: f.revision}
		f.sent[i] = f.revision
		switch {
		case slices.ContainsFunc(t.GetNames(), func(name string) bool { return r.denied[name] }):
			f.sent[i], u.Revision, u.Error = 0, 0, &pb.TargetError{Kind: "denied", Message: "the caller lacks a permission"}
		case t.GetEpoch() != f.epoch || t.GetRevision() < r.compacted || t.GetKind() == "service":
			u.Replace, u.Entries = true, r.state(t)
		default:
			for _, c := range r.history[t.GetRevision():] {
				u.Entries = append(u.Entries, selected(t, c)...)
			}
			if len(u.Entries) == 0 {
				continue
			}
		}
		m.Updates = append(m.Updates, u)
	}
	return f, m
}

// since returns one message for each new revision.
func (r *Region) since(f *feed) (messages []*pb.SubscribeResponse) {
	for ; f.epoch == r.epochName() && f.revision < r.revision(); f.revision++ {
		m := &pb.SubscribeResponse{Revision: f.revision + 1, Epoch: f.epoch}
		for i, t := range f.request.GetTargets() {
			if entries := selected(t, r.history[f.revision]); f.sent[i] > 0 && len(entries) > 0 {
				m.Updates = append(m.Updates, &pb.TargetUpdate{Target: uint32(i), Entries: entries, Revision: m.GetRevision()})
			}
		}
		messages = append(messages, m)
	}
	return messages
}

func (r *Region) state(t *pb.SubscribeTarget) []*pb.TargetEntry {
	all := commit{kind: t.GetKind()}
	for _, name := range t.GetNames() {
		if e := r.records[key{t.GetKind(), expand(t, name)}]; e != nil {
			all.entries = append(all.entries, e)
		} else if t.GetKind() == "service" {
			all.entries = append(all.entries, JSON(name, "{}"))
		}
	}
	if len(t.GetNames()) == 0 {
		for k, e := range r.records {
			if k.kind == t.GetKind() {
				all.entries = append(all.entries, e)
			}
		}
	}
	return selected(t, all)
}

func selected(t *pb.SubscribeTarget, c commit) (entries []*pb.TargetEntry) {
	if c.kind != t.GetKind() {
		return nil
	}
	for _, e := range c.entries {
		if len(t.GetNames()) == 0 && strings.HasPrefix(e.GetName(), t.GetPrefix()) {
			entries = append(entries, e)
		}
		for _, name := range t.GetNames() {
			if expand(t, name) == e.GetName() {
				entries = append(entries, &pb.TargetEntry{
					Name: name, Revision: e.GetRevision(), Deleted: e.GetDeleted(), Format: e.GetFormat(), Value: e.GetValue(), Error: e.GetError(),
				})
			}
		}
	}
	return entries
}

func expand(t *pb.SubscribeTarget, name string) string {
	if t.GetExpandRegion() {
		return strings.ReplaceAll(name, "{region}", Name)
	}
	return name
}
