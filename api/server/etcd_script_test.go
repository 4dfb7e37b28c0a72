//go:build integration

package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// etcdScript sends the random requests of a seed to one server, and writes down what it returns.
// Revisions are relative to the start, so two servers that behave alike have the same transcript.
type etcdScript struct {
	*rand.Rand
	t      testing.TB
	ctx    context.Context
	conn   *grpc.ClientConn
	kv     etcdpb.KVClient
	leases etcdpb.LeaseClient

	// base is the first revision, now the latest, and floor the compacted one.
	base, now, floor int64
	// requests[i] has caused outcomes[i].
	requests, outcomes []string
	leaders            map[int64]*v3electionpb.LeaderKey
	watches            scriptWatches
}

func runEtcdScript(t testing.TB, conn *grpc.ClientConn, seed uint64, steps int) *etcdScript {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	s := &etcdScript{
		Rand: rand.New(rand.NewPCG(seed, 43)), t: t, ctx: ctx, conn: conn, kv: etcdpb.NewKVClient(conn), leases: etcdpb.NewLeaseClient(conn),
		leaders: map[int64]*v3electionpb.LeaderKey{},
	}
	s.reset()
	s.openWatches()
	for range steps {
		s.step()
	}
	s.settle()
	return s
}

func (s *etcdScript) check(err error) {
	if err != nil {
		s.t.Fatalf("after %d requests: %v", len(s.requests), err)
	}
}

