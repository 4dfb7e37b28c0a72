package store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/memregion"
	"supercluster/test/testutil/testlog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// memoryRegion records what is proposed to a region.
type memoryRegion struct {
	*memregion.Region
	// entries has every encoded entry.
	entries testlog.Buffer
}

func newRegion(t *testing.T) *memoryRegion {
	return &memoryRegion{Region: memregion.NewWith(t, memregion.Config{Level: record.FeatureLevel})}
}

func (r *memoryRegion) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	encoded, err := record.AppendEntry(nil, &record.Entry{Replica: 1, Boot: 1, Sequence: 1, Ops: []record.Op{op}})
	if err != nil {
		return record.Result{}, err
	}
	_, _ = r.entries.Write(encoded)
	return r.Region.Propose(ctx, op)
}

// maskedKeys hides a data key with a mask that ignores the binding, so that tests see what the store
// itself binds.
type maskedKeys struct{ sealed atomic.Bool }

func (k *maskedKeys) Wrap(_ context.Context, tenant string, key, _ []byte) (uint64, []byte, error) {
	if k.sealed.Load() {
		return 0, nil, fault.New(fault.Sealed, "the node is sealed")
	}
	mask, out := sha256.Sum256([]byte(tenant)), bytes.Clone(key)
	for i := range out {
		out[i] ^= mask[i%len(mask)]
	}
	return 1, out, nil
}

func (k *maskedKeys) Unwrap(ctx context.Context, tenant string, _ uint64, wrapped, binding []byte) ([]byte, error) {
	_, key, err := k.Wrap(ctx, tenant, wrapped, binding)
	return key, err
}

// node is a Store with shortcuts for tests.
type node struct {
	*Store
	t      *testing.T
	region *memoryRegion
	keys   *maskedKeys
}

func newNode(t *testing.T, r *memoryRegion) *node {
	keys := &maskedKeys{}
	return &node{New(r, r, keys), t, r, keys}
}

func named(name string) registry.Ref { return registry.RefTo(record.KindSecret, "", "", name) }

func text(password string) *pb.SecretValue {
	return &pb.SecretValue{Fields: map[string]string{"password": password}}
}

func adding(value *pb.SecretValue) func(*Draft) error {
	return func(d *Draft) error {
		_, err := d.Add(value)
		return err
	}
}

func (n *node) try(name string, edit func(*Draft) error) error {
	_, _, err := n.Update(n.t.Context(), Change{Ref: named(name), Edit: edit})
	return err
}

func (n *node) edit(name string, edit func(*Draft) error) {
	n.t.Helper()
	if err := n.try(name, edit); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) read(name string, version uint64) (*pb.SecretValue, error) {
	value, _, err := n.Read(n.t.Context(), n.region.View(), named(name), version)
	return value, err
}

func (n *node) stored(name string) *pb.Secret {
	if m, ok := n.region.View().Secret(named(name).NamespaceKey, name); ok {
		return m.Message
	}
	return nil
}

// records returns the encrypted versions of a secret.
func (n *node) records(name string) []record.Record {
	n.t.Helper()
	key, err := registry.ResourceKey(n.region.View(), named(name))
	if err != nil {
		n.t.Fatal(err)
	}
	res, _, err := n.region.Range(n.t.Context(), registry.SecretValues(key), 0, record.LevelLocal)
	if err != nil {
		n.t.Fatal(err)
	}
	return res.Records
}

func wantKind(t *testing.T, err error, kind fault.Kind) {
	t.Helper()
	if !fault.Is(err, kind) {
		t.Fatalf("got %v, want an error of the kind %s", err, kind)
	}
}
