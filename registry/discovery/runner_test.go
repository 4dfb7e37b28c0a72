//go:build integration

package discovery

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/wait"
)

func (n *node) wantInstances(want int) {
	n.Helper()
	if got := n.views.View().InstanceCount(); got != want {
		n.Fatalf("the registry has %d instances, want %d", got, want)
	}
}

func TestImport_MapsEndpoints(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	s.set(Endpoint{
		Service: "Web_API", ID: "node 1/web", Object: "pod/web-0", Address: "10.0.0.1", Port: 80, Ports: map[string]uint32{"Admin_UI": 81}, Zone: "a",
		Weight: 1 << 20, Tags: []string{"v2", "blue", "v2", "bad\n"}, Metadata: map[string]string{"k": "v"}, Health: pb.Health_HEALTH_WARNING, Priority: 2,
	})
	s.set(Endpoint{Service: "headless", ID: "a", Address: "db.example.com"})
	s.set(Endpoint{Service: "broken", ID: "a", Address: "not an address", Port: 80})
	s.set(Endpoint{Service: "socket", ID: "a", Address: "unix:/run/a.sock"})
	s.add("skipped", 0, 1)
	s.add("supercluster-auth", 0, 1)
	n.put("old", `exclude: "skip*"`)
	n.awaitStatus("old", stateFollowing, "services:2 instances:2 ", "problem_count:4", "are reserved", "not a valid IP address", "Unix socket", "imported without")
	id := instanceID("node 1/web")
	got := n.instance("web-api", id)
	got.Meta, got.Source, got.Checks, got.CheckStatus = nil, nil, nil, nil
	want := &pb.Instance{
		Tenant: "default", Namespace: "default", Region: "dc1", Service: "web-api", Id: id, Address: "10.0.0.1", Port: 80, Ports: map[string]uint32{"admin-ui": 81},
		Zone: "a", Weight: 65535, Tags: []string{"blue", "v2"}, Metadata: map[string]string{"k": "v"}, Health: pb.Health_HEALTH_WARNING,
		Backup: true, BackupOrder: 1, Origin: &pb.InstanceOrigin{Discovery: "old", Provider: "consul", Object: "pod/web-0"},
	}
	if !proto.Equal(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
	service, _ := n.views.View().Service(home.Service("web-api"))
	if port, ok := service.Port(service.Instances[0], "admin-ui"); !ok || port != 81 {
		t.Errorf("the named port is %d", port)
	}
	before := n.proposals.Load()
	n.restart()
	if n.awaitStatus("old", stateFollowing); n.proposals.Load() != before {
		t.Error("a new leader wrote although nothing had changed")
	}
}

// TestImport_OneWritePerChange imports DISCOVERY_ENDPOINTS endpoints (1,000) of one service.
func TestImport_OneWritePerChange(t *testing.T) {
	n := newNode(t)
	count, err := strconv.Atoi(cmp.Or(os.Getenv("DISCOVERY_ENDPOINTS"), "1000"))
	n.check(err)
	s, began := n.source("old"), time.Now()
	s.add("web", 0, count)
	n.put("old", "")
	n.awaitStatus("old", stateFollowing, fmt.Sprint("instances:", count, " "))
	t.Logf("loaded %d endpoints in %v with %d writes", count, time.Since(began), n.proposals.Load())
	if got, most := n.proposals.Load(), int64(count/maxBatch+1); got > most {
		t.Errorf("the first load took %d writes, want at most %d", got, most)
	}
	sick, moved := endpoint("web", 1), endpoint("web", 2)
	sick.Health, moved.Address = pb.Health_HEALTH_CRITICAL, "10.9.9.9"
	for _, c := range []struct {
		name   string
		change func()
		writes int64
	}{
		{"addition", func() { s.add("web", count, count+1) }, 1},
		{"health", func() { s.set(sick) }, 1},
		{"address", func() { s.set(moved) }, 1},
		{"removal", func() { s.remove("web", 3, 4) }, 1},
		{"replacement", func() { s.setGroup("web/i4", endpoint("web", count+1)) }, 1},
		{"move between groups", func() { s.setGroup("other", endpoint("web", 5)); s.remove("web", 5, 6) }, 0},
		{"same state", func() { s.set(moved) }, 0},
		{"reconnection", func() {
			s.setDown(true)
			n.awaitStatus("old", stateFailing)
			s.setDown(false)
			n.awaitStatus("old", stateFollowing)
		}, 0},
		{"leader change", func() { n.restart(); n.awaitStatus("old", stateFollowing) }, 0},
	} {
		before, began := n.proposals.Load(), time.Now()
		c.change()
		n.settle("old")
		t.Logf("%s: %v", c.name, time.Since(began))
		if got := n.proposals.Load() - before; got != c.writes {
			t.Errorf("%s: %d writes, want %d", c.name, got, c.writes)
		}
	}
	n.wantInstances(count)
	if n.instance("web", "i1").GetHealth() != pb.Health_HEALTH_CRITICAL || n.instance("web", "i2").GetAddress() != moved.Address {
		t.Error("a change did not arrive")
	}
}

func TestOutage_RemovesNothing(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	s.add("web", 0, 4)
	n.put("old", "guard {max_percent: 100}")
	n.awaitCount(4)
	s.setDown(true)
	s.remove("web", 0, 1)
	n.awaitStatus("old", stateFailing, "instances:4")
	n.restart()
	if status := n.awaitStatus("old", stateFailing, "refused", "instances:4"); status.GetLag().AsDuration() <= 0 || status.GetErrors() == 0 {
		t.Errorf("the status shows no lag or errors: %v", status)
	}
	if _, err := n.confirm("old"); !fault.Is(err, fault.Conflict) {
		t.Errorf("a confirmation during an outage: %v", err)
	}
	n.wantInstances(4)
	s.setDown(false)
	n.awaitCount(3)
}

func TestGuard_EmptySource(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	s.add("web", 0, 2)
	n.put("old", "")
	n.awaitStatus("old", stateFollowing, "instances:2")
	revision := n.views.View().At().Data
	s.wipe()
	n.awaitStatus("old", stateHolding, "held:2")
	s.add("web", 0, 2)
	n.awaitStatus("old", stateFollowing)
	s.wipe()
	n.awaitStatus("old", stateHolding, "held:2")
	before := n.proposals.Load()
	n.restart()
	n.awaitStatus("old", stateHolding, "held:2")
	if n.views.View().At().Data != revision || n.proposals.Load() != before {
		t.Error("held instances were written")
	}
	if removed, err := n.confirm("old"); removed != 2 || err != nil {
		t.Fatalf("confirmed %d: %v", removed, err)
	}
	n.wantInstances(0)

	n.put("old", "guard {hold {nanos: 1}}")
	s.add("web", 0, 2)
	n.awaitCount(2)
	s.wipe()
	n.awaitCount(0)
}

func TestGuard_TrickleAcrossLeaders(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	s.add("web", 0, 20)
	n.put("old", "")
	n.awaitStatus("old", stateFollowing)
	for i := range 12 {
		s.remove("web", i, i+1)
		if n.settle("old"); i == 7 {
			n.restart()
			n.awaitStatus("old", stateFollowing)
		}
	}
	n.awaitStatus("old", stateHolding, "instances:10 ", "held:2")
	n.restart() // the new leader sees only 2 of 10 missing
	n.awaitStatus("old", stateHolding, "instances:10 ", "held:2")
	if removed, err := n.confirm("old"); removed != 2 || err != nil {
		t.Fatalf("confirmed %d: %v", removed, err)
	}
	n.restart()
	n.awaitStatus("old", stateFollowing)
	s.remove("web", 12, 13)
	n.awaitCount(7)
}

func TestGuard_AllowsReplacementsAndDrains(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	s.add("web", 0, 5)
	n.put("old", "")
	n.awaitStatus("old", stateFollowing)
	for i := range 15 {
		s.add("web", i+5, i+6)
		s.remove("web", i, i+1)
		n.settle("old")
	}
	n.wantInstances(5)
	for i := 15; i < 20; i++ {
		e := endpoint("web", i)
		e.Draining = true
		s.set(e)
	}
	n.settle("old")
	s.wipe()
	n.awaitCount(0)
}

func TestClaims_FirstProviderKeepsAService(t *testing.T) {
	n := newNode(t)
	n.source("b").add("web", 0, 1)
	n.source("a").add("web", 1, 2)
	n.source("a").add("db", 0, 1)
	n.put("b", "")
	n.awaitStatus("b", stateFollowing)
	n.put("a", "")
	n.awaitStatus("a", stateFollowing, "instances:1 ", `belongs to the discovery resource \"b\"`)
	n.source("b").setDown(true)
	n.restart()
	n.awaitStatus("a", stateFollowing, "instances:1 ", "belongs to")
	n.delete("b")
	if n.awaitStatus("a", stateFollowing, "instances:2 "); n.instance("web", "i0") != nil {
		t.Error("the instance of the deleted resource is still there")
	}
}

func TestNames_CollisionKeepsTheIncumbent(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	s.add("web_api", 0, 1)
	n.put("old", "")
	n.awaitStatus("old", stateFollowing)
	s.add("web-api", 1, 2)
	for range 2 {
		if n.awaitStatus("old", stateFollowing, "service/web-api", "collides", "instances:1 "); n.instance("web-api", "i0") == nil {
			t.Fatal("the newcomer has displaced the service")
		}
		n.restart()
	}
	s.remove("web_api", 0, 1)
	wait.For(n, 30*time.Second, "the other name", func() bool { return n.instance("web-api", "i0") == nil && n.instance("web-api", "i1") != nil })
}

func TestUsers_EditsAreUndoneAndNativeInstancesKept(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	n.register(&pb.Instance{Service: "web", Id: "i0", Address: "10.1.1.1", Port: 1, Origin: &pb.InstanceOrigin{Discovery: "old"}})
	s.add("web", 0, 5)
	n.put("old", "")
	n.awaitStatus("old", stateFollowing, "instances:4 ", "did not import")

	key := home.Service("web").Instance
	n.do(registry.EditOp(n.views.View(), registry.Edit{Maintenance: []registry.MaintenanceEdit{{Key: key("i3"), Enable: true}}}, write()))
	n.do(registry.DeregisterOp(n.views.View(), key("i1"), write()))
	n.register(&pb.Instance{Service: "web", Id: "i2", Address: "10.1.1.1", Port: 1})
	n.register(&pb.Instance{Service: "web", Id: "i4", Address: "10.1.1.1", Port: 1, Checks: []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TTL}}})
	moved := endpoint("web", 3)
	moved.Port = 81
	s.set(moved)
	wait.For(n, 30*time.Second, "the edits to be undone", func() bool {
		return n.instance("web", "i1").GetPort() == 80 && n.instance("web", "i2").GetPort() == 80 && n.instance("web", "i3").GetPort() == 81
	})
	if in, _ := n.views.View().Instance(key("i3")); !in.InMaintenance() {
		t.Error("an update ended the maintenance")
	}

	n.stop() // the resource is deleted while there is no leader
	n.delete("old")
	n.start()
	wait.For(n, 30*time.Second, "the worker to end", func() bool {
		t := n.runner.term.Load()
		return n.views.View().InstanceCount() == 2 && t != nil && len(t.allWorkers()) == 0
	})
	for _, id := range []string{"i0", "i4"} {
		if in := n.instance("web", id); in.GetPort() != 1 || in.GetOrigin() != nil {
			t.Errorf("the native instance %s is now %v", id, in)
		}
	}
}

