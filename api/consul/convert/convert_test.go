package convert

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/valid"
	"supercluster/test/testutil/testgrpc"
)

type generator struct{ *rand.Rand }

func pick[T any](g generator, values ...T) T { return values[g.IntN(len(values))] }

func (g generator) name() string {
	return pick(g, "web", "Web", "pg/n0", "a_b.c", "http://x:1/y", "é", "ns", "catalog-nodes", "a@b", strings.Repeat("long", 50))
}

func (g generator) address() string {
	return pick(g, "10.0.0.1", "::1", "2001:DB8::0001", "[2001:db8::1]", "::ffff:10.0.0.1", "db.example.com", "DB.Example.com.", "http://x", "224.0.0.1", "10.0.0", NoAddress)
}

func (g generator) service() *wire.Service {
	s := &wire.Service{
		ID: g.name(), Service: g.name(), Tags: []string{}, Address: pick(g, "", g.address()), Port: pick(g, 0, 80, 65535, 70000, -1),
		Meta: pick(g, nil, map[string]string{"k": "", "K": "v\n"}), SocketPath: pick(g, "", "", "/run/x.sock"), EnableTagOverride: g.IntN(4) == 0,
		Weights:  &wire.Weights{Passing: pick(g, 1, 1, 7, 65535), Warning: pick(g, 1, 1, 0)},
		Locality: pick(g, nil, nil, &wire.Locality{Region: "eu", Zone: pick(g, "", "eu-1a", "not/a zone")}),
		Ports:    pick(g, nil, nil, []wire.ServicePort{{Name: "Admin_UI", Port: 9}, {Name: "a b", Port: 8, Default: true}}),
	}
	for range g.IntN(4) {
		s.Tags = append(s.Tags, pick(g, "", "b", "a", "A", "x\ny", "traefik.http.routers.web.rule=Host(`"+strings.Repeat("x", 80)+"`)"))
	}
	s.TaggedAddresses = pick(g, nil, IPAddresses(s.Address, s.Port), map[string]wire.ServiceAddress{"lan_ipv4": {Address: "10.0.0.1"}, "wan": {Port: 1}})
	if s.Connect.Native = g.IntN(5) == 0; g.IntN(5) == 0 {
		s.Kind, s.Proxy = "connect-proxy", wire.Proxy{
			DestinationServiceName: g.name(), Config: map[string]any{"a": []any{1.5, "b"}}, Expose: wire.Object(`{"Checks":true}`),
			Upstreams: []wire.Upstream{{DestinationName: "db", LocalBindPort: 1}},
		}
	}
	return s
}

// stored returns a message as the registry returns it.
func stored[M proto.Message](t *testing.T, m M) M {
	t.Helper()
	data, err := proto.Marshal(m)
	out := proto.CloneOf(m)
	if err != nil || proto.Unmarshal(data, out) != nil {
		t.Fatalf("cannot store %v: %v", m, err)
	}
	return out
}

func sameJSON(t *testing.T, got, want any) {
	t.Helper()
	a, errA := json.Marshal(got)
	b, errB := json.Marshal(want)
	if errA != nil || errB != nil || string(a) != string(b) {
		t.Fatalf("read back\n%s, wrote\n%s (%v, %v)", a, b, errA, errB)
	}
}

func TestClientsReadBackWhatTheyWrote(t *testing.T) {
	ns := registry.NamespaceOf("", "")
	for seed := range uint64(10) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			g := generator{rand.New(rand.NewPCG(seed, 1))}
			for range 100 {
				node := &wire.Node{
					ID: pick(g, "", NodeUUID("dc", "n")), Node: g.name(), Address: g.address(), Meta: pick(g, nil, map[string]string{"a": "b"}),
					TaggedAddresses: pick(g, nil, map[string]string{"wan": g.address()}), Locality: pick(g, nil, &wire.Locality{Zone: "z"}),
				}
				sameJSON(t, NodeOf(stored(t, NodeInstance(ns, node))), node)

				s := g.service()
				in := stored(t, Instance(ns, s, node.Node, node.Address))
				sameJSON(t, ServiceOf(in), s)
				_, addressErr := valid.AddressOrHost("address", in.GetAddress())
				_, tagsErr := valid.Tags("tags", in.GetTags())
				for _, err := range []error{addressErr, tagsErr, valid.UnreservedLabel("service", in.GetService()), valid.InstanceID("id", in.GetId()), valid.Zone("zone", in.GetZone())} {
					if err != nil {
						t.Fatalf("the registry rejects %v: %v", in, err)
					}
				}

				c := &wire.Check{
					Node: node.Node, CheckID: g.name(), Name: pick(g, "", g.name()), Status: pick(g, wire.Passing, wire.Warning, wire.Critical),
					Notes: pick(g, "", "n"), Output: pick(g, "", "o"), ServiceID: s.ID, ServiceName: s.Service, ServiceTags: s.Tags,
					Type: pick(g, "", "http", "script"), Interval: pick(g, "", "5s"), ExposedPort: g.IntN(2),
					Definition: pick(g, wire.CheckProbe{}, wire.CheckProbe{HTTP: "http://x", Header: map[string][]string{"A": {"1", "2"}}, Interval: 5}),
				}
				native, err := registry.NormalCheck(stored(t, ExternalCheck(c)))
				if err != nil {
					t.Fatal(err)
				}
				sameJSON(t, CheckOf(in, native, &pb.CheckStatus{Health: Health(c.Status), Output: c.Output}, node.Node), c)
			}
		})
	}
}