// reset removes all leases, keys and history.
func (s *etcdScript) reset() {
	all, err := s.leases.LeaseLeases(s.ctx, &etcdpb.LeaseLeasesRequest{})
	s.check(err)
	for _, l := range all.GetLeases() {
		_, err = s.leases.LeaseRevoke(s.ctx, &etcdpb.LeaseRevokeRequest{ID: l.GetID()})
		s.check(err)
	}
	for range 3 { // so that revisions before the first one are positive
		s.tick()
	}
	deleted, err := s.kv.DeleteRange(s.ctx, &etcdpb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	s.check(err)
	s.now = deleted.GetHeader().GetRevision()
	s.tick()
	s.base, s.floor = s.now, s.now
	_, err = s.kv.Compact(s.ctx, &etcdpb.CompactionRequest{Revision: s.now})
	s.check(err)
}

// tick moves the revision.
func (s *etcdScript) tick() {
	resp, err := s.kv.Put(s.ctx, &etcdpb.PutRequest{Key: []byte("~")})
	s.check(err)
	s.now = resp.GetHeader().GetRevision()
}

// text prints a message without what must differ between servers.
func (s *etcdScript) text(m protoreflect.Message) string {
	var parts []string
	for i, fields := 0, m.Descriptor().Fields(); i < fields.Len(); i++ {
		f := fields.Get(i)
		switch name := string(f.Name()); {
		case !m.Has(f) || name == "member_id" || name == "raft_term":
		case name == "cluster_id":
			parts = append(parts, "cluster")
		case f.IsList():
			for j, list := 0, m.Get(f).List(); j < list.Len(); j++ {
				parts = append(parts, name+":"+s.value(f, list.Get(j)))
			}
		default:
			parts = append(parts, name+":"+s.value(f, m.Get(f)))
		}
	}
	return "{" + strings.Join(parts, " ") + "}"
}

func (s *etcdScript) value(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch name := string(f.Name()); {
	case f.Kind() == protoreflect.MessageKind:
		return s.text(v.Message())
	case f.Kind() == protoreflect.BytesKind:
		return fmt.Sprintf("%q", v.Bytes())
	case (strings.HasSuffix(name, "revision") || name == "rev") && v.Int() > 0:
		return fmt.Sprint("@", v.Int()-s.base)
	default:
		return v.String()
	}
}

func (s *etcdScript) note(req, resp proto.Message, err error) {
	outcome := grpcstatus.Code(err).String() + ": " + grpcstatus.Convert(err).Message()
	if err == nil {
		outcome = s.text(resp.ProtoReflect())
	}
	if r, ok := resp.(interface{ GetHeader() *etcdpb.ResponseHeader }); ok && err == nil {
		s.now = max(s.now, r.GetHeader().GetRevision())
	}
	s.requests = append(s.requests, string(req.ProtoReflect().Descriptor().Name())+s.text(req.ProtoReflect()))
	s.outcomes = append(s.outcomes, outcome)
}

// scripted makes a call and notes it. adjust removes what etcd leaves unspecified.
func scripted[Req, Resp proto.Message](s *etcdScript, call func(context.Context, Req, ...grpc.CallOption) (Resp, error), req Req, adjust ...func(Resp)) {
	resp, err := call(s.ctx, req)
	for i := 0; err == nil && i < len(adjust); i++ {
		adjust[i](resp)
	}
	s.note(req, resp, err)
}

func oneOf[T any](s *etcdScript, choices ...T) T { return choices[s.IntN(len(choices))] }

func (s *etcdScript) oneIn(n int) bool { return s.IntN(n) == 0 }

// key returns one of few keys. With more than 12, etcd's sort would not be stable.
func (s *etcdScript) key() []byte {
	if s.oneIn(150) {
		return nil
	}
	return []byte(oneOf(s, "\x00", "a", "a\x00", "a/b", "b", "c", "\xff"))
}

func (s *etcdScript) end() []byte {
	return oneOf(s, nil, nil, nil, []byte{0}, []byte("a0"), []byte("\xff\xff"), s.key())
}

func (s *etcdScript) data() []byte { return []byte(oneOf(s, "", "1", "2", "\x00\xff")) }
func (s *etcdScript) lease() int64 { return oneOf[int64](s, 1, 0x2a, -3) }

func (s *etcdScript) revision() int64 {
	return oneOf(s, s.now, s.now-s.Int64N(min(s.now-s.base, 8)+1), s.floor+s.Int64N(s.now-s.floor+1), s.floor, oneOf(s, s.floor-1, s.now+1, -1, -2))
}

// rarely returns a value once in n times, and otherwise zero.
func rarely[T any](s *etcdScript, n int, value T) (zero T) {
	if s.oneIn(n) {
		return value
	}
	return zero
}

func (s *etcdScript) rangeRequest() *etcdpb.RangeRequest {
	return &etcdpb.RangeRequest{
		Key: s.key(), RangeEnd: s.end(), Limit: rarely(s, 2, s.Int64N(5)-1), Revision: rarely(s, 5, s.revision()),
		SortOrder:    etcdpb.RangeRequest_SortOrder(cmp.Or(rarely[int32](s, 100, 3), s.Int32N(3))),
		SortTarget:   etcdpb.RangeRequest_SortTarget(cmp.Or(rarely[int32](s, 100, 5), s.Int32N(5))),
		Serializable: s.oneIn(3), KeysOnly: s.oneIn(4), CountOnly: s.oneIn(8),
		MinModRevision: rarely(s, 10, s.revision()), MaxModRevision: rarely(s, 10, s.revision()),
		MinCreateRevision: rarely(s, 10, s.revision()), MaxCreateRevision: rarely(s, 10, s.revision()),
	}
}

func (s *etcdScript) putRequest() *etcdpb.PutRequest {
	p := &etcdpb.PutRequest{Key: s.key(), PrevKv: s.oneIn(2), IgnoreValue: s.oneIn(12), IgnoreLease: s.oneIn(12)}
	if !p.GetIgnoreValue() || s.oneIn(8) {
		p.Value = s.data()
	}
	if !p.GetIgnoreLease() || s.oneIn(3) {
		p.Lease = rarely(s, 4, s.lease())
	}
	return p
}

func (s *etcdScript) compare() *etcdpb.Compare {
	c := &etcdpb.Compare{Key: s.key(), RangeEnd: rarely(s, 3, s.end()), Result: etcdpb.Compare_CompareResult(cmp.Or(rarely[int32](s, 30, 4), s.Int32N(4)))}
	c.Target = etcdpb.Compare_CompareTarget(cmp.Or(rarely[int32](s, 30, 5), s.Int32N(5)))
	switch cmp.Or(rarely(s, 20, etcdpb.Compare_MOD), c.GetTarget()) {
	case etcdpb.Compare_VERSION:
		c.TargetUnion = &etcdpb.Compare_Version{Version: s.Int64N(4) - 1}
	case etcdpb.Compare_CREATE:
		c.TargetUnion = &etcdpb.Compare_CreateRevision{CreateRevision: rarely(s, 2, s.revision())}
	case etcdpb.Compare_MOD:
		c.TargetUnion = &etcdpb.Compare_ModRevision{ModRevision: rarely(s, 2, s.revision())}
	case etcdpb.Compare_VALUE:
		c.TargetUnion = &etcdpb.Compare_Value{Value: s.data()}
	default:
		c.TargetUnion = &etcdpb.Compare_Lease{Lease: rarely(s, 2, s.lease())}
	}
	return c
}

// txnRequest avoids the transactions in which etcd overlooks that a key changes twice: those with a
// delete that has no upper end, or that is in a nested transaction after another.
func (s *etcdScript) txnRequest(depth int, deletes bool) *etcdpb.TxnRequest {
	t := &etcdpb.TxnRequest{Success: s.ops(depth, deletes), Failure: s.ops(depth, deletes)}
	for range oneOf(s, 0, 1, 1, 2) + rarely(s, 40, 124+s.IntN(4)) {
		t.Compare = append(t.Compare, s.compare())
	}
	return t
}

func (s *etcdScript) ops(depth int, deletes bool) (list []*etcdpb.RequestOp) {
	nestedDeletes := deletes
	for range s.IntN(4) {
		op := &etcdpb.RequestOp{}
		switch n := s.IntN(200); {
		case n < 70:
			op.Request = &etcdpb.RequestOp_RequestPut{RequestPut: s.putRequest()}
		case n < 95 && deletes:
			end := oneOf(s, nil, nil, []byte("a0"), []byte("b"), []byte("\xff\xff"))
			op.Request = &etcdpb.RequestOp_RequestDeleteRange{RequestDeleteRange: &etcdpb.DeleteRangeRequest{Key: s.key(), RangeEnd: end, PrevKv: s.oneIn(2)}}
		case n < 130 && depth < 2:
			op.Request, nestedDeletes = &etcdpb.RequestOp_RequestTxn{RequestTxn: s.txnRequest(depth+1, nestedDeletes)}, false
		case n < 199:
			op.Request = &etcdpb.RequestOp_RequestRange{RequestRange: s.rangeRequest()}
		}
		list = append(list, op)
	}
	return list
}

func (s *etcdScript) step() {
	switch n := s.IntN(100); {
	case n < 22:
		scripted(s, s.kv.Put, s.putRequest())
	case n < 36:
		scripted(s, s.kv.Range, s.rangeRequest())
	case n < 39:
		s.rangeStream()
	case n < 42:
		scripted(s, s.kv.DeleteRange, &etcdpb.DeleteRangeRequest{Key: s.key(), RangeEnd: s.end(), PrevKv: s.oneIn(2)})
	case n < 70:
		scripted(s, s.kv.Txn, s.txnRequest(0, true))
	case n < 83:
		s.leaseStep()
	case n < 90:
		s.lockStep()
	case n < 92:
		s.settle() // a watcher that is behind would be canceled, or not, by chance
		req := &etcdpb.CompactionRequest{Revision: s.revision(), Physical: s.oneIn(2)}
		scripted(s, s.kv.Compact, req, func(*etcdpb.CompactionResponse) { s.floor = req.GetRevision() })
	case n < 98:
		s.createWatcher()
	default:
		s.cancelWatcher()
	}
}

// rangeStream notes the merged chunks, because their size is up to the server.
func (s *etcdScript) rangeStream() {
	req, merged := s.rangeRequest(), &etcdpb.RangeStreamResponse{}
	if !s.oneIn(5) || req.GetSortOrder() == etcdpb.RangeRequest_NONE {
		req.SortOrder, req.SortTarget = req.GetSortOrder()%2, etcdpb.RangeRequest_KEY
	}
	stream, err := s.kv.RangeStream(s.ctx, req)
	for err == nil {
		var chunk *etcdpb.RangeStreamResponse
		if chunk, err = stream.Recv(); err == nil {
			proto.Merge(merged, chunk)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	s.note(req, merged, err)
}

func (s *etcdScript) leaseStep() {
	switch id := s.lease(); s.IntN(8) {
	case 0, 1, 2:
		scripted(s, s.leases.LeaseGrant, &etcdpb.LeaseGrantRequest{ID: id, TTL: oneOf[int64](s, 600, 600, 365*24*3600, 9_000_000_001)})
	case 3:
		scripted(s, s.leases.LeaseRevoke, &etcdpb.LeaseRevokeRequest{ID: oneOf(s, id, id, 0)})
	case 4, 5:
		scripted(s, s.leases.LeaseTimeToLive, &etcdpb.LeaseTimeToLiveRequest{ID: id, Keys: !s.oneIn(3)}, func(r *etcdpb.LeaseTimeToLiveResponse) {
			slices.SortFunc(r.GetKeys(), bytes.Compare)
			if used := r.GetGrantedTTL() - r.GetTTL(); r.GetTTL() > 0 && used >= 0 && used < 300 {
				r.TTL = r.GetGrantedTTL()
			}
		})
	case 6:
		scripted(s, s.leases.LeaseLeases, &etcdpb.LeaseLeasesRequest{}, func(r *etcdpb.LeaseLeasesResponse) {
			slices.SortFunc(r.GetLeases(), func(a, b *etcdpb.LeaseStatus) int { return cmp.Compare(a.GetID(), b.GetID()) })
		})
	default:
		stream, err := s.leases.LeaseKeepAlive(s.ctx)
		s.check(err)
		requests := []*etcdpb.LeaseKeepAliveRequest{{ID: id}, {ID: s.lease()}, {}}
		for _, req := range requests {
			s.check(stream.Send(req))
		}
		s.check(stream.CloseSend())
		for _, req := range append(requests, &etcdpb.LeaseKeepAliveRequest{}) {
			resp, err := stream.Recv()
			s.note(req, resp, err)
		}
	}
}

// lockStep uses one name for each lease, so that no call waits.
func (s *etcdScript) lockStep() {
	locks, elections, id := v3lockpb.NewLockClient(s.conn), v3electionpb.NewElectionClient(s.conn), s.lease()
	name := fmt.Appendf(nil, "l%d", id)
	switch s.IntN(7) {
	case 0:
		scripted(s, locks.Lock, &v3lockpb.LockRequest{Name: name, Lease: id})
	case 1:
		scripted(s, locks.Unlock, &v3lockpb.UnlockRequest{Key: s.leaders[id].GetKey()})
	case 2, 3:
		scripted(s, elections.Campaign, &v3electionpb.CampaignRequest{Name: name, Lease: id, Value: s.data()}, func(r *v3electionpb.CampaignResponse) {
			s.leaders[id], r.Header = r.GetLeader(), nil // etcd's header can precede the write of the value
		})
		scripted(s, elections.Leader, &v3electionpb.LeaderRequest{Name: name})
	case 4:
		scripted(s, elections.Proclaim, &v3electionpb.ProclaimRequest{Leader: s.leaders[id], Value: s.data()})
	case 5:
		scripted(s, elections.Resign, &v3electionpb.ResignRequest{Leader: s.leaders[id]})
	default:
		scripted(s, elections.Leader, &v3electionpb.LeaderRequest{Name: name})
	}
}

// scriptWatches is the watch stream of a script.
type scriptWatches struct {
	stream    etcdpb.Watch_WatchClient
	responses chan *etcdpb.WatchResponse
	open      []*scriptWatcher
}

type scriptWatcher struct {
	id  int64
	req *etcdpb.WatchCreateRequest
	// received has the events since the last call of settle, however the server has grouped them.
	received etcdpb.WatchResponse
}

func (s *etcdScript) openWatches() {
	w := &s.watches
	var err error
	w.stream, err = etcdpb.NewWatchClient(s.conn).Watch(s.ctx)
	s.check(err)
	w.responses = make(chan *etcdpb.WatchResponse)
	go func() {
		defer close(w.responses)
		for resp, err := w.stream.Recv(); err == nil; resp, err = w.stream.Recv() {
			select {
			case w.responses <- resp:
			case <-s.ctx.Done():
			}
		}
	}()
	s.watch(&etcdpb.WatchCreateRequest{RangeEnd: []byte{0}, PrevKv: true}) // it stays, so that progress is answered
}

// await collects events until another response satisfies a condition. It returns nil if timeout comes first.
func (s *etcdScript) await(timeout <-chan time.Time, wanted func(*etcdpb.WatchResponse) bool) *etcdpb.WatchResponse {
	for {
		select {
		case <-timeout:
			return nil
		case resp, open := <-s.watches.responses:
			if !open {
				s.t.Fatalf("the watch stream has ended after %d requests", len(s.requests))
			}
			if len(resp.GetEvents()) == 0 && wanted(resp) {
				return resp
			}
			s.collect(resp)
		}
	}
}

func (s *etcdScript) collect(resp *etcdpb.WatchResponse) {
	for _, e := range resp.GetEvents() {
		i := slices.IndexFunc(s.watches.open, func(w *scriptWatcher) bool { return w.id == resp.GetWatchId() })
		if i < 0 {
			s.t.Fatalf("an event for no watcher: %v", resp)
		}
		// etcd can leak the preceding version to other watchers, and omits it at the compacted revision.
		w := s.watches.open[i]
		if !w.req.GetPrevKv() || e.GetKv().GetModRevision() == s.floor {
			e.PrevKv = nil
		}
		w.received.Events = append(w.received.Events, e)
	}
}

// settle notes the events of every watcher up to a new revision.
func (s *etcdScript) settle() {
	for s.tick(); slices.ContainsFunc(s.watches.open, func(w *scriptWatcher) bool { return w.req.GetStartRevision() > s.now }); {
		s.tick()
	}
	for answered := false; !answered; { // etcd drops the request while a watcher is behind
		s.check(s.watches.stream.Send(&etcdpb.WatchRequest{RequestUnion: &etcdpb.WatchRequest_ProgressRequest{ProgressRequest: &etcdpb.WatchProgressRequest{}}}))
		answered = nil != s.await(time.After(20*time.Millisecond), func(r *etcdpb.WatchResponse) bool {
			return r.GetWatchId() == -1 && !r.GetCreated() && r.GetHeader().GetRevision() == s.now
		})
	}
	for _, w := range s.watches.open {
		s.note(w.req, &w.received, nil)
		w.received.Reset()
	}
}

func (s *etcdScript) createWatcher() {
	if len(s.watches.open) > 4 {
		s.cancelWatcher()
	}
	req := &etcdpb.WatchCreateRequest{
		Key: s.key(), RangeEnd: s.end(), StartRevision: rarely(s, 2, oneOf(s, s.revision(), s.revision(), s.now+3)),
		WatchId: rarely(s, 3, s.Int64N(12)), PrevKv: s.oneIn(2), Fragment: s.oneIn(4),
	}
	for range rarely(s, 3, 1+s.IntN(2)) {
		req.Filters = append(req.Filters, etcdpb.WatchCreateRequest_FilterType(s.Int32N(3)))
	}
	s.watch(req)
}

func (s *etcdScript) watch(req *etcdpb.WatchCreateRequest) {
	s.check(s.watches.stream.Send(&etcdpb.WatchRequest{RequestUnion: &etcdpb.WatchRequest_CreateRequest{CreateRequest: req}}))
	resp := s.await(nil, (*etcdpb.WatchResponse).GetCreated)
	switch s.note(req, resp, nil); {
	case resp.GetCanceled():
	case req.GetStartRevision() != 0 && req.GetStartRevision() < s.floor:
		s.note(req, s.await(nil, func(r *etcdpb.WatchResponse) bool { return r.GetCompactRevision() != 0 }), nil)
		s.sendCancel(resp.GetWatchId()) // etcd reserves the ID until then
	default:
		s.watches.open = append(s.watches.open, &scriptWatcher{id: resp.GetWatchId(), req: req})
	}
}

func (s *etcdScript) sendCancel(id int64) *etcdpb.WatchCancelRequest {
	req := &etcdpb.WatchCancelRequest{WatchId: id}
	s.check(s.watches.stream.Send(&etcdpb.WatchRequest{RequestUnion: &etcdpb.WatchRequest_CancelRequest{CancelRequest: req}}))
	return req
}

func (s *etcdScript) cancelWatcher() {
	s.sendCancel(999) // which is not answered
	if len(s.watches.open) == 1 {
		return
	}
	s.settle()
	i := 1 + s.IntN(len(s.watches.open)-1)
	req := s.sendCancel(s.watches.open[i].id)
	s.note(req, s.await(nil, func(r *etcdpb.WatchResponse) bool { return r.GetCanceled() && r.GetWatchId() == req.GetWatchId() }), nil)
	s.watches.open = slices.Delete(s.watches.open, i, i+1)
}