func TestPause_KeepsInstances(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	s.add("web", 0, 2)
	n.put("old", "")
	n.awaitCount(2)
	n.put("old", "paused: true")
	n.awaitStatus("old", statePaused)
	s.remove("web", 0, 1)
	n.restart()
	n.awaitStatus("old", statePaused, "instances:2")
	n.put("old", `service_prefix: "old-"`)
	wait.For(n, 30*time.Second, "the new name", func() bool { return n.instance("old-web", "i1") != nil && n.views.View().InstanceCount() == 1 })
}

func TestKeep_ProtectsUnknownObjects(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	s.add("web", 0, 3)
	n.put("old", "")
	n.awaitCount(3)
	s.with(func(sink Sink) { sink.(Keeper).Keep([]string{"web/i0"}) })
	s.remove("web", 0, 2)
	n.settle("old")
	n.wantInstances(2)
	s.with(func(sink Sink) { sink.(Keeper).Keep(nil) })
	n.awaitCount(1)
}

func TestQuota_StopsOnlyAdditions(t *testing.T) {
	n := newNode(t)
	n.do(registry.SetQuotaOp(n.views.View(), &pb.SetTenantQuotaRequest{Tenant: "default", MaxInstances: proto.Uint64(5)}, write()))
	s := n.source("old")
	s.add("web", 0, 9)
	n.put("old", "")
	n.awaitStatus("old", stateFailing, "instances:5 ", "max-instances")
	service, _ := n.views.View().Service(home.Service("web"))
	id := service.Instances[0].Key.ID
	s.set(Endpoint{Service: "web", ID: id, Address: "10.9.9.9", Port: 80})
	wait.For(n, 30*time.Second, "an update", func() bool { return n.instance("web", id).GetAddress() == "10.9.9.9" })
	s.setGroup("web/" + id)
	wait.For(n, 30*time.Second, "another instance to take its place", func() bool { return n.instance("web", id) == nil && n.views.View().InstanceCount() == 5 })
}