func wantMessage[M proto.Message](t *testing.T, got M, text string) {
	t.Helper()
	want := proto.CloneOf(got)
	testgrpc.FromText(t, want, text)
	if !proto.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestInstanceIsUsefulToProxies(t *testing.T) {
	const common = `tenant: "default" namespace: "default" service: "web" id: "w@n1" node: "n1" `
	for _, tc := range []struct{ service, want string }{
		{`{"Port":80,"Tags":["a","b"]}`, `address: "10.0.0.9" port: 80 weight: 100 tags: ["a", "b"] consul {id: "w" node_address: true}`},
		{`{"Address":"DB.example.com","Port":80}`, `address: "db.example.com" port: 80 weight: 100 consul {id: "w" address: "DB.example.com"}`},
		{`{"Address":"unix:/x","Port":80}`, `address: "unroutable.invalid" weight: 100 consul {id: "w" address: "unix:/x" fields: '{"Port":80}'}`},
		{
			`{"Address":"::1","Weights":{"Passing":3,"Warning":1},"Locality":{"Zone":"a"},"Ports":[{"Name":"Admin_UI","Port":9,"Default":true}]}`,
			`address: "::1" port: 9 ports {key: "admin-ui" value: 9} weight: 300 zone: "a" consul {id: "w" fields:
			'{"Port":0,"Ports":[{"Name":"Admin_UI","Port":9,"Default":true}],"Weights":{"Passing":3,"Warning":1},"Locality":{"Region":"","Zone":"a"}}'}`,
		},
	} {
		s := &wire.Service{ID: "w", Service: "web"}
		if err := wire.Decode([]byte(tc.service), s); err != nil {
			t.Fatal(err)
		}
		wantMessage(t, Instance(registry.NamespaceOf("", ""), s, "N1", "10.0.0.9"), common+tc.want)
	}
}

func TestNativeCheck(t *testing.T) {
	const probe = ` interval {seconds: 5} timeout {seconds: 10} rise: 1 fall: 1`
	for definition, want := range map[string]string{
		`"HTTP":"http://localhost:81/a?b=c d"`: `type: CHECK_TYPE_HTTP address: "localhost" port: 81 path: "/a?b=c%20d" host: "localhost:81" follow_redirects: true` + probe,
		`"HTTP":"https://u:p@[::1]","Method":"POST","Body":"b","DisableRedirects":true,"TLSSkipVerify":true,"TLSServerName":"s","Header":{"Host":["h"],"A":["1"]}`: `
			type: CHECK_TYPE_HTTPS address: "::1" port: 443 path: "/" host: "h" method: "POST" body: "b" tls {insecure_skip_verify: true sni: "s"}
			headers {name: "A" value: "1"} headers {name: "Authorization" value: "Basic dTpw"}` + probe,
		`"TCP":":22"`:                          `type: CHECK_TYPE_TCP address: "127.0.0.1" port: 22` + probe,
		`"TCP":"db:22","TCPUseTLS":true`:       `type: CHECK_TYPE_TLS address: "db" port: 22 tls {}` + probe,
		`"UDP":"db:53"`:                        `type: CHECK_TYPE_UDP address: "db" port: 53 udp {one_way: true}` + probe,
		`"GRPC":"db:1/a.B","GRPCUseTLS":true`:  `type: CHECK_TYPE_GRPC address: "db" port: 1 path: "a.B" tls {}` + probe,
		`"H2PING":"db:1","H2PingUseTLS":false`: `type: CHECK_TYPE_H2PING address: "db" port: 1` + probe,
		`"AliasService":"db"`:                  `type: CHECK_TYPE_ALIAS alias {instance: "db@n1"}`,
		`"AliasNode":"N2"`:                     `type: CHECK_TYPE_ALIAS alias {service: "catalog-nodes" instance: "n2"}`,
		`"TCP":"db:1","Timeout":"1s","SuccessBeforePassing":2,"FailuresBeforeWarning":3,"FailuresBeforeCritical":4`: `
			type: CHECK_TYPE_TCP address: "db" port: 1 interval {seconds: 5} timeout {seconds: 1} rise: 2 warn: 3 fall: 4`,
		`"HTTP":"user:secret@db/health"`: "",
		`"TCP":"db"`:                     "",
		`"TCP":"db:0"`:                   "",
		`"Args":["true"]`:                "",
	} {
		var d wire.CheckDefinition
		if err := wire.Decode([]byte(`{"CheckID":"c","Interval":"5s",`+definition+`}`), &d); err != nil {
			t.Fatal(err)
		}
		c, err := NativeCheck(&d, "n1", "web")
		if (err != nil) != (want == "") || err != nil && strings.Contains(err.Error(), "secret") {
			t.Fatalf("%s: got the error %v", definition, err)
		}
		if err != nil {
			continue
		}
		if _, err := registry.NormalCheck(c); err != nil {
			t.Errorf("%s: %v", definition, err)
		}
		c.Id, c.Consul = "", nil
		wantMessage(t, c, want)
	}
}

func TestDeregisterAfterIsTheShortestAndAtLeastAMinute(t *testing.T) {
	var checks []*pb.Check
	for _, step := range [][2]time.Duration{{0, 0}, {time.Hour, time.Hour}, {2 * time.Hour, time.Hour}, {time.Second, time.Minute}} {
		c, err := NativeCheck(&wire.CheckDefinition{CheckProbe: wire.CheckProbe{TTL: 1, DeregisterCriticalServiceAfter: wire.Duration(step[0])}}, "n", "")
		checks = append(checks, c)
		if got := DeregisterAfter(checks).AsDuration(); err != nil || got != step[1] {
			t.Errorf("with %v: got %v (%v), want %v", step[0], got, err, step[1])
		}
	}
}
