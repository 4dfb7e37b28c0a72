package health

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/bubble"
)

// removable returns an instance that asks to be removed after a minute of being critical, and its address. Each has
// its own port.
func removable(i int) (in *pb.Instance, addr string) {
	in = tcpInstance("web", fmt.Sprint(i), 1)
	in.Port, in.DeregisterAfter = uint32(1000+i), seconds(60)
	return in, fmt.Sprintf("10.0.0.1:%d", in.GetPort())
}

// registered counts the instances 0 to n-1 that are registered.
func (r *region) registered(n int) (count int) {
	synctest.Wait()
	for i := range n {
		if _, ok := r.View().Instance(key("web", fmt.Sprint(i))); ok {
			count++
		}
	}
	return count
}

func TestRemovals(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, w, _ := singleNode(t)
		addrs := make([]string, 9)
		for i := range addrs {
			var in *pb.Instance
			in, addrs[i] = removable(i)
			r.register(in)
		}
		forever := tcpInstance("db", "1", 1)
		forever.Port = 99
		r.register(forever)
		time.Sleep(time.Minute)
		w.set(critical, addrs[0], addrs[1], "10.0.0.1:99")
		time.Sleep(50 * time.Second)
		w.set(passing, addrs[1]) // recovers for a moment
		time.Sleep(5 * time.Second)
		w.set(critical, addrs[1])
		if got := r.registered(9); got != 9 {
			t.Errorf("%d of 9 are left before the time is over", got)
		}
		time.Sleep(15 * time.Second)
		if got := r.registered(9); got != 8 || r.health("web", "0") != pb.Health_HEALTH_UNSPECIFIED {
			t.Errorf("%d of 9 are left, want all but the one that was critical for a minute", got)
		}
		time.Sleep(time.Minute)
		if got := r.registered(9); got != 7 || r.health("db", "1") != critical {
			t.Errorf("%d of 9 are left, want 7; one that did not ask is %v", got, r.health("db", "1"))
		}

		// 3 of 7 are too many to remove at once, also if they did not become critical together.
		w.set(critical, addrs[2])
		time.Sleep(20 * time.Second)
		w.set(critical, addrs[3], addrs[4])
		time.Sleep(time.Hour)
		if got := r.registered(9); got != 7 {
			t.Errorf("%d of 7 are left, want all: 3 would go at once", got)
		}
		w.set(passing, addrs[4])
		time.Sleep(10 * time.Second)
		if got := r.registered(9); got != 5 {
			t.Errorf("%d are left, want 5: the last of the mass came back", got)
		}
	})
}

// TestRemovals_NodeDies: the times since when instances are critical survive the node that removes them.
func TestRemovals_NodeDies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, w := newRegion(t), newBackends()
		stops := map[string]func(){}
		for _, name := range []string{"n1", "n2", "n3"} {
			r.node(name)
		}
		for name, n := range r.nodes {
			stops[name] = run(t, w.attach(n))
		}
		in, addr := removable(0)
		w.set(critical, addr)
		r.register(in)
		time.Sleep(30 * time.Second)
		removes := newNodeSet([]string{"n1", "n2", "n3"}).owner(removalHash)
		stops[removes]()
		r.kill(removes)
		r.removeNode(removes)
		time.Sleep(25 * time.Second)
		if r.registered(1) != 1 {
			t.Error("removed too early")
		}
		time.Sleep(10 * time.Second)
		if r.registered(1) != 0 {
			t.Error("not removed in time by another node")
		}
		for _, stop := range stops {
			stop()
		}
	})
}

// A process in a crash loop registers its address under a new ID each time.
func TestRemovals_ReplacedInstances(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, w, _ := singleNode(t)
		for i := range 5 {
			in, addr := removable(0)
			in.Id = fmt.Sprint(i)
			w.set(critical, addr)
			r.register(in)
		}
		time.Sleep(2 * time.Minute)
		if got := r.registered(5); got != 0 {
			t.Errorf("%d of 5 are left, want none", got)
		}
	})
}

// An instance is usually stopped during maintenance, so its checks fail.
func TestRemovals_WaitForTheEndOfMaintenance(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, w, _ := singleNode(t)
		in, addr := removable(0)
		r.register(in)
		maintenance := func(enable bool) {
			r.edit(registry.Edit{Maintenance: []registry.MaintenanceEdit{{Key: key("web", "0"), Enable: enable}}})
		}
		maintenance(true)
		w.set(critical, addr)
		time.Sleep(3 * time.Minute)
		maintenance(false)
		time.Sleep(50 * time.Second)
		if r.registered(1) != 1 {
			t.Fatal("the time in maintenance counted")
		}
		time.Sleep(time.Minute)
		if r.registered(1) != 0 {
			t.Error("the instance was not removed after the maintenance")
		}
	})
}

func TestRemovals_CatalogNodeStaysWhileItHasInstances(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, _, _ := singleNode(t)
		node := catalogNode("host")
		node.DeregisterAfter = seconds(60)
		r.registerAs(node, critical)
		r.register(&pb.Instance{Service: "db", Id: "a", Node: "host", Address: "127.0.0.5", Port: 80})
		time.Sleep(2 * time.Minute)
		if got := r.health("db", "a"); got != critical {
			t.Errorf("the instance on the dead node is %v", got)
		}
		r.edit(registry.Edit{Deregister: []registry.InstanceKey{key("db", "a")}})
		time.Sleep(10 * time.Second)
		if got := r.health(node.GetService(), "host"); got != pb.Health_HEALTH_UNSPECIFIED {
			t.Errorf("the empty node is still registered as %v", got)
		}
	})
}
