package health

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/consulname"
	"supercluster/test/testutil/bubble"
)

func aliasOf(service, id string) *pb.Check {
	return &pb.Check{Id: "to", Type: pb.CheckType_CHECK_TYPE_ALIAS, Alias: &pb.CheckAlias{Service: service, Instance: id}}
}

func follows(id string, alias *pb.Check) *pb.Instance {
	return &pb.Instance{Service: "proxy", Id: id, Address: "10.0.0.1", Port: 80, Checks: []*pb.Check{alias}}
}

func (r *region) set(service, id string, h pb.Health) {
	r.t.Helper()
	r.edit(registry.Edit{Status: []registry.StatusEdit{{Key: key(service, id), Status: &pb.CheckStatus{CheckId: "status", Health: h}}}})
}

func (r *region) maintain(service, id string, enable bool) {
	r.t.Helper()
	r.edit(registry.Edit{Maintenance: []registry.MaintenanceEdit{{Key: key(service, id), Enable: enable}}})
}

func catalogNode(name string) *pb.Instance {
	in := externalInstance(consulname.NodeService, name)
	in.Port, in.ConsulNode = 0, &pb.ConsulNode{Name: name}
	return in
}

func TestAlias_FollowsInstanceAndNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, _ := threeNodes(t)
		expect := func(when string, byID, node pb.Health) {
			t.Helper()
			synctest.Wait() // no time passes
			if a, b := r.health("proxy", "by-id"), r.health("proxy", "node"); a != byID || b != node {
				t.Fatalf("%s: %v and %v, want %v and %v", when, a, b, byID, node)
			}
		}
		r.register(follows("by-id", aliasOf("", "db@host")))
		r.register(follows("node", aliasOf(consulname.NodeService, "host")))
		expect("without a target", critical, critical)
		db := &pb.Instance{Service: "db", Id: "db@host", Node: "host", Address: "10.0.0.2", Port: 80}
		r.register(db)
		expect("a target without checks", passing, passing)
		r.maintain("db", "db@host", true)
		expect("in maintenance", critical, passing)
		r.maintain("db", "db@host", false)
		r.registerAs(catalogNode("host"), warning)
		expect("on a warning node", warning, warning)
		r.set(consulname.NodeService, "host", passing)
		expect("on a passing node", passing, passing)
		r.counts()
		r.register(db)
		time.Sleep(5 * time.Second)
		if writes, _ := r.counts(); writes != 0 {
			t.Errorf("%d writes without a change", writes)
		}
		r.deregister("db", "db@host")
		expect("after deregistration", critical, passing)
	})
}

// In any graph of aliases, cycles included, an instance has the worst health among those that it reaches.
func TestAlias_Graphs(t *testing.T) {
	const n = 4
	type step struct {
		Instance, Target int
		Health           pb.Health // unspecified deregisters
	}
	steps := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) step {
		return step{rapid.IntRange(0, n-1).Draw(t, "instance"), rapid.IntRange(0, n-1).Draw(t, "target"), rapid.SampledFrom([]pb.Health{passing, passing, warning, critical, 0}).Draw(t, "health")}
	}), 150, 150).Example(44)
	bubble.Test(t, func(t *testing.T) {
		r, _ := threeNodes(t)
		var model [n]step
		for _, s := range steps {
			id := fmt.Sprint(s.Instance)
			if s.Health != 0 {
				in := externalInstance("web", id)
				in.Checks = append(in.Checks, aliasOf("web", fmt.Sprint(s.Target)))
				r.register(in)
				r.set("web", id, s.Health)
			} else if model[s.Instance].Health != 0 {
				r.deregister("web", id)
			}
			model[s.Instance] = s
			synctest.Wait()
			for i := range model {
				want := model[i].Health
				for hops, at := 0, i; want != 0 && want != critical && hops < n; hops++ {
					if at = model[at].Target; model[at].Health == 0 {
						want = critical
					}
					want = max(want, model[at].Health)
				}
				if got := r.health("web", fmt.Sprint(i)); got != want {
					t.Fatalf("instance %d is %v, want %v in %+v", i, got, want, model)
				}
			}
		}
	})
}

func TestRemovals_IgnoreMaintenanceAndNodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, w, _ := singleNode(t)
		r.registerAs(catalogNode("host"), critical)
		for i := range 3 {
			in, addr := removable(i)
			if i == 1 {
				in.Node = "host"
			}
			if i == 2 {
				w.set(critical, addr)
			}
			r.register(in)
		}
		r.maintain("web", "0", true)
		time.Sleep(70 * time.Second)
		if r.health("web", "0") != critical || r.health("web", "1") != critical || r.registered(3) != 2 {
			t.Errorf("%v and %v, %d registered", r.health("web", "0"), r.health("web", "1"), r.registered(3))
		}
	})
}
