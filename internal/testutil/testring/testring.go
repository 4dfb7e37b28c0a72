// Package testring provides the nodes of a region with key rings, over the real state machine in
// memory, and a KMS that can fail. Only tests import it. Its types are safe for concurrent use.
package testring

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/secrets/envelope"
	"supercluster/secrets/keyring"
)

// Region implements the region and the views of all its nodes.
type Region struct {
	// Intercept, if set, replaces Propose. apply applies the operation.
	Intercept atomic.Pointer[func(op record.Op, apply func() (record.Result, error)) (record.Result, error)]

	mu    sync.Mutex
	rows  *state.Memory
	view  *registry.View
	index uint64
	nodes map[string]*Node
}

// NewRegion returns an empty region at the newest feature level.
func NewRegion(t testing.TB) *Region {
	t.Helper()
	r := &Region{rows: state.NewMemory(), view: registry.Empty("dc1"), nodes: map[string]*Node{}}
	r.Do(t, record.Op{Type: record.OpIdentity, Identity: &record.Identity{RegionID: [16]byte{1}, Name: "dc1"}}, nil)
	r.Do(t, record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.FeatureLevel}}, nil)
	return r
}

// Do applies an operation that was built without an error, and must succeed.
func (r *Region) Do(t testing.TB, op record.Op, err error) {
	t.Helper()
	if err == nil {
		_, err = r.apply(op)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Propose applies an operation.
func (r *Region) Propose(_ context.Context, op record.Op) (record.Result, error) {
	if intercept := r.Intercept.Load(); intercept != nil {
		return (*intercept)(op, func() (record.Result, error) { return r.apply(op) })
	}
	return r.apply(op)
}

func (r *Region) apply(op record.Op) (record.Result, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	entry := &record.Entry{Replica: 1, Boot: 1, Sequence: r.index + 1, Time: time.Now().UnixNano(), Ops: []record.Op{op}}
	if _, err := record.AppendEntry(nil, entry); err != nil { // it enforces the size of an entry
		return record.Result{}, err
	}
	r.index++
	out, err := state.Apply(r.rows, r.index, entry)
	if err != nil {
		return record.Result{}, err
	}
	r.view, _ = r.view.Next(out.Commits)
	return out.Results[0], out.Results[0].Fault(&op)
}

// Get reads a record.
func (r *Region) Get(_ context.Context, k record.Key, revision uint64, _ record.Level) (record.Record, bool, record.Freshness, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rec, found, err := state.Get(r.rows, k, revision)
	return rec, found, record.Freshness{}, err
}

// Range reads records.
func (r *Region) Range(_ context.Context, rng record.Range, revision uint64, _ record.Level) (record.RangeResult, record.Freshness, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	res, err := state.ReadRange(r.rows, rng, revision)
	return res, record.Freshness{}, err
}

// All returns the records of a kind.
func (r *Region) All(t testing.TB, kind record.Kind) (all []record.Record) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := state.Load(r.rows, []record.Kind{kind}, func(rec record.Record) error { all = append(all, rec); return nil }); err != nil {
		t.Fatal(err)
	}
	return all
}

// Linearize has nothing to wait for.
func (r *Region) Linearize(context.Context) (record.Positions, error) { return r.View().At(), nil }

// Wait has nothing to wait for.
func (r *Region) Wait(ctx context.Context, _ record.Positions) error { return ctx.Err() }

// View returns the current view.
func (r *Region) View() *registry.View {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.view
}

// Node is a member of a Region.
type Node struct {
	*keyring.Ring
	// Down hides the node from the others.
	Down atomic.Bool
	// Changes counts the calls of keyring.Config.Changed.
	Changes atomic.Int64

	name   string
	region *Region
	keys   atomic.Pointer[keyring.Keys]
}

// Start starts a node with an empty memory. It replaces a node of the same name.
func (r *Region) Start(name string, keys keyring.Keys, adjust ...func(*keyring.Config)) *Node {
	n := &Node{name: name, region: r}
	n.SetKeys(keys)
	cfg := keyring.Config{
		Region: r, Load: func() keyring.Keys { return *n.keys.Load() }, Node: name, Peers: n, View: r.View, Changed: func() { n.Changes.Add(1) },
	}
	for _, fn := range adjust {
		fn(&cfg)
	}
	n.Ring = keyring.New(cfg)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodes[name] = n
	return n
}

// SetKeys changes what the files and settings of the node contain.
func (n *Node) SetKeys(keys keyring.Keys) { n.keys.Store(&keys) }

// Others implements keyring.Peers.
func (n *Node) Others() (up, down []string) {
	n.region.mu.Lock()
	defer n.region.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(n.region.nodes)) {
		if n.region.nodes[name].Down.Load() {
			down = append(down, name)
		} else if name != n.name {
			up = append(up, name)
		}
	}
	return up, down
}

// Call implements keyring.Peers.
func (n *Node) Call(ctx context.Context, node string, _ uint8, payload []byte) ([]byte, error) {
	n.region.mu.Lock()
	other := n.region.nodes[node]
	n.region.mu.Unlock()
	return other.Handle(ctx, n.name, payload)
}

// NewKey returns the key of a new key file.
func NewKey() *envelope.Key {
	key, _ := envelope.Parse(envelope.NewKey(keyring.Random)) // it is well-formed
	return key
}

// KMS implements keyring.KMS.
type KMS struct {
	Down  atomic.Bool
	Calls atomic.Int64

	plain sync.Map
}

// Name identifies the key.
func (*KMS) Name() string { return "transit:test/key" }

// Renew does nothing.
func (*KMS) Renew(context.Context) error { return nil }

func (k *KMS) call() error {
	if k.Calls.Add(1); k.Down.Load() {
		return fault.New(fault.Unavailable, "the KMS is down").WithHint("start it")
	}
	return nil
}

// Encrypt returns a random reference to the plain text.
func (k *KMS) Encrypt(_ context.Context, plain []byte) ([]byte, error) {
	id := keyring.Random()
	k.plain.Store(string(id[:]), bytes.Clone(plain))
	return id[:], k.call()
}

// Decrypt returns the plain text of a reference.
func (k *KMS) Decrypt(_ context.Context, encrypted []byte) ([]byte, error) {
	stored, _ := k.plain.Load(string(encrypted))
	plain, _ := stored.([]byte)
	return plain, k.call()
}

// WantError fails the test unless an error has a kind and contains a text.
func WantError(t testing.TB, err error, kind fault.Kind, text string) {
	t.Helper()
	if !fault.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error of the kind %s with %q", err, kind, text)
	}
}

// Pin returns a copy of the rows.
func (r *Region) Pin() (rows state.Reader, release func(), err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rows.Snapshot(), func() {}, nil
}
