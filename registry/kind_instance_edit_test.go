package registry

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/consulname"
)

var defaultNamespace = NamespaceOf("", "")

func catalogNode(name string) *pb.Instance {
	return &pb.Instance{Service: consulname.NodeService, Id: consulname.Node(name), Address: "10.0.0.1", ConsulNode: &pb.ConsulNode{Name: name}}
}

func consulService(name, id, node string) *pb.Instance {
	return &pb.Instance{
		Service: consulname.Service(name), Id: consulname.Instance(id, node), Address: "10.0.0.1", Port: 80, Node: node,
		Consul: &pb.ConsulService{Name: name, Id: id},
	}
}

func keyOfInstance(in *pb.Instance) InstanceKey {
	return defaultNamespace.Service(in.GetService()).Instance(in.GetId())
}

func (s *store) edit(t failer, e Edit) {
	t.Helper()
	s.must(t, made(t)(EditOp(s.view, e, Write{})))
}

func (s *store) viewOf(t failer, in *pb.Instance) *InstanceView {
	t.Helper()
	i, ok := s.view.Instance(keyOfInstance(in))
	if !ok {
		t.Fatalf("there is no instance %s", in.GetId())
	}
	return i
}

func maintenanceEdit(in *pb.Instance, enable bool, reason string) Edit {
	return Edit{Maintenance: []MaintenanceEdit{{Key: keyOfInstance(in), Enable: enable, Reason: reason}}}
}

func TestEdit_NodeDecidesTheHealthOfItsInstances(t *testing.T) {
	s := newStore(t)
	node, in, other := catalogNode("N1"), consulService("Web", "w", "n1"), consulService("db", "d", "n2")
	node.Checks = []*pb.Check{tcpCheck("alive")}
	status := func(h pb.Health, initial bool) []StatusEdit {
		return []StatusEdit{{Key: keyOfInstance(node), Status: &pb.CheckStatus{CheckId: "alive", Health: h}, Initial: initial}}
	}
	expect := func(want pb.Health) {
		t.Helper()
		if i := s.viewOf(t, in); i.Health != want || i.OwnHealth != pb.Health_HEALTH_PASSING {
			t.Fatalf("health %v, own %v, want %v", i.Health, i.OwnHealth, want)
		}
	}
	s.edit(t, Edit{Register: []*pb.Instance{in, node, other}, Status: status(pb.Health_HEALTH_WARNING, true)})
	expect(pb.Health_HEALTH_WARNING)
	s.edit(t, Edit{Register: []*pb.Instance{node}, Status: status(pb.Health_HEALTH_PASSING, true)})
	expect(pb.Health_HEALTH_WARNING)
	s.edit(t, Edit{Status: status(pb.Health_HEALTH_CRITICAL, false)})
	expect(pb.Health_HEALTH_CRITICAL)
	if _, web := s.changes.Services[keyOfInstance(in).Service]; !web || len(s.changes.Services) != 2 {
		t.Errorf("changed services: %v, want the nodes and web", s.changes.Services)
	}
	node.Address = "10.0.0.2" // the check asks something else, and gets its initial status again
	s.edit(t, Edit{Register: []*pb.Instance{node}, Status: status(pb.Health_HEALTH_PASSING, true)})
	expect(pb.Health_HEALTH_PASSING)
	s.edit(t, maintenanceEdit(node, true, ""))
	expect(pb.Health_HEALTH_CRITICAL)
	if _, err := RemoveCriticalOp(s.viewOf(t, in), Write{}); err == nil {
		t.Error("an instance on a node in maintenance can be removed as critical")
	}
	s.edit(t, Edit{Deregister: []InstanceKey{keyOfInstance(node)}})
	expect(pb.Health_HEALTH_PASSING)
	if i, _ := s.view.InstanceByID(defaultNamespace, record.ScopeRegion, "w@n1"); i != s.viewOf(t, in) {
		t.Errorf("by ID: %v", i)
	}
}

