package addressing

import (
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/memregion"
)

// store is a region that remembers the changes of its last write.
type store struct {
	*memregion.Region
	t       *testing.T
	changes registry.Changes
}

func newStore(t *testing.T) *store {
	s := &store{Region: memregion.New(t), t: t}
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
	out, err := s.Apply(op)
	s.check(err)
	s.changes = out.Changes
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
	op, _, err := registry.PutResourceOp(s.View(), r, registry.Condition{}, registry.Write{})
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
	in := &pb.Instance{Namespace: k.Namespace, Service: k.Name, Id: id, Address: "10.0.0.1", Port: 80}
	op, _, err := registry.RegisterOp(s.View(), in, registry.Write{})
	if _, exists := s.View().Instance(k.Instance(id)); exists {
		op, err = registry.DeregisterOp(s.View(), k.Instance(id), registry.Write{})
	}
	s.check(err)
	s.do(op)
}

// reloaded builds a view from the stored records in random order.
func (s *store) reloaded(random *rand.Rand) *registry.View {
	all := s.Records(registry.Kinds()...)
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return registry.Build("dc1", s.View().At(), slices.Values(all))
}