func TestSecrets_ChangeIsPickedUp(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	s.token = "right-token"
	s.add("web", 0, 1)
	n.token.Store("wrong-token")
	n.put("old", `consul {token_secret: "token"}`)
	if status := n.awaitStatus("old", stateFailing, "[redacted]"); strings.Contains(status.GetError(), "wrong-token") {
		t.Errorf("the status shows the secret: %v", status)
	}
	n.token.Store("\uFEFFright-token\r\n")
	n.putResource(registry.ResourceOf(record.KindSecret, &pb.Secret{Name: "token"}))
	n.awaitCount(1)

	n.put("k8s", "kubernetes {in_cluster: true}")
	n.awaitStatus("k8s", stateFailing, "discovery.in-cluster")
}

func TestRegister_OnlyNativeInstances(t *testing.T) {
	n := newNode(t)
	const first, second = "http://consul.invalid", "http://other.invalid"
	s := n.source("old")
	registered := func(address, want string) {
		t.Helper()
		wait.For(n, 30*time.Second, fmt.Sprintf("%q at %s", want, address), func() bool { return s.registeredAt(address) == want })
	}
	s.add("web", 0, 1)
	n.put("old", `consul {register: "w*"}`)
	n.awaitCount(1)
	n.register(&pb.Instance{Service: "db", Id: "a", Address: "10.1.1.1", Port: 1})
	n.register(&pb.Instance{Service: "web", Id: "a", Address: "10.1.1.1", Port: 1, Checks: []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TTL}}})
	const want = "web/a HEALTH_CRITICAL"
	registered(first, want)
	n.awaitStatus("old", stateFollowing, "registered:1")
	n.put("old", "")
	registered(first, "")
	n.put("old", `consul {register: "web"}`)
	registered(first, want)
	n.put("old", fmt.Sprintf(`consul {address: %q register: "web"}`, second))
	registered(first, "")
	registered(second, want)

	n.stop()
	n.delete("old")
	n.start()
	registered(second, "")
	wait.For(n, 30*time.Second, "the memos to be deleted", func() bool {
		memos, err := n.runner.loadMemos(t.Context())
		return err == nil && len(memos) == 0
	})
}

