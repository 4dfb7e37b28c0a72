// Package testring provides the nodes of a region with key rings, on top of memregion,
// and a KMS that can fail. Only tests import it. Its types are safe for concurrent use.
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

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/secrets/envelope"
	"supercluster/secrets/keyring"
	"supercluster/test/testutil/memregion"
)

// Region implements the region and the views of all its nodes.
type Region struct {
	*memregion.Region

	mu    sync.Mutex
	nodes map[string]*Node
}

// NewRegion returns an empty region at the newest feature level.
func NewRegion(t testing.TB) *Region {
	t.Helper()
	return &Region{Region: memregion.NewWith(t, memregion.Config{Level: record.FeatureLevel}), nodes: map[string]*Node{}}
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
