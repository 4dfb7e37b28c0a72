package addressing

import (
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// store is a region in memory, with the real state machine and view.
type store struct {
	t       *testing.T
	mem     *state.Memory
	index   uint64
	level   uint32
	view    *registry.View
	changes registry.Changes
}

func newStore(t *testing.T, level uint32) *store {
	s := &store{t: t, mem: state.NewMemory(), level: 1, view: registry.Empty("dc1")}
	s.do(record.Op{Type: record.OpIdentity, Identity: &record.Identity{RegionID: [16]byte{1}, Name: "dc1"}})
	s.do(record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: level}})
	s.level = level
	s.check(s.put(`namespace {name: "team"}`))
	return s
}

func (s *store) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *store) try(op record.Op) error {
	s.t.Helper()
	s.index++
	out, err := state.Apply(s.mem, s.index, &record.Entry{Level: max(s.level, op.Level()), Ops: []record.Op{op}})
	s.check(err)
	s.view, s.changes = s.view.Next(out.Commits)
	return registry.Outcome(op, out.Results[0])
}

func (s *store) do(op record.Op) {
	s.t.Helper()
	s.check(s.try(op))
}

func (s *store) putOp(text string) (record.Op, error) {
	s.t.Helper()
	r := &pb.Resource{}
	s.check(prototext.Unmarshal([]byte(text), r))
	op, _, err := registry.PutResourceOp(s.view, r, registry.Condition{}, registry.Write{})
	return op, err
}

func (s *store) put(text string) error {
	s.t.Helper()
	op, err := s.putOp(text)
	if err != nil {
		return err
	}
	return s.try(op)
}

// toggle registers an instance, or deregisters it if it exists.
func (s *store) toggle(k registry.ServiceKey, id string) {
	s.t.Helper()
	op, _, err := registry.RegisterOp(s.view, &pb.Instance{Namespace: k.Namespace, Service: k.Name, Id: id, Address: "10.0.0.1", Port: 80}, registry.Write{})
	if _, exists := s.view.Instance(k.Instance(id)); exists {
		op, err = registry.DeregisterOp(s.view, k.Instance(id), registry.Write{})
	}
	s.check(err)
	s.do(op)
}

// reloaded builds a view from the stored records in random order.
func (s *store) reloaded(random *rand.Rand) *registry.View {
	var all []record.Record
	s.check(state.Load(s.mem, registry.Kinds(), func(r record.Record) error {
		r.Value = slices.Clone(r.Value)
		all = append(all, r)
		return nil
	}))
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return registry.Build("dc1", s.view.At(), slices.Values(all))
}