// Random changes of the source, edits by users, outages and leader changes end in the state of the source.
func TestImport_Converges(t *testing.T) {
	n := newNode(t)
	s, random := n.source("old"), rand.New(rand.NewPCG(45, 1))
	n.put("old", "guard {max_percent: 100}")
	want := map[string]Endpoint{}
	for range 300 {
		e := endpoint(fmt.Sprint("s", random.IntN(3)), random.IntN(5))
		e.Port, e.Health, e.Draining = 80+random.Uint32N(2), pb.Health(1+random.IntN(3)), random.IntN(5) == 0
		switch name, choice := e.Service+"/"+e.ID, random.IntN(20); {
		case choice < 10:
			want[name] = e
			s.set(e)
		case choice < 15:
			delete(want, name)
			s.setGroup(name)
		case choice < 17:
			op, err := registry.DeregisterOp(n.views.View(), home.Service(e.Service).Instance(e.ID), write())
			n.check(err)
			_, err = n.region.Propose(t.Context(), op)
			n.check(err)
		case choice < 19:
			s.setDown(random.IntN(3) == 0)
		default:
			n.restart()
		}
	}
	s.setDown(false)
	wait.For(n, 30*time.Second, "the state of the source", func() bool {
		return n.views.View().InstanceCount() == len(want) && !slices.ContainsFunc(slices.Collect(maps.Values(want)), func(e Endpoint) bool {
			in := n.instance(e.Service, e.ID)
			return in.GetPort() != e.Port || in.GetHealth() != e.Health || in.GetDraining() != e.Draining
		})
	})
}
