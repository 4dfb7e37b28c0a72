package consul

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/discovery"
	"supercluster/registry/discovery/httpsource"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testdiscovery"
)

func setUp(t *testing.T, spec *pb.ConsulDiscovery) (*testdiscovery.Rig, *fakeConsul, discovery.Provider) {
	r, f := testdiscovery.New(t), newFakeConsul()
	r.Serve(f, nil)
	spec.Address = "http://consul.test"
	return r, f, r.Provider(New, &pb.Discovery{Consul: spec})
}

func web(port int) wire.Service { return wire.Service{Service: "web", ID: "a", Port: port} }

// A connection for each service exceeds Consul's limit, as in prometheus/prometheus#7626.
func TestFollow_UsesFewConnectionsAndReadsOnlyWhatChanged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, f, p := setUp(t, &pb.ConsulDiscovery{})
		var want []string
		for i := range 300 {
			name := fmt.Sprint("s", i)
			f.put(wire.Service{Service: name, ID: name, Port: 80}, wire.Passing)
			want = append(want, name+"/"+name+"@n 10.0.0.1:80 PASSING")
		}
		r.Follow(p)
		r.Expect(want...)
		f.put(wire.Service{Service: "s0", ID: "s0", Port: 81}, wire.Passing)
		f.put(wire.Service{Service: "s1", ID: "s1", Port: 80}, wire.Critical)
		r.Expect(append(want[2:], "s0/s0@n 10.0.0.1:81 PASSING", "s1/s1@n 10.0.0.1:80 CRITICAL")...)
		time.Sleep(3 * waitTime)
		f.change(func() {
			if f.reads > 303 || f.probes > 0 || len(r.Dialed()) > 50 {
				t.Errorf("made %d reads and %d probes with %d connections", f.reads, f.probes, len(r.Dialed()))
			}
		})
	})
}

func TestFollow_RandomChanges(t *testing.T) {
	for seed := range uint64(10) {
		bubble.Test(t, func(t *testing.T) {
			r, f, p := setUp(t, &pb.ConsulDiscovery{})
			random, want := rand.New(rand.NewPCG(seed, 0)), map[string]string{}
			for i := range seed / 7 * (probeBatch + 1) { // with this many services, the provider compares the nodes
				name := fmt.Sprint("idle", i)
				f.put(wire.Service{Service: name, ID: name, Port: 80}, wire.Passing)
				want[name] = name + "/" + name + "@n 10.0.0.1:80 PASSING"
			}
			r.Follow(p)
			for range 15 {
				for range 1 + random.IntN(6) {
					n := random.IntN(6)
					s := wire.Service{Service: fmt.Sprint("s", n/2), ID: fmt.Sprint(n), Port: 80 + random.IntN(4)/3}
					if status := []string{wire.Passing, wire.Warning, wire.Critical, ""}[random.IntN(4)]; status == "" {
						f.remove(s.ID)
						delete(want, s.ID)
					} else {
						f.put(s, status)
						want[s.ID] = fmt.Sprintf("%s/%s@n 10.0.0.1:%d %s", s.Service, s.ID, s.Port, strings.ToUpper(status))
					}
					time.Sleep(time.Duration(random.IntN(3)) * minInterval / 2)
				}
				r.Expect(slices.Collect(maps.Values(want))...)
			}
		})
	}
}

func TestFollow_IndexGoesBack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, f, p := setUp(t, &pb.ConsulDiscovery{})
		f.index = 100
		f.put(web(80), wire.Passing)
		r.Follow(p)
		r.Expect("web/a@n 10.0.0.1:80 PASSING")
		f.change(func() { f.index, f.indexes["/services"], f.instances["a"].Service = 5, 5, new(web(81)) })
		time.Sleep(waitTime)
		r.Expect("web/a@n 10.0.0.1:81 PASSING")
		f.put(web(82), wire.Passing)
		r.Expect("web/a@n 10.0.0.1:82 PASSING")
	})
}

func TestFollow_OutagesRemoveNothing(t *testing.T) {
	for want, outage := range map[string]func(*fakeConsul){
		"service:read":    func(f *fakeConsul) { f.hidden = servicesPath },
		"node:read":       func(f *fakeConsul) { f.hidden = nodesPath },
		"did not respond": func(f *fakeConsul) { f.silent = true },
	} {
		bubble.Test(t, func(t *testing.T) {
			r, f, p := setUp(t, &pb.ConsulDiscovery{})
			f.put(web(80), wire.Passing)
			result := r.Follow(p)
			r.Expect("web/a@n 10.0.0.1:80 PASSING")
			f.change(func() { outage(f) })
			f.put(web(80), wire.Critical)
			r.Fails(result, want)
			r.Fails(r.Follow(p), want)
			r.Expect("web/a@n 10.0.0.1:80 PASSING")
		})
	}
}

func TestFollow_RequiresAnIndexAndSendsTheScope(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := testdiscovery.New(t)
		r.Serve(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if req.URL.RawQuery != "consistent=&dc=eu&ns=team" || req.Header.Get("Authorization") != "Bearer secret-1" {
				t.Errorf("got %v with %v", req.URL, req.Header)
			}
			fmt.Fprint(w, "[]")
		}), nil)
		spec := &pb.ConsulDiscovery{Address: "http://consul.test", Datacenter: "eu", Namespace: "team", TokenSecret: "token"}
		r.Fails(r.Follow(r.Provider(New, &pb.Discovery{Consul: spec})), "not in the format")
	})
}

