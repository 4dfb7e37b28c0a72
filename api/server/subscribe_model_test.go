//go:build integration

package server

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// subscriber is a client that follows docs/reference/subscriptions.md.
type subscriber struct {
	t      testing.TB
	req    *pb.SubscribeRequest // with the position of each target
	copies []map[string]string
	stream grpc.ServerStreamingClient[pb.SubscribeResponse]
	close  context.CancelFunc
	// sizes has the size of each part of the last complete message.
	sizes []int
	// behind is that field of the last message.
	behind bool
}

func newSubscriber(t testing.TB, targets ...*pb.SubscribeTarget) *subscriber {
	s := &subscriber{t: t, req: &pb.SubscribeRequest{Targets: targets}, close: func() {}}
	for range targets {
		s.copies = append(s.copies, map[string]string{})
	}
	t.Cleanup(func() { s.close() })
	return s
}

func configNames(names ...string) *pb.SubscribeTarget {
	return &pb.SubscribeTarget{Kind: "config", Names: names}
}

func configPrefix(prefix string) *pb.SubscribeTarget {
	return &pb.SubscribeTarget{Kind: "config", Prefix: prefix}
}

func serviceTarget(name string) *pb.SubscribeTarget {
	return &pb.SubscribeTarget{Kind: "service", Names: []string{name}}
}

// open closes the stream, if there is one, and resumes on a new one.
func (s *subscriber) open(ctx context.Context, conn *grpc.ClientConn) *subscriber {
	s.t.Helper()
	s.close()
	ctx, s.close = context.WithTimeout(ctx, 2*time.Minute)
	var err error
	if s.stream, err = pb.NewSubscriptionServiceClient(conn).Subscribe(ctx, proto.CloneOf(s.req)); err != nil {
		s.t.Fatal(err)
	}
	return s
}

// apply receives and applies one complete message, and returns its updates.
func (s *subscriber) apply() (updates []*pb.TargetUpdate, err error) {
	var last *pb.SubscribeResponse
	for s.sizes = nil; last == nil || last.GetMore(); {
		if last, err = s.stream.Recv(); err != nil {
			return nil, fromGRPC(err)
		}
		updates, s.sizes = append(updates, last.GetUpdates()...), append(s.sizes, proto.Size(last))
	}
	s.behind = last.GetBehind()
	for _, u := range updates {
		target, entries := s.req.GetTargets()[u.GetTarget()], s.copies[u.GetTarget()]
		if u.GetError() != nil {
			continue
		}
		if u.GetReplace() {
			clear(entries)
		}
		for _, e := range u.GetEntries() {
			if entries[e.GetName()] = e.GetValue(); e.GetDeleted() {
				delete(entries, e.GetName())
			}
		}
		target.Epoch, target.Revision = last.GetEpoch(), u.GetRevision()
	}
	for _, target := range s.req.GetTargets() {
		if target.GetEpoch() != "" {
			target.Revision = max(target.GetRevision(), last.GetRevision())
		}
	}
	return updates, nil
}

// first checks the next complete message, even if it has no updates.
func (s *subscriber) first(want string) {
	s.t.Helper()
	if updates, err := s.apply(); err != nil || describeUpdates(updates) != want {
		s.t.Fatalf("\n got %.2000s, %v\nwant %s", describeUpdates(updates), err, want)
	}
}

// changed returns the updates of the next message that is not a heartbeat.
func (s *subscriber) changed() []*pb.TargetUpdate {
	s.t.Helper()
	for {
		updates, err := s.apply()
		if err != nil {
			s.t.Fatal(err)
		}
		if len(updates) > 0 {
			return updates
		}
	}
}

func (s *subscriber) next(want string) {
	s.t.Helper()
	if got := describeUpdates(s.changed()); got != want {
		s.t.Fatalf("\n got %s\nwant %s", got, want)
	}
}

// ends checks that the stream ends with an error, and has no update before it.
func (s *subscriber) ends(kind fault.Kind) {
	s.t.Helper()
	for {
		updates, err := s.apply()
		if len(updates) > 0 || err != nil && !fault.Is(err, kind) {
			s.t.Fatalf("got %s, %v; want the error %s", describeUpdates(updates), err, kind)
		}
		if err != nil {
			return
		}
	}
}

// describeUpdates returns text such as "0 replace a=1; 1 -b; 2 denied".
func describeUpdates(updates []*pb.TargetUpdate) string {
	var all []string
	for _, u := range updates {
		words := []string{fmt.Sprint(u.GetTarget()), u.GetError().GetKind()}
		if u.GetReplace() {
			words = append(words, "replace")
		}
		for _, e := range u.GetEntries() {
			switch {
			case e.GetDeleted():
				words = append(words, "-"+e.GetName())
			case e.GetError() != "":
				words = append(words, e.GetName()+"!")
			default:
				words = append(words, e.GetName()+"="+e.GetValue())
			}
		}
		all = append(all, strings.Join(slices.DeleteFunc(words, func(w string) bool { return w == "" }), " "))
	}
	return strings.Join(all, "; ")
}