// Orchestrators register their instances again at intervals, which must not end maintenance.
func TestMaintenance_OutlivesRegistrations(t *testing.T) {
	s := newStore(t)
	in := web("a")
	in.Checks = []*pb.Check{tcpCheck("a"), tcpCheck("z")}
	s.register(t, in)
	stale := s.view
	s.edit(t, maintenanceEdit(in, true, "disk swap"))
	op, _, _ := RegisterOp(stale, in, Write{})
	if _, err := s.run(t, op); !fault.Is(err, fault.Conflict) {
		t.Fatalf("a registration from a view without the maintenance: %v", err)
	}
	in.Checks = in.Checks[:1]
	for n, write := range []func(){
		func() { s.register(t, in) },
		func() { s.register(t, s.viewOf(t, in).Answer()) },
		func() { s.edit(t, Edit{Register: []*pb.Instance{in}}) },
		func() { s.must(t, made(t)(DrainOp(s.view, keyOfInstance(in), time.UnixMilli(7), Write{}))) },
	} {
		write()
		if reason, on := s.viewOf(t, in).Maintenance(); !on || reason != "disk swap" || len(s.viewOf(t, in).Checks) != 2 {
			t.Fatalf("after write %d: %q, %v, checks %v", n, reason, on, s.viewOf(t, in).Checks)
		}
	}
	before := s.viewOf(t, in)
	if _, err := CheckStatusOp(before, &pb.CheckStatus{CheckId: consulname.MaintenanceCheck, Health: pb.Health_HEALTH_PASSING}, Write{}); err == nil {
		t.Error("the maintenance check can be set to passing")
	}
	s.edit(t, maintenanceEdit(in, false, ""))
	if i := s.viewOf(t, in); i.InMaintenance() || i.SourceRevision <= before.SourceRevision || !i.DrainUntil.Equal(before.DrainUntil) {
		t.Errorf("after the end: %+v", i)
	}
	if op := made(t)(EditOp(s.view, maintenanceEdit(in, false, ""), Write{})); len(op.Txn.Then) != 0 {
		t.Errorf("ending it twice writes %v", op.Txn.Then)
	}
}

func TestEdit_NamesThatCollide(t *testing.T) {
	s := newStore(t)
	first := Edit{Register: []*pb.Instance{consulService("web_api", "a", "n")}}
	second := Edit{Register: []*pb.Instance{consulService("web.api", "b", "n")}}
	racing := made(t)(EditOp(s.view, second, Write{}))
	s.edit(t, first)
	if _, err := s.run(t, racing); !fault.Is(err, fault.Conflict) {
		t.Errorf("the loser of a race: %v", err)
	}
	if _, err := EditOp(s.view, second, Write{}); !fault.Is(err, fault.Exists) {
		t.Errorf("its retry: %v", err)
	}
	s.edit(t, Edit{Register: []*pb.Instance{consulService("WEB_API", "c", "n")}})

	moved := Edit{Register: []*pb.Instance{consulService("db", "a", "n")}}
	if _, err := EditOp(s.view, moved, Write{}); !fault.Is(err, fault.Exists) {
		t.Errorf("the ID of another service: %v", err)
	}
	moved.Deregister = []InstanceKey{keyOfInstance(first.Register[0])}
	s.edit(t, moved)
}