func TestFollow_Selects(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, f, p := setUp(t, &pb.ConsulDiscovery{Tags: []string{"a", "b"}})
		both := []string{"b", "A"}
		for i, s := range []wire.Service{
			{Service: "web", Tags: both},
			{Service: "Web", Tags: both},
			{Service: "web", Tags: both[:1]},
			{Service: "excluded", Tags: both},
			{Service: "consul", Tags: both},
			{Service: "web", Tags: both, Kind: "connect-proxy"},
			{Service: "web", Tags: both, Meta: map[string]string{wire.OriginKey: "another region"}},
		} {
			s.ID, s.Port = fmt.Sprint(i), 80
			f.put(s, wire.Passing)
		}
		r.Follow(p)
		r.Expect("web/0@n 10.0.0.1:80 PASSING", "Web/1@n 10.0.0.1:80 PASSING")
	})
}

func TestEndpointsOf_NewerFieldsAndLargeWeights(t *testing.T) {
	var entries []*entry
	if err := json.Unmarshal([]byte(`[
		{"Node": {"Locality": {"Zone": "node"}}, "Service": {"Weights": {"Passing": 60000}, "Ports": [{"Name": "a", "Port": 1}, {"Name": "b", "Port": 2, "Default": true}]}},
		{"Node": {"Locality": {"Zone": "node"}}, "Service": {"Weights": {"Passing": 600}, "Port": -1, "Locality": {"Zone": "own"}}, "Checks": [{"Status": "unknown"}]},
		{"Node": null, "Service": {"Weights": null, "Port": 3}, "Checks": [{"Status": "warning"}]}]`), &entries); err != nil {
		t.Fatal(err)
	}
	var got string
	for _, e := range endpointsOf(entries) {
		got += fmt.Sprintln(e.Weight, e.Port, e.Ports, e.Zone, e.Health)
	}
	if want := "60000 2 map[a:1 b:2] node HEALTH_PASSING\n600 0 map[] own HEALTH_CRITICAL\n1 3 map[]  HEALTH_WARNING\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestRegister(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, f, p := setUp(t, &pb.ConsulDiscovery{Register: []string{"*"}})
		r.Follow(p)
		expect := func(writes, instances int) {
			t.Helper()
			r.Expect()
			f.change(func() {
				if f.writes != writes || len(f.instances) != instances {
					t.Fatalf("Consul has %d instances after %d writes, want %d after %d", len(f.instances), f.writes, instances, writes)
				}
			})
		}
		register := func(instances ...discovery.Endpoint) error {
			return p.(discovery.Registrar).Register(t.Context(), instances)
		}
		a := discovery.Endpoint{Service: "web", ID: "a", Address: "10.0.0.1", Port: 80, Zone: "z", Ports: map[string]uint32{"admin": 81}, Metadata: map[string]string{
			"a.b": "1", "consul-x": "2", "long": strings.Repeat("x", maxMetaValue+1),
		}}
		b := discovery.Endpoint{Service: "web", ID: "b", Address: "10.0.0.2", Port: 80}
		copied := discovery.Endpoint{Service: "web", ID: "c", Address: "10.0.0.3", Port: 80, Metadata: map[string]string{wire.OriginKey: "x"}}
		if err := register(a, b, copied); err != nil {
			t.Fatal(err)
		}
		expect(2, 2)
		f.change(func() {
			if got := fmt.Sprint(f.instances["web.a"].Service.Meta); got != "map[a_b:1 port-admin:81 supercluster-origin:dc1/default/default/old zone:z]" {
				t.Errorf("got the metadata %s", got)
			}
		})
		f.remove("web.a")
		if err := register(a, b); err != nil {
			t.Fatal(err)
		}
		expect(3, 2)
		b.Draining = true
		err := register(a, b, discovery.Endpoint{Service: "forbidden", ID: "a", Port: 80}, discovery.Endpoint{Service: "forbidden", ID: "b", Port: 80})
		if refused, ok := errors.AsType[*discovery.RefusedError](err); !ok || len(refused.Reasons) != 1 || refused.Reasons["forbidden"] == nil || refused.Missing != 2 {
			t.Errorf("got %#v for a service that is denied", err)
		}
		expect(4, 2)
		if err := register(); err != nil {
			t.Fatal(err)
		}
		expect(5, 0)
		f.change(func() { f.nodeMeta = map[string]string{} })
		if err := register(); err == nil || !strings.Contains(err.Error(), "did not register") {
			t.Errorf("got %v for a node of someone else", err)
		}
	})
}

// Each element of a list takes far more memory than the three bytes that it can have in a response.
func TestFollow_RejectsAResponseWithTooManyElements(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := testdiscovery.New(t)
		r.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Consul-Index", "1")
			fmt.Fprint(w, `[{"Node": "\"]\\"},`, strings.Repeat("{},", httpsource.MaxElements), "{}]")
		}), nil)
		r.Fails(r.Follow(r.Provider(New, &pb.Discovery{Consul: &pb.ConsulDiscovery{Address: "http://consul.test"}})), "list elements")
	})
}