// change commits a transaction of steps such as "a=1" and "-b", and returns its revision.
func (h *harness) change(t testing.TB, namespace string, steps ...string) uint64 {
	t.Helper()
	req := &pb.TxnRequest{Namespace: namespace}
	for _, step := range steps {
		op := &pb.TxnOp{Op: &pb.TxnOp_Delete_{Delete: &pb.TxnOp_Delete{Name: step[1:]}}}
		if name, value, ok := strings.Cut(step, "="); ok {
			op.Op = &pb.TxnOp_Put_{Put: &pb.TxnOp_Put{Name: name, Value: []byte(value)}}
		}
		req.Then = append(req.Then, op)
	}
	resp, err := h.config.Txn(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	return resp.GetHeader().GetRevision()
}

func (h *harness) compact(t testing.TB, revision uint64) {
	t.Helper()
	if _, err := h.cluster.Compact(t.Context(), &pb.CompactRequest{Revision: revision}); err != nil {
		t.Fatal(err)
	}
}

// writeLog has the state of the region after each write.
type writeLog struct {
	// mu is held during a write, so a reader never sees a revision that is missing here.
	mu        sync.Mutex
	revisions []uint64
	states    []map[string]string
}

// at returns what a target selects at a revision.
func (l *writeLog) at(target *pb.SubscribeTarget) map[string]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	i, _ := slices.BinarySearch(l.revisions, target.GetRevision()+1)
	state := maps.Clone(l.states[i-1])
	maps.DeleteFunc(state, func(name, _ string) bool {
		if len(target.GetNames()) > 0 {
			return !slices.Contains(target.GetNames(), name)
		}
		return !strings.HasPrefix(name, target.GetPrefix())
	})
	return state
}

func (l *writeLog) writeRandomly(t *testing.T, h *harness, r *rand.Rand, value int) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	names, state := []string{"a/1", "a/2", "a/b/1", "b", "c"}, maps.Clone(l.states[len(l.states)-1])
	var steps []string
	for _, i := range r.Perm(len(names))[:1+r.IntN(3)] {
		if _, exists := state[names[i]]; exists && r.IntN(3) == 0 {
			steps = append(steps, "-"+names[i])
			delete(state, names[i])
		} else {
			state[names[i]] = fmt.Sprint(value)
			steps = append(steps, names[i]+"="+state[names[i]])
		}
	}
	revision := h.change(t, "", steps...)
	l.revisions, l.states = append(l.revisions, revision), append(l.states, state)
	return revision
}

// followRandomly checks after each message that every target equals the state at its revision, and
// that no revision decreases. It returns when the entry "end" exists.
func (l *writeLog) followRandomly(t *testing.T, h *harness, r *rand.Rand) {
	s := newSubscriber(t, configPrefix(""), configPrefix("a/"), configNames("a/1", "b", "end")).open(t.Context(), h.conn)
	reached := make([]uint64, len(s.copies))
	for s.copies[0]["end"] == "" || s.copies[2]["end"] == "" {
		_, err := s.apply()
		if err != nil && !fault.Is(err, fault.Unavailable) {
			t.Error(err)
			return
		}
		for i, target := range s.req.GetTargets() {
			if want := l.at(target); err == nil && (!maps.Equal(s.copies[i], want) || target.GetRevision() < reached[i]) {
				t.Errorf("target %d at revision %d, after %d: got %v, want %v", i, target.GetRevision(), reached[i], s.copies[i], want)
				return
			}
			reached[i] = max(reached[i], target.GetRevision())
		}
		if err != nil || r.IntN(5) == 0 {
			if target := s.req.GetTargets()[r.IntN(len(reached))]; r.IntN(4) == 0 {
				target.Epoch, target.Revision = "", 0
			}
			s.open(t.Context(), h.conn)
		}
	}
}

// Clients disconnect at random while the region is written and compacted.
func TestSubscribe_Model(t *testing.T) {
	h, log := realNode(t), &writeLog{revisions: []uint64{0}, states: []map[string]string{{}}}
	var clients sync.WaitGroup
	defer clients.Wait()
	for seed := range uint64(6) {
		clients.Go(func() { log.followRandomly(t, h, rand.New(rand.NewPCG(seed, 1))) })
	}
	r := rand.New(rand.NewPCG(7, 7))
	for i := range 300 {
		if revision := log.writeRandomly(t, h, r, i); i%40 == 39 {
			h.compact(t, revision)
		}
	}
	log.mu.Lock()
	defer log.mu.Unlock()
	final := maps.Clone(log.states[len(log.states)-1])
	final["end"] = "1"
	log.revisions, log.states = append(log.revisions, h.change(t, "", "end=1")), append(log.states, final)
}