func TestRegisterOp_ConsulNamesMustMap(t *testing.T) {
	s := newStore(t)
	for field, change := range map[string]func(*pb.Instance){
		"instance.consul.name":      func(in *pb.Instance) { in.Consul.Name = "payments" },
		"instance.consul.id":        func(in *pb.Instance) { in.Node = "other" },
		"instance.node":             func(in *pb.Instance) { in.Node = "" },
		"instance.consul.fields":    func(in *pb.Instance) { in.Consul.Fields = `{"a":` },
		"instance.consul_node":      func(in *pb.Instance) { in.ConsulNode = &pb.ConsulNode{Name: "n"} },
		"instance.port":             func(in *pb.Instance) { in.Consul, in.Port = nil, 0 },
		"instance.consul_node.name": func(in *pb.Instance) { proto.Reset(in); proto.Merge(in, catalogNode("n")); in.Id = "m" },
		"instance.checks[c].consul.id": func(in *pb.Instance) {
			in.Checks = []*pb.Check{tcpCheck("c")}
			in.Checks[0].Consul = &pb.ConsulCheck{Id: "serfHealth"}
		},
	} {
		in := consulService("web", "w", "n")
		change(in)
		_, _, err := RegisterOp(s.view, in, Write{})
		if e, ok := fault.As(err); !ok || e.Field != field {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestRegisterOp_AcceptsLongHostNamesAndTags(t *testing.T) {
	in := web("")
	in.Address, in.Tags = strings.Repeat("Web.", 60)+"example.", []string{strings.Repeat("Host(`a`) ", 7)}
	if _, _, err := RegisterOp(newStore(t).view, in, Write{}); err != nil {
		t.Error(err)
	}
}

// BenchmarkView_NodeChange changes one of 10,000 nodes, each of which has an instance of one of 1,000 services.
func BenchmarkView_NodeChange(b *testing.B) {
	s := newStore(b)
	for n := range 10_000 {
		name := fmt.Sprint("n", n)
		s.edit(b, Edit{Register: []*pb.Instance{catalogNode(name), consulService(fmt.Sprint("s", n%1000), "i", name)}})
	}
	commits := s.apply(b, made(b)(EditOp(s.view, maintenanceEdit(catalogNode("n7"), true, ""), Write{}))).Commits
	for b.Loop() {
		s.view.Next(commits)
	}
}

func TestEdit_WithoutChangesSucceeds(t *testing.T) {
	s := newStore(t)
	in := consulService("web", "w", "n1")
	s.edit(t, Edit{Register: []*pb.Instance{in}})
	op := made(t)(EditOp(s.view, maintenanceEdit(in, false, ""), Write{}))
	if len(op.Txn.Then) != 0 {
		t.Fatalf("the edit writes %v", op.Txn.Then)
	}
	s.must(t, op)
}

func TestEdit_MovedCheckStaysTenantBound(t *testing.T) {
	s := newStore(t)
	in := consulService("web", "w", "n1")
	in.Checks = []*pb.Check{tcpCheck("alive")}
	s.must(t, made(t)(EditOp(s.view, Edit{Register: []*pb.Instance{in}}, Write{TenantBound: true})))
	in.Address = "10.0.0.2"
	s.edit(t, Edit{Register: []*pb.Instance{in}})
	if !s.viewOf(t, in).CheckTenantBound("alive") {
		t.Error("a move by a region-wide writer lifts the restriction")
	}
	in.Checks[0].Port = 81
	s.edit(t, Edit{Register: []*pb.Instance{in}})
	if s.viewOf(t, in).CheckTenantBound("alive") {
		t.Error("a check that a region-wide writer has defined is restricted")
	}
}

func TestRegisterOp_NodesAndAnOrdinaryServiceDoNotMix(t *testing.T) {
	ordinary, node := &pb.Instance{Service: consulname.NodeService, Id: "a", Address: "10.0.0.1", Port: 80}, catalogNode("n1")
	for _, tt := range []struct {
		first, second *pb.Instance
		text          string
	}{
		{ordinary, node, "has an ordinary service"},
		{ordinary, catalogNode("a"), "has an ordinary service"},
		{node, ordinary, "holds the nodes"},
	} {
		s := newStore(t)
		stale := s.view
		s.register(t, tt.first)
		s.register(t, tt.first)
		if sv, _ := s.view.Service(keyOfInstance(node).Service); sv.HoldsNodes() != (tt.first == node) {
			t.Errorf("HoldsNodes is %v with %v", sv.HoldsNodes(), tt.first)
		}
		_, _, err := RegisterOp(s.view, tt.second, Write{})
		wantFault(t, err, fault.Exists, "", tt.text)
		if _, err = EditOp(stale, Edit{Register: []*pb.Instance{tt.first, tt.second}}, Write{}); err == nil {
			t.Errorf("one edit registers %v and %v", tt.first, tt.second)
		}
		d := NewDraft(stale, true, Write{})
		if _, _, err = d.register(tt.first); err != nil {
			t.Fatal(err)
		}
		_, _, err = d.register(tt.second)
		wantFault(t, err, fault.Exists, "", tt.text)
		if tt.first == ordinary {
			op, _, _ := RegisterOp(stale, tt.second, Write{})
			if _, err := s.run(t, op); !fault.Is(err, fault.Conflict) && !fault.Is(err, fault.Exists) {
				t.Errorf("a node from a view without the service: %v", err)
			}
		}
		s.edit(t, Edit{Deregister: []InstanceKey{keyOfInstance(tt.first)}})
		s.register(t, tt.second)
	}
}

func TestRegisterOp_OrdinaryNamesOfNodesAndMaintenance(t *testing.T) {
	s := newStore(t)
	in := &pb.Instance{Service: consulname.NodeService, Id: "a", Address: "10.0.0.1", Port: 80, Checks: []*pb.Check{tcpCheck(consulname.MaintenanceCheck)}}
	s.register(t, in)
	s.must(t, made(t)(CheckStatusOp(s.viewOf(t, in), &pb.CheckStatus{CheckId: consulname.MaintenanceCheck, Health: pb.Health_HEALTH_PASSING}, Write{})))
	s.register(t, s.viewOf(t, in).Answer())
	if i := s.viewOf(t, in); i.IsNode() || i.InMaintenance() || i.Health != pb.Health_HEALTH_PASSING || len(i.Checks) != 1 {
		t.Errorf("the instance is not an ordinary one: %+v", i)
	}
	_, err := EditOp(s.view, maintenanceEdit(in, true, ""), Write{})
	wantFault(t, err, fault.Invalid, "", "its own check")
	in.Checks = nil
	s.register(t, in)
	if checks := s.viewOf(t, in).Checks; len(checks) > 0 {
		t.Errorf("checks after a registration without any: %v", checks)
	}
}

func TestView_NodesWithID(t *testing.T) {
	s := newStore(t)
	a, b := catalogNode("a"), catalogNode("b")
	expect := func(id string, want ...string) {
		t.Helper()
		var got []string
		for n := range s.view.NodesWithID(defaultNamespace, record.ScopeRegion, id) {
			got = append(got, n.Key.ID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("nodes with the ID %q: %v, want %v", id, got, want)
		}
	}
	const first, second = "AAAAAAAA-0000-0000-0000-000000000001", "aaaaaaaa-0000-0000-0000-000000000002"
	a.ConsulNode.Id = first
	s.edit(t, Edit{Register: []*pb.Instance{a, b}})
	expect(strings.ToLower(first), "a")
	expect(first[:8])
	expect("")
	a.ConsulNode.Id = second
	s.edit(t, Edit{Register: []*pb.Instance{a}})
	expect(first)
	expect(strings.ToUpper(second), "a")
	s.edit(t, Edit{Deregister: []InstanceKey{keyOfInstance(a)}})
	expect(second)
}

// Two stores get the same writes. One prefers RegisterAsSeenOp, as the API does, and its view is sometimes behind.
func TestRegisterAsSeenOp_ChangesWhatRegisterOpDoes(t *testing.T) {
	r, key := rand.New(rand.NewPCG(1, 0)), keyOfInstance(web("a"))
	ours, theirs := newStore(t), newStore(t)
	views, held := []*View{}, 0
	for step := range 1500 {
		in := web("a")
		in.Port += uint32(r.IntN(4) / 3)
		for _, id := range []string{"a", consulname.MaintenanceCheck, "z"} {
			if r.IntN(4) > 2*len(id)/len(consulname.MaintenanceCheck) {
				in.Checks = append(in.Checks, tcpCheck(id))
			}
		}
		build := func(v *View) (op record.Op, err error) { op, _, err = RegisterOp(v, in, Write{}); return op, err }
		change, enable := r.IntN(10), r.IntN(2) == 0
		switch change {
		case 0:
			build = func(v *View) (record.Op, error) { return DeregisterOp(v, key, Write{}) }
		case 1:
			build = func(v *View) (record.Op, error) { return EditOp(v, maintenanceEdit(in, enable, ""), Write{}) }
		case 2, 3:
			status := StatusEdit{Key: key, Status: &pb.CheckStatus{CheckId: []string{"a", "z"}[change-2], Health: pb.Health_HEALTH_PASSING}}
			build = func(v *View) (record.Op, error) { return EditOp(v, Edit{Status: []StatusEdit{status}}, Write{}) }
		}
		op, err := build(theirs.view)
		if err != nil {
			continue
		}
		if views = append(views, ours.view); change > 3 {
			seen, _, err := RegisterAsSeenOp(views[max(0, len(views)-1-r.IntN(3))], in, Write{})
			if err == nil {
				_, err = ours.run(t, seen)
			}
			if err == nil {
				held++
			} else {
				ours.must(t, op)
			}
		} else {
			_, _ = ours.run(t, op) // the instance may not exist
		}
		_, _ = theirs.run(t, op)
		if got, want := ours.records(t), theirs.records(t); !reflect.DeepEqual(got, want) {
			t.Fatalf("step %d:\n got %v\nwant %v", step, got, want)
		}
	}
	if held < 200 {
		t.Errorf("only %d operations held", held)
	}
}
