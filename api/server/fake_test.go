//go:build integration

package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/api/core"
	"supercluster/region"
	"supercluster/region/backup"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/regioninfo"
	"supercluster/registry"
	"supercluster/test/testutil/memregion"
)

// fakeRegion adds scripted nodes and backups to an in-memory region.
type fakeRegion struct {
	*memregion.Region
	versions []record.Record // what History gives of every record; nil: what the state has

	mu         sync.Mutex
	linearized int
	// peers are further nodes and their answers on the node channel.
	peers map[string][]byte
	// call, when set, answers for them.
	call func(ctx context.Context, node string, method uint8) ([]byte, error)
	// traffic answers what other nodes are asked about their Envoys.
	traffic func(ctx context.Context, from string, payload []byte) ([]byte, error)
	// leaderless is for how long nobody has led.
	leaderless atomic.Int64
	// ask handles the requests for the leader.
	ask func(ctx context.Context, from string, payload []byte) ([]byte, error)
}

func newFakeRegion(t testing.TB) *fakeRegion {
	t.Helper()
	return &fakeRegion{Region: memregion.New(t), peers: map[string][]byte{}}
}

func (r *fakeRegion) Linearize(ctx context.Context) (record.Positions, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.linearized++
	return r.Region.Linearize(ctx)
}

func (r *fakeRegion) History(ctx context.Context, k record.Key, limit int) ([]record.Record, record.Freshness, error) {
	all, freshness, err := r.Region.History(ctx, k, limit)
	if r.versions != nil {
		all = r.versions
	}
	return all, freshness, err
}

func (r *fakeRegion) Status() regioninfo.Status {
	s := r.Region.Status()
	s.Term, s.Alarms = 3, []record.Alarm{{Kind: record.AlarmNoSpace, Replica: 1, Raised: true}}
	return s
}

func (r *fakeRegion) Nodes() []regioninfo.NodeStatus {
	return []regioninfo.NodeStatus{
		{Name: "n1", Replica: 1, Raft: "127.0.0.1:8300", GRPC: "127.0.0.1:8502", HTTP: "127.0.0.1:8500", Alive: true, Leader: true, Self: true},
		{Name: "n2", Replica: 2, Raft: "127.0.0.1:8310", GRPC: "127.0.0.1:8512", HTTP: "127.0.0.1:8510"},
	}
}

func (r *fakeRegion) Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
	if method == noderpc.Ask && node == r.Leader() && r.ask != nil {
		return r.ask(ctx, "n1", payload)
	}
	if (method == noderpc.Traffic || method == noderpc.Applied || method == noderpc.Preview) && r.traffic != nil {
		return r.traffic(ctx, "n1", payload)
	}
	if r.call != nil {
		return r.call(ctx, node, method)
	}
	answer, ok := r.peers[node]
	if !ok || method != noderpc.Proxies {
		<-ctx.Done() // a node that does not answer
		return nil, ctx.Err()
	}
	return answer, nil
}

func (r *fakeRegion) Backup(ctx context.Context, w io.Writer, version string, at time.Time) (backup.Trailer, error) {
	if err := ctx.Err(); err != nil {
		return backup.Trailer{}, err
	}
	out, err := backup.NewWriter(w, &backup.Header{Region: "dc1", RegionID: strings.Repeat("0a", 16), Version: version, Time: at})
	if err != nil {
		return backup.Trailer{}, err
	}
	for range 64 { // noise: more than the stream holds by itself
		block := make([]byte, 256<<10)
		_, _ = rand.Read(block)
		if _, err := out.Write(block); err != nil {
			return backup.Trailer{}, err
		}
	}
	return out.Close(0, [32]byte{1})
}

func (r *fakeRegion) StateHash(context.Context) (region.Hashes, error) {
	return region.Hashes{State: [32]byte{0xab}, Content: [32]byte{0xcd}, Applied: 7, Revision: 5}, nil
}

func (r *fakeRegion) Leaderless() time.Duration { return time.Duration(r.leaderless.Load()) }

func (r *fakeRegion) Alive() []string {
	alive := []string{"n1"}
	for name := range r.peers {
		alive = append(alive, name)
	}
	slices.Sort(alive)
	return alive
}

// fakeViews shows the view of a fakeRegion, always up to date unless held.
type fakeViews struct {
	r    *fakeRegion
	held atomic.Pointer[registry.View]
}

func (f *fakeViews) View() *registry.View { return cmp.Or(f.held.Load(), f.r.View()) }

// hold stops the view where it is, as on a node that is behind.
func (f *fakeViews) hold() { f.held.Store(f.View()) }

func (f *fakeViews) Wait(ctx context.Context, at record.Positions) error {
	f.held.Store(nil) // a view that is behind catches up when it is waited for
	return f.r.Wait(ctx, at)
}

// Follow reports that everything has changed, because a held view does not match the region's changes.
func (f *fakeViews) Follow(ctx context.Context, fn func(*registry.View, registry.Changes) error) error {
	return f.r.Views().Follow(ctx, func(*registry.View, registry.Changes) error { return fn(f.View(), registry.Changes{All: true}) })
}

// fakeQueue proposes nothing before Flush.
type fakeQueue struct {
	region core.Region
	mu     sync.Mutex
	queued []func()
}

func (q *fakeQueue) Submit(ctx context.Context, op record.Op, done func(record.Result, error)) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.queued = append(q.queued, func() { done(q.region.Propose(ctx, op)) })
	return nil
}

func (q *fakeQueue) Flush() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, propose := range q.queued {
		go propose()
	}
	q.queued = nil
}
