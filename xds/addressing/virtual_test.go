package addressing

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/vip"
)

// The first three of these services prefer the same address, and so do the last three.
var colliding = []string{"s3980", "s602980", "s622844", "s40649", "s872037", "s1093535"}

func service(name string) registry.ServiceKey { return registry.ServiceOf("", "", name) }

// addresses returns the address of each service that has one, and fails if two are equal.
func addresses(t *testing.T, v *registry.View) map[registry.ServiceKey]vip.Address {
	t.Helper()
	all, taken := map[registry.ServiceKey]vip.Address{}, map[vip.Address]bool{}
	for sv := range v.AllServices() {
		if a, ok := AddressOf(v, sv); ok {
			if taken[a] || !vip.Contains(a.IPv4()) || !vip.Contains(a.IPv6()) {
				t.Fatalf("%v has the taken or invalid address %s", sv.Key, a.IPv4())
			}
			all[sv.Key], taken[a] = a, true
		}
	}
	return all
}

func TestPreferred_NeverChanges(t *testing.T) {
	for i, name := range colliding {
		want := []string{"249.99.151.253", "243.204.60.196"}[i/3]
		if got := vip.Preferred("default", vip.Service{Namespace: "default", Name: name}).IPv4(); got.String() != want {
			t.Errorf("%s prefers %s, want %s", name, got, want)
		}
	}
}

// Addresses are always unique, equal after a restart, and announced. If the leader settles each
// collision before the next write, no service's address changes while it exists.
func TestAddressOf_RandomHistories(t *testing.T) {
	for seed := range uint64(40) {
		random, s, prompt := rand.New(rand.NewPCG(seed, 1)), newStore(t), seed%2 == 0
		for range 60 {
			old := s.View()
			before := addresses(t, old)
			if op, needed := SettleOp(old, record.Writer{}); needed && (prompt || random.IntN(8) == 0) {
				s.do(op)
				if len(addresses(t, s.View())) != len(slices.Collect(s.View().AllServices())) {
					t.Fatalf("seed %d: a service has no address after settling", seed)
				}
			} else {
				namespace := []string{"", "", "", "team"}[random.IntN(4)]
				s.toggle(registry.ServiceOf("", namespace, colliding[random.IntN(len(colliding))]), fmt.Sprint("i", random.IntN(2)))
			}
			after := addresses(t, s.View())
			for k, a := range before {
				if _, exists := s.View().Service(k); prompt && exists && after[k] != a {
					t.Fatalf("seed %d: %v moved from %s to %s", seed, k, a.IPv4(), after[k].IPv4())
				}
			}
			if _, announced := s.changes.Addresses["default"]; !announced && !maps.Equal(before, after) {
				t.Fatalf("seed %d: a change was not announced", seed)
			}
			if !maps.Equal(after, addresses(t, s.reloaded(random))) || !maps.Equal(before, addresses(t, old)) {
				t.Fatalf("seed %d: a reloaded view differs, or an earlier view has changed", seed)
			}
		}
	}
}

func TestAddressOf_SurvivesRecreation(t *testing.T) {
	s, first, second := newStore(t), service(colliding[1]), service(colliding[0])
	s.toggle(first, "a")
	if _, needed := SettleOp(s.View(), record.Writer{}); needed {
		t.Fatal("a service without a collision causes a write")
	}
	s.toggle(second, "a")
	op, _ := SettleOp(s.View(), record.Writer{})
	if s.do(op); s.try(op) == nil {
		t.Error("a former leader can overwrite a pin")
	}
	want := addresses(t, s.View())
	for _, k := range []registry.ServiceKey{first, second, second, first} {
		s.toggle(k, "a")
	}
	if got := addresses(t, s.View()); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if s.toggle(first, "b"); len(s.changes.Addresses) > 0 {
		t.Error("a further instance counts as a change of addresses")
	}
}

func TestSettleOp_RemovesSurplusPins(t *testing.T) {
	s := newStore(t)
	s.toggle(service("p0"), "a")
	tenant, _ := s.View().Tenant("default")
	pin := func(tenant uint32, n int) {
		p := vip.Pin{Slot: vip.SlotOf(tenant, 254<<24+vip.Address(n)), Service: vip.Service{Namespace: "default", Name: fmt.Sprint("p", n)}}
		s.do(record.Op{Type: record.OpTxn, Txn: &record.Txn{Then: []record.TxnOp{{Type: record.TxnPut, Key: p.Key(), Value: p.Value()}}}})
	}
	for n := range maxIdlePins + maxPinChanges {
		pin(tenant.GetId(), n)
	}
	pin(tenant.GetId()+1, 0)
	op, _ := SettleOp(s.View(), record.Writer{})
	s.do(op)
	pins := registry.VirtualAddresses(s.View()).Pins()
	if len(pins) != maxIdlePins+1 || pins[0].Service.Name != "p0" || pins[1].Service.Name != fmt.Sprint("p", maxPinChanges) {
		t.Errorf("%d pins remain, starting with %v", len(pins), pins[:2])
	}
}

func TestVirtual_Ports(t *testing.T) {
	s := newStore(t)
	s.check(s.put(`service {name: "web" ports: [{name: "metrics" port: 9090}, {name: "admin"}, {name: "http" port: 8000}, {name: "raw" port: 8001 protocol: PROTOCOL_TCP}]}`))
	ports := map[string]uint32{"metrics": 31000, "admin": 8081, "debug": 9090, "http": 80, "raw": 80}
	op, _, err := registry.RegisterOp(s.View(), &pb.Instance{Service: "web", Address: "10.0.0.1", Port: 80, Ports: ports}, registry.Write{})
	s.check(err)
	s.do(op)
	got := ""
	for _, d := range destinationsOf(s.View(), "default") {
		got += fmt.Sprintf("%d=%s ", d.Port, d.PortName)
	}
	if want := "8001=raw 8081=admin 9090=metrics 0= "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// destinationsOf returns the frontends of a tenant, followed by the virtual addresses of its services.
func destinationsOf(v *registry.View, tenant string) []Destination {
	all := Frontends(v, tenant)
	for ns := range v.Namespaces(tenant) {
		for sv := range v.Services(tenant, ns.GetName()) {
			all = append(all, Virtual(v, sv)...)
		}
	}
	return all
}
