// Package fakeserver is a fake server for the tests of the Go client. It serves subscriptions,
// secrets and registrations over gRPC, and can fail in the ways that a real region does. It is safe for
// concurrent use.
package fakeserver

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
)

// Name is the name of the region.
const Name = "dc1"

type key struct{ kind, name string }

type commit struct {
	kind    string
	entries []*pb.TargetEntry
}

// Region holds the records and their history.
type Region struct {
	// Chunk, if positive, splits each response into messages with that many entries.
	Chunk atomic.Int64
	// Loads counts the requests with once, Streams the others, and Open the streams that are open.
	Loads, Streams, Open atomic.Int64
	// Registry receives registrations.
	Registry Registry

	mu      sync.Mutex
	records map[key]*pb.TargetEntry
	// history[i] has the revision i+1.
	history   []commit
	compacted uint64
	epoch     int
	denied    map[string]bool
	secrets   map[string]*pb.RevealSecretResponse
	// changed is closed and replaced by each commit, and broken by each call of Break.
	changed, broken chan struct{}
	last            *pb.SubscribeRequest
}

// New returns an empty region.
func New() *Region {
	return &Region{
		records: map[key]*pb.TargetEntry{}, history: make([]commit, 1), denied: map[string]bool{},
		secrets: map[string]*pb.RevealSecretResponse{}, changed: make(chan struct{}), broken: make(chan struct{}),
	}
}

// JSON returns an entry for Commit.
func JSON(name, value string) *pb.TargetEntry {
	return &pb.TargetEntry{Name: name, Format: "json", Value: value}
}

// Put writes a config entry in JSON and returns the revision.
func (r *Region) Put(name, value string) uint64 { return r.Commit("config", JSON(name, value)) }

// Delete deletes a record and returns the revision.
func (r *Region) Delete(kind, name string) uint64 {
	return r.Commit(kind, &pb.TargetEntry{Name: name, Deleted: true})
}

// Commit applies entries in one revision, which it returns. It takes ownership of them.
func (r *Region) Commit(kind string, entries ...*pb.TargetEntry) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history = append(r.history, commit{kind, entries})
	for _, e := range entries {
		e.Revision = r.revision()
	}
	r.apply(commit{kind, entries})
	close(r.changed)
	r.changed = make(chan struct{})
	return r.revision()
}

func (r *Region) apply(c commit) {
	for _, e := range c.entries {
		if r.records[key{c.kind, e.GetName()}] = e; e.GetDeleted() {
			delete(r.records, key{c.kind, e.GetName()})
		}
	}
}

func (r *Region) revision() uint64 { return uint64(len(r.history)) }

func (r *Region) epochName() string { return "epoch." + strconv.Itoa(r.epoch) }

// Compact makes the history unavailable to new streams.
func (r *Region) Compact() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.compacted = r.revision()
}

// Restore returns to an earlier revision in a new epoch, and ends all streams.
func (r *Region) Restore(revision uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history, r.compacted = r.history[:revision], 0
	r.epoch++
	clear(r.records)
	for _, c := range r.history {
		r.apply(c)
	}
	r.breakStreams()
}

// Break ends all streams with the kind unavailable.
func (r *Region) Break() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.breakStreams()
}

func (r *Region) breakStreams() {
	close(r.broken)
	r.broken = make(chan struct{})
}

// Deny sets whether new streams reject the targets that contain a name, and whether the secret of
// that name cannot be revealed.
func (r *Region) Deny(name string, denied bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.denied[name] = denied
}

// LastRequest returns the last request that did not set once.
func (r *Region) LastRequest() *pb.SubscribeRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// Server is one server of a region.
type Server struct {
	pb.UnimplementedSubscriptionServiceServer
	pb.UnimplementedSecretServiceServer
	// Address is the host and port.
	Address string
	// Down makes new calls fail as those to a stopped server do, and Silent makes them hang. The
	// server keeps its port, so no other process can take it.
	Down, Silent atomic.Bool
	// Sealed makes RevealSecret fail, and Reveals counts its calls.
	Sealed  atomic.Bool
	Reveals atomic.Int64
	// Token, if set, is the only token that new calls can use.
	Token atomic.Pointer[string]
	// SourceAgeMS, if set, is the source age that each message reports for the first target.
	SourceAgeMS atomic.Pointer[uint64]
	// AgeMS is the age that messages report.
	AgeMS atomic.Uint64
	// Replay, if positive, is the duration for which a new stream is behind. It starts with a message
	// without updates.
	Replay atomic.Int64
	region *Region
}

// Serve starts a server that stops at the end of the test.
func (r *Region) Serve(t testing.TB, options ...grpc.ServerOption) *Server {
	t.Helper()
	s, g := &Server{region: r}, grpc.NewServer(options...)
	pb.RegisterSubscriptionServiceServer(g, s)
	pb.RegisterSecretServiceServer(g, s)
	pb.RegisterRegistryServiceServer(g, &r.Registry)
	pb.RegisterTenantServiceServer(g, &r.Registry)
	s.Address = testgrpc.Serve(t, g).String()
	return s
}

// Region returns the region of the server.
func (s *Server) Region() *Region { return s.region }

// Stop sets Down and ends the streams of the region.
func (s *Server) Stop() {
	s.Down.Store(true)
	s.region.Break()
}
