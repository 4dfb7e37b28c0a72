package testxds

import (
	"context"
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/memregion"
)

// TB is the common part of *testing.T, *testing.B and *rapid.T.
type TB = memregion.TB

// Registry writes records directly to the view of an in-memory region, so a test can also create invalid and imported ones.
type Registry struct {
	views memregion.Views

	mu      sync.Mutex
	pending registry.Changes
}

// NewRegistry returns the registry of the region dc1, with the default tenant and namespace.
func NewRegistry(t TB) *Registry {
	t.Helper()
	return &Registry{views: memregion.New(t).Views()}
}

func (r *Registry) AddTenant(t TB, name string, id uint32) {
	t.Helper()
	r.Put(t, record.Key{Kind: record.KindTenant, Name: name}, id, &pb.Tenant{Name: name})
}

func (r *Registry) AddNamespace(t TB, tenant uint32, name string, id uint32) {
	t.Helper()
	r.Put(t, record.Key{Kind: record.KindNamespace, Tenant: tenant, Name: name}, id, &pb.Namespace{Name: name})
}

func (r *Registry) Put(t TB, k record.Key, id uint32, m proto.Message) {
	t.Helper()
	value, err := proto.Marshal(m)
	if err != nil {
		t.Fatalf("marshal: %v", err)
	}
	r.commit(record.Event{Type: record.EventPut, Record: record.Record{
		Key: k, Value: value, Attributes: record.Attributes{Flags: uint64(id)},
	}})
}

// commit applies events as one revision of their shard.
func (r *Registry) commit(events ...record.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending.Merge(r.views.Inject(events...))
}

// Write applies a registry operation without its conditions.
func (r *Registry) Write(t TB, op record.Op, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("write: %v", err)
	}
	var events []record.Event
	for _, o := range op.Txn.Then {
		switch o.Type {
		case record.TxnPut:
			events = append(events, record.Event{Type: record.EventPut, Record: record.Record{
				Key: o.Key, Value: o.Value, Attributes: o.Attributes,
			}})
		case record.TxnDelete:
			events = append(events, record.Event{Type: record.EventDelete, Record: record.Record{Key: o.Key, Deleted: true}})
		case record.TxnDeleteRange: // checks: none of these tests' instances has stale ones
		}
	}
	r.commit(events...)
}

func (r *Registry) View() *registry.View { return r.views.View() }

// TakeChanges returns the changes since its previous call, for tests that publish explicitly.
func (r *Registry) TakeChanges() (c registry.Changes) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, r.pending = r.pending, registry.Changes{}
	return c
}

// Clone returns an independent registry with the same records and revisions.
func (r *Registry) Clone(t TB) *Registry {
	clone := NewRegistry(t)
	for _, c := range r.views.Commits()[len(clone.views.Commits()):] {
		clone.commit(c.Events...)
	}
	return clone
}

func (r *Registry) Follow(ctx context.Context, fn func(*registry.View, registry.Changes) error) error {
	return r.views.Follow(ctx, fn)
}

// Register writes an instance of a service. port is also its id.
func (r *Registry) Register(t TB, service string, port int, edit ...func(*pb.Instance)) {
	t.Helper()
	in := &pb.Instance{Service: service, Id: fmt.Sprint(port), Address: "127.0.0.1", Port: uint32(port)}
	for _, e := range edit {
		e(in)
	}
	op, _, err := registry.RegisterOp(r.View(), in, registry.Write{})
	r.Write(t, op, err)
}

// Imported writes an instance of the region with alias 2, as an import would.
func (r *Registry) Imported(t TB, service string, port int) {
	t.Helper()
	r.Put(t, ForeignKey(service, port), 0, &pb.Instance{Address: "127.0.0.1", Port: uint32(port)})
}

func (r *Registry) Unimported(service string, port int) {
	r.commit(record.Event{Type: record.EventDelete, Record: record.Record{Key: ForeignKey(service, port), Deleted: true}})
}

func ForeignKey(service string, port int) record.Key {
	return record.Key{
		Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindInstance, Scope: 2, Name: registry.InstanceName(service, fmt.Sprint(port)),
	}
}

func Draining(in *pb.Instance) { in.Draining = true }

func (r *Registry) Deregister(t TB, service string, port int) {
	t.Helper()
	op, err := registry.DeregisterOp(r.View(), registry.ServiceOf("", "", service).Instance(fmt.Sprint(port)), registry.Write{})
	r.Write(t, op, err)
}

func (r *Registry) Route(t TB, name, host, prefix, service string) {
	t.Helper()
	op, _, err := registry.PutRouteOp(r.View(), &pb.Route{
		Name: name, Hosts: []string{host}, Prefix: prefix, Service: service,
	}, 0, registry.Write{})
	r.Write(t, op, err)
}

func (r *Registry) DeleteRoute(t TB, name string) {
	t.Helper()
	op, err := registry.DeleteResourceOp(r.View(), registry.RefTo(record.KindRoute, "", "", name), 0, registry.Write{})
	r.Write(t, op, err)
}

func (r *Registry) Define(t TB, s *pb.Service) {
	t.Helper()
	op, _, err := registry.PutServiceOp(r.View(), s, 0, registry.Write{})
	r.Write(t, op, err)
}
