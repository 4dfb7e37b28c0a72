package dns

import (
	"testing"

	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/memregion"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// store is a region with shortcuts for writing services.
type store struct {
	*memregion.Region
	t testing.TB
}

func newStore(t testing.TB) *store { return &store{memregion.New(t), t} }

func (s *store) namespace(name string) {
	s.t.Helper()
	op, _, err := registry.CreateNamespaceOp(s.View(), &pb.Namespace{Name: name}, registry.Write{})
	s.Must(op, err)
}

func (s *store) service(in *pb.Service) {
	s.t.Helper()
	op, _, err := registry.PutServiceOp(s.View(), in, 0, registry.Write{})
	s.Must(op, err)
}

func (s *store) register(ins ...*pb.Instance) {
	s.t.Helper()
	for _, in := range ins {
		op, _, err := registry.RegisterOp(s.View(), in, registry.Write{})
		s.Must(op, err)
	}
}

func (s *store) health(service, id, check string, h pb.Health) {
	s.t.Helper()
	in, ok := s.View().Instance(registry.ServiceOf("", "", service).Instance(id))
	if !ok {
		s.t.Fatalf("no instance %s/%s", service, id)
	}
	op, err := registry.CheckStatusOp(in, &pb.CheckStatus{CheckId: check, Health: h}, registry.Write{})
	s.Must(op, err)
}
