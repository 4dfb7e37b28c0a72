package registry

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// wantFault checks kind, field and text of an error; an empty want is none.
func wantFault(t *testing.T, err error, kind fault.Kind, field, text string) {
	t.Helper()
	if text == "" {
		if err != nil {
			t.Fatalf("error %q, want none", err)
		}
		return
	}
	f, ok := fault.As(err)
	if !ok {
		t.Fatalf("error %v, want %q", err, text)
	}
	if f.Kind != kind || f.Field != field || !strings.Contains(f.Text(), text) {
		t.Fatalf("error %v of field %q: %q\nwant %v of field %q with %q", f.Kind, f.Field, f.Text(), kind, field, text)
	}
}

func TestRegisterOp_RefusesByField(t *testing.T) {
	long := strings.Repeat("x", 64)
	tests := []struct {
		name   string
		change func(*pb.Instance)
		field  string
		text   string
	}{
		{"port 70000", func(i *pb.Instance) { i.Port = 70000 }, "instance.port", "instance.port: 70000 exceeds the maximum of 65535"},
		{"port 0", func(i *pb.Instance) { i.Port = 0 }, "instance.port", "0 is not a valid port"},
		{"named port 0", func(i *pb.Instance) { i.Ports = map[string]uint32{"a": 0} }, "instance.ports[a]", "0 is not a valid port"},
		{"named port 65536", func(i *pb.Instance) { i.Ports = map[string]uint32{"a": 65536} }, "instance.ports[a]", "exceeds the maximum of 65535"},
		{"name of a port", func(i *pb.Instance) { i.Ports = map[string]uint32{"A b": 1} }, "instance.ports", "not a valid DNS label"},
		{"no service", func(i *pb.Instance) { i.Service = "" }, "instance.service", "is empty"},
		{"service with NUL", func(i *pb.Instance) { i.Service = "we\x00b" }, "instance.service", "NUL byte"},
		{"service not UTF-8", func(i *pb.Instance) { i.Service = "we\xffb" }, "instance.service", "not valid UTF-8"},
		{"service with dots", func(i *pb.Instance) { i.Service = ".." }, "instance.service", "not a valid DNS label"},
		{"service in upper case", func(i *pb.Instance) { i.Service = "Web" }, "instance.service", `use "web"`},
		{"service too long", func(i *pb.Instance) { i.Service = long }, "instance.service", "64 bytes long, the limit is 63"},
		{"service with hyphen at the end", func(i *pb.Instance) { i.Service = "web-" }, "instance.service", "not a valid DNS label"},
		{"reserved global", func(i *pb.Instance) { i.Service = "global" }, "instance.service", "is reserved for use in DNS names"},
		{"reserved ns", func(i *pb.Instance) { i.Service = "ns" }, "instance.service", "is reserved for use in DNS names"},
		{"reserved service", func(i *pb.Instance) { i.Service = "service" }, "instance.service", "is reserved for use in DNS names"},
		{"reserved namespace", func(i *pb.Instance) { i.Namespace = "ns" }, "instance.namespace", "is reserved for use in DNS names"},
		{"id with slash", func(i *pb.Instance) { i.Id = "a/b" }, "instance.id", `contains "/"`},
		{"id with dots", func(i *pb.Instance) { i.Id = "a..b" }, "instance.id", "is not a valid id"},
		{"id dot", func(i *pb.Instance) { i.Id = "." }, "instance.id", "is not a valid id"},
		{"id with NUL", func(i *pb.Instance) { i.Id = "a\x00" }, "instance.id", "NUL byte"},
		{"id not UTF-8", func(i *pb.Instance) { i.Id = "\xc3" }, "instance.id", "not valid UTF-8"},
		{"id of letters", func(i *pb.Instance) { i.Id = "größe" }, "instance.id", `contains "ö"`},
		{"id too long", func(i *pb.Instance) { i.Id = strings.Repeat("a", 129) }, "instance.id", "the limit is 128"},
		{"no address", func(i *pb.Instance) { i.Address = "" }, "instance.address", "is empty"},
		{"host name with a port", func(i *pb.Instance) { i.Address = "web.example:80" }, "instance.address", "includes a port"},
		{"host name with a sidecar", func(i *pb.Instance) { i.Address, i.SidecarPort = "web.example", 21000 }, "instance.address", "needs an IP address"},
		{"short IP address", func(i *pb.Instance) { i.Address = "127.1" }, "instance.address", "not a valid IP address or host name"},
		{"URL", func(i *pb.Instance) { i.Address = "http://web.example" }, "instance.address", "not a valid IP address or host name"},
		{"hexadecimal IP address", func(i *pb.Instance) { i.Address = "0x7f000001" }, "instance.address", "not a valid IP address or host name"},
		{"long tag", func(i *pb.Instance) { i.Tags = []string{strings.Repeat("x", 4097)} }, "instance.tags[0]", "the limit is 4096"},
		{"large tags", func(i *pb.Instance) { i.Tags = slices.Repeat([]string{strings.Repeat("x", 4096)}, 17) }, "instance.tags", "in total"},
		{"address with port", func(i *pb.Instance) { i.Address = "10.0.0.1:80" }, "instance.address", "includes a port"},
		{"v6 with zone", func(i *pb.Instance) { i.Address = "fe80::1%eth0" }, "instance.address", "has an IPv6 zone"},
		{"unspecified", func(i *pb.Instance) { i.Address = "0.0.0.0" }, "instance.address", "not an address that clients can connect to"},
		{"unspecified v6", func(i *pb.Instance) { i.Address = "::" }, "instance.address", "not an address that clients can connect to"},
		{"multicast", func(i *pb.Instance) { i.Address = "224.0.0.1" }, "instance.address", "not a unicast address"},
		{"broadcast", func(i *pb.Instance) { i.Address = "255.255.255.255" }, "instance.address", "not a unicast address"},
		{"not an address", func(i *pb.Instance) { i.Address = "10.0.0.1/8" }, "instance.address", "not a valid IP address"},
		{"zone with space", func(i *pb.Instance) { i.Zone = "a b" }, "instance.zone", "a space or a slash"},
		{"zone with newline", func(i *pb.Instance) { i.Zone = "a\n" }, "instance.zone", "control character"},
		{"weight", func(i *pb.Instance) { i.Weight = 65536 }, "instance.weight", "65536 exceeds the maximum of 65535"},
		{"empty tag", func(i *pb.Instance) { i.Tags = []string{"a", ""} }, "instance.tags[1]", "is empty"},
		{"tag with NUL", func(i *pb.Instance) { i.Tags = []string{"\x00"} }, "instance.tags[0]", "NUL byte"},
		{"tags", func(i *pb.Instance) { i.Tags = make([]string, 257) }, "instance.tags", "257 tags, the limit is 256"},
		{"metadata key", func(i *pb.Instance) { i.Metadata = map[string]string{"": "x"} }, "instance.metadata", "empty key"},
		{"metadata value", func(i *pb.Instance) { i.Metadata = map[string]string{"k": "\xff"} }, "instance.metadata[k]", "not valid UTF-8"},
		{"tenant unknown", func(i *pb.Instance) { i.Tenant = "acme" }, "instance.tenant", "supercluster tenant create acme"},
		{"namespace unknown", func(i *pb.Instance) { i.Namespace = "shop" }, "instance.namespace", "supercluster namespace create shop --tenant default"},
		{"tenant malformed", func(i *pb.Instance) { i.Tenant = "a b" }, "instance.tenant", "not a valid DNS label"},
	}
	s := newStore(t)
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			in := web("a")
			tt.change(in)
			before := proto.CloneOf(in)
			_, _, err := RegisterOp(s.view, in, Write{})
			kind := fault.Invalid
			if strings.HasSuffix(tt.name, "unknown") {
				kind = fault.NotFound
			}
			wantFault(t, err, kind, tt.field, tt.text)
			if kind == fault.Invalid {
				wantFault(t, CheckWrite(in), kind, tt.field, tt.text)
			}
			if !proto.Equal(in, before) {
				t.Error("the request was changed")
			}
		})
	}
	if _, _, err := RegisterOp(s.view, nil, Write{}); !fault.Is(err, fault.Invalid) {
		t.Errorf("no instance: %v", err)
	}
	_, _, err := RegisterOp(s.view, web("a"), Write{RequestID: strings.Repeat("r", 65)})
	wantFault(t, err, fault.Invalid, "options.request_id", "65 bytes long")
}

func TestRegisterOp_Defaults(t *testing.T) {
	s := newStore(t)
	out := s.register(t, &pb.Instance{
		Service: "web", Address: "2001:DB8::1", Port: 8080, Tags: []string{"b", "a", "b"},
		Health: pb.Health_HEALTH_CRITICAL, Meta: &pb.Meta{Version: 9}, Region: "elsewhere", DrainUntil: timestamppb.Now(),
		Checks: []*pb.Check{
			{Type: pb.CheckType_CHECK_TYPE_TTL},
			{Type: pb.CheckType_CHECK_TYPE_HTTP},
			{Id: "fast", Type: pb.CheckType_CHECK_TYPE_TCP, Interval: durationpb.New(500 * time.Millisecond)},
		},
	})
	want := &pb.Instance{
		Tenant: "default", Namespace: "default", Service: "web", Id: "2001-db8--1-8080", Address: "2001:db8::1", Port: 8080,
		Weight: 100, Tags: []string{"a", "b"}, Region: testRegion,
		Checks: []*pb.Check{
			{
				Id: "fast", Type: pb.CheckType_CHECK_TYPE_TCP, Interval: durationpb.New(500 * time.Millisecond),
				Timeout: durationpb.New(500 * time.Millisecond), Rise: 1, Fall: 3,
			},
			{
				Id: "http", Type: pb.CheckType_CHECK_TYPE_HTTP, Path: "/", Interval: durationpb.New(2 * time.Second),
				Timeout: durationpb.New(time.Second), Rise: 1, Fall: 3,
			},
			{Id: "ttl", Type: pb.CheckType_CHECK_TYPE_TTL, Ttl: durationpb.New(15 * time.Second), Rise: 1, Fall: 1},
		},
	}
	if !proto.Equal(out, want) {
		t.Errorf("got  %v\nwant %v", out, want)
	}
	for address, id := range map[string]string{
		"10.0.0.1": "10.0.0.1-80", "::1": "1-80", "::ffff:10.0.0.1": "10.0.0.1-80", "1::": "1---80",
	} {
		if out := s.register(t, &pb.Instance{Service: "web", Address: address, Port: 80}); out.GetId() != id {
			t.Errorf("the default id of %s is %q, want %q", address, out.GetId(), id)
		}
	}
}

func TestRegisterOp_RefusesChecks(t *testing.T) {
	ms := func(n int) *durationpb.Duration { return durationpb.New(time.Duration(n) * time.Millisecond) }
	const http, tcp, grpc, ttl = pb.CheckType_CHECK_TYPE_HTTP, pb.CheckType_CHECK_TYPE_TCP, pb.CheckType_CHECK_TYPE_GRPC, pb.CheckType_CHECK_TYPE_TTL
	const https, tls, udp = pb.CheckType_CHECK_TYPE_HTTPS, pb.CheckType_CHECK_TYPE_TLS, pb.CheckType_CHECK_TYPE_UDP
	tests := []struct {
		name  string
		check *pb.Check
		field string // below instance.checks[1]
		text  string
	}{
		{"no type", &pb.Check{}, ".type", "use http, https, tcp, tls, udp, grpc, h2ping, ttl, alias or external"},
		{"unknown type", &pb.Check{Type: 99}, ".type", "99 is not a valid check type"},
		{"id", &pb.Check{Type: tcp, Id: "A"}, ".id", "not a valid DNS label"},
		{"same id", &pb.Check{Type: tcp, Id: "first"}, ".id", `"first" is already the id of instance.checks[0]`},
		{"path", &pb.Check{Type: http, Path: "healthz"}, ".path", "must start with `/`"},
		{"path with newline", &pb.Check{Type: http, Path: "/\r\nX: y"}, ".path", "control character"},
		{"path with space", &pb.Check{Type: http, Path: "/a b"}, ".path", "encode a space as %20"},
		{"path of tcp", &pb.Check{Type: tcp, Path: "/"}, ".path", "is only valid for http, https and grpc checks"},
		{"host of tcp", &pb.Check{Type: tcp, Host: "a"}, ".host", "is only valid for http and https checks"},
		{"host", &pb.Check{Type: http, Host: "a\r\nb"}, ".host", "not a valid host"},
		{"port", &pb.Check{Type: tcp, Port: 70000}, ".port", "70000 exceeds the maximum of 65535"},
		{"interval too short", &pb.Check{Type: tcp, Interval: ms(99)}, ".interval", "99ms is below the minimum of 100ms"},
		{"interval too long", &pb.Check{Type: tcp, Interval: ms(3600_001)}, ".interval", "exceeds the maximum of 1h0m0s"},
		{"interval malformed", &pb.Check{Type: tcp, Interval: &durationpb.Duration{Seconds: 1, Nanos: -1}}, ".interval", "not a valid duration"},
		{"timeout above interval", &pb.Check{Type: tcp, Interval: ms(200), Timeout: ms(201)}, "", ""},
		{"timeout zero", &pb.Check{Type: tcp, Timeout: ms(0)}, ".timeout", "0s is below the minimum of 1ms"},
		{"rise", &pb.Check{Type: tcp, Rise: 101}, ".rise", "101 exceeds the maximum of 100"},
		{"fall", &pb.Check{Type: tcp, Fall: 101}, ".fall", "101 exceeds the maximum of 100"},
		{"ttl of tcp", &pb.Check{Type: tcp, Ttl: ms(1000)}, ".ttl", "is only valid for ttl checks"},
		{"ttl too short", &pb.Check{Type: ttl, Ttl: ms(999)}, ".ttl", "below the minimum of 1s"},
		{"ttl too long", &pb.Check{Type: ttl, Ttl: ms(86400_001)}, ".ttl", "exceeds the maximum of 24h"},
		{"interval of ttl", &pb.Check{Type: ttl, Interval: ms(1000)}, ".interval", "is not valid for ttl checks"},
		{"path of ttl", &pb.Check{Type: ttl, Path: "/"}, ".path", "is not valid for ttl checks"},
		{"fall of ttl", &pb.Check{Type: ttl, Fall: 2}, ".fall", "is not valid for ttl checks"},
		{"grpc with a service", &pb.Check{Type: grpc, Path: "my.Service", Port: 9000}, "", ""},
		{"path of tls", &pb.Check{Type: tls, Path: "/"}, ".path", "is only valid for http, https and grpc checks"},
		{"path of https", &pb.Check{Type: https, Path: "healthz"}, ".path", "must start with `/`"},
		{"tls of http", &pb.Check{Type: http, Tls: &pb.BackendTLS{}}, ".tls", "is only valid for https, tls, grpc and h2ping checks"},
		{"tls of ttl", &pb.Check{Type: ttl, Tls: &pb.BackendTLS{}}, ".tls", "is not valid for ttl checks"},
		{"client certificate", &pb.Check{Type: https, Tls: &pb.BackendTLS{Certificate: "/c.pem", Key: "/c.key"}}, ".tls.certificate", "checks do not support client certificates"},
		{"ca", &pb.Check{Type: https, Tls: &pb.BackendTLS{Ca: "/etc/ca.pem"}}, ".tls.ca", "contains no certificate (provide the certificates in PEM"},
		{"udp of tcp", &pb.Check{Type: tcp, Udp: &pb.UDPProbe{}}, ".udp", "is only valid for udp checks"},
		{"udp hex", &pb.Check{Type: udp, Udp: &pb.UDPProbe{SendHex: "0x00"}}, ".udp.send_hex", "is not valid hex"},
		{"udp with two contents", &pb.Check{Type: udp, Udp: &pb.UDPProbe{SendHex: "00", Send: "a"}}, ".udp.send_hex", "remove one of them"},
		{"udp too long", &pb.Check{Type: udp, Udp: &pb.UDPProbe{Send: strings.Repeat("a", 1025)}}, ".udp.send", "1025 bytes, the limit is 1024"},
		{"udp without a wanted answer", &pb.Check{Type: udp, Udp: &pb.UDPProbe{OneWay: true, Expect: "a"}}, ".udp.one_way", "remove one of them"},
		{"udp alone", &pb.Check{Type: udp}, "", ""},
		{"https with all", &pb.Check{Type: https, Host: "shop.example", Tls: &pb.BackendTLS{Name: "Shop.Example.", Sni: "x.example"}}, "", ""},
		{"http with all", &pb.Check{Type: http, Path: "/h?x=1", Host: "shop.example:80", Timeout: ms(1)}, "", ""},
	}
	s := newStore(t)
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			in := web("a")
			in.Checks = []*pb.Check{{Type: tcp, Id: "first"}, tt.check}
			_, _, err := RegisterOp(s.view, in, Write{})
			wantFault(t, err, fault.Invalid, "instance.checks[1]"+tt.field, tt.text)
		})
	}
	in := web("a")
	in.Checks = make([]*pb.Check, 17)
	_, _, err := RegisterOp(s.view, in, Write{})
	wantFault(t, err, fault.Invalid, "instance.checks", "17 checks, the limit is 16")
}

func TestPutServiceOp_RefusesByField(t *testing.T) {
	tests := []struct {
		name  string
		in    *pb.Service
		field string
		text  string
	}{
		{"name", &pb.Service{Name: "ns"}, "service.name", "is reserved for use in DNS names"},
		{"protocol", &pb.Service{Name: "a", Protocol: 9}, "service.protocol", "9 is not a valid protocol"},
		{"port name", &pb.Service{Name: "a", Ports: []*pb.Port{{Name: ""}}}, "service.ports[0].name", "is empty"},
		{"port twice", &pb.Service{Name: "a", Ports: []*pb.Port{{Name: "x"}, {Name: "x"}}}, "service.ports[1].name", "is already the name of service.ports[0]"},
		{"port", &pb.Service{Name: "a", Ports: []*pb.Port{{Name: "x", Port: 65536}}}, "service.ports[0].port", "exceeds the maximum of 65535"},
		{"port protocol", &pb.Service{Name: "a", Ports: []*pb.Port{{Name: "x", Protocol: -1}}}, "service.ports[0].protocol", "not a valid protocol"},
		{"ports", &pb.Service{Name: "a", Ports: make([]*pb.Port, 33)}, "service.ports", "33 ports"},
		{"metadata", &pb.Service{Name: "a", Metadata: map[string]string{"a\x00": ""}}, "service.metadata", "NUL"},
		{"tenant", &pb.Service{Name: "a", Tenant: "x"}, "service.tenant", "there is no tenant"},
		{"port by instance", &pb.Service{Name: "a", Ports: []*pb.Port{{Name: "x"}}}, "", ""},
		{"none", nil, "service", "is missing"},
	}
	s := newStore(t)
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, _, err := PutServiceOp(s.view, tt.in, 0, Write{})
			kind := fault.Invalid
			if tt.name == "tenant" {
				kind = fault.NotFound
			}
			wantFault(t, err, kind, tt.field, tt.text)
			if kind == fault.Invalid && tt.in != nil {
				wantFault(t, CheckWrite(tt.in), kind, tt.field, tt.text)
			}
		})
	}
}

func TestPutRouteOp_RefusesByField(t *testing.T) {
	tests := []struct {
		name   string
		change func(*pb.Route)
		field  string
		text   string
	}{
		{"name", func(r *pb.Route) { r.Name = "a/b" }, "route.name", "not a valid DNS label"},
		{"no host", func(r *pb.Route) { r.Hosts = nil }, "route.hosts", "is empty"},
		{"empty host", func(r *pb.Route) { r.Hosts = []string{"a", ""} }, "route.hosts[1]", "is empty"},
		{"host with port", func(r *pb.Route) { r.Hosts = []string{"a.example:80"} }, "route.hosts[0]", "remove the port"},
		{"host with star inside", func(r *pb.Route) { r.Hosts = []string{"a.*.example"} }, "route.hosts[0]", "not a valid host name"},
		{"host with star as part", func(r *pb.Route) { r.Hosts = []string{"*a.example"} }, "route.hosts[0]", "not a valid host name"},
		{"host with NUL", func(r *pb.Route) { r.Hosts = []string{"a\x00"} }, "route.hosts[0]", "NUL"},
		{"host twice", func(r *pb.Route) { r.Hosts = []string{"a.example", "A.Example."} }, "route.hosts[1]", "is a duplicate of route.hosts[0]"},
		{"hosts", func(r *pb.Route) { r.Hosts = make([]string, 33) }, "route.hosts", "33 hosts"},
		{"prefix", func(r *pb.Route) { r.Prefix = "shop" }, "route.prefix", "must start with `/`"},
		{"prefix with query", func(r *pb.Route) { r.Prefix = "/a?b" }, "route.prefix", "only the path is matched"},
		{"prefix with dots", func(r *pb.Route) { r.Prefix = "/a/../b" }, "route.prefix", `the segment ".."`},
		{"prefix with newline", func(r *pb.Route) { r.Prefix = "/\n" }, "route.prefix", "control character"},
		{"service", func(r *pb.Route) { r.Service = "" }, "route.service", "is empty"},
		{"reserved service", func(r *pb.Route) { r.Service = "global" }, "route.service", "reserved"},
		{"port", func(r *pb.Route) { r.Port = "80 " }, "route.port", "not a valid DNS label"},
		{"IPv6 address with port", func(r *pb.Route) { r.Hosts = []string{"[::1]:80"} }, "route.hosts[0]", "remove the port"},
		{"URL as host", func(r *pb.Route) { r.Hosts = []string{"https://a.example"} }, "route.hosts[0]", "remove the scheme and path"},
		{"two forms of a host", func(r *pb.Route) { r.Hosts = []string{"bücher.example", "xn--bcher-kva.example"} }, "route.hosts[1]", "is a duplicate of route.hosts[0]"},
		{"prefix with a space", func(r *pb.Route) { r.Prefix = "/a b" }, "route.prefix", "encode a space as %20"},
		{"prefix with dots below two slashes", func(r *pb.Route) { r.Prefix = "//a/../b" }, "route.prefix", `use "//b"`},
		{"fine", func(r *pb.Route) { r.Hosts = []string{"*", "*.Shop.example", "a_b.example", "10.0.0.1"} }, "", ""},
	}
	s := newStore(t)
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			in := &pb.Route{Name: "shop", Hosts: []string{"shop.example"}, Service: "web"}
			tt.change(in)
			_, out, err := PutRouteOp(s.view, in, 0, Write{})
			wantFault(t, err, fault.Invalid, tt.field, tt.text)
			wantFault(t, CheckWrite(in), fault.Invalid, tt.field, tt.text)
			if err == nil && (out.GetPrefix() != "/" || out.GetHosts()[1] != "*.shop.example" || in.GetHosts()[1] != "*.Shop.example") {
				t.Errorf("got %v of %v", out, in)
			}
		})
	}
}

// Hosts are kept as browsers send them.
func TestPutRouteOp_Hosts(t *testing.T) {
	s := newStore(t)
	_, out, err := PutRouteOp(s.view, &pb.Route{Name: "shop", Service: "web", Hosts: []string{
		"Bücher.example.", "*.Straße.example", "[2001:DB8:0::1]", "::1", "10.0.0.1", "a_b.example",
	}}, 0, Write{})
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"xn--bcher-kva.example", "*.xn--strae-oqa.example", "[2001:db8::1]", "[::1]", "10.0.0.1", "a_b.example"}
	if !slices.Equal(out.GetHosts(), want) {
		t.Errorf("hosts %q, want %q", out.GetHosts(), want)
	}
}

func TestConfigName(t *testing.T) {
	for name, text := range map[string]string{
		"a": "", "app/db/url": "", "größe": "", "a b": "", "...": "",
		"":                       "is empty",
		"/a":                     "empty segment",
		"a/":                     "empty segment",
		"a//b":                   "empty segment",
		"a/../b":                 `the segment ".."`,
		"./a":                    `the segment "."`,
		"a\x00":                  "NUL",
		"a\xff":                  "UTF-8",
		"a\nb":                   "control character",
		strings.Repeat("x", 513): "the limit is 512",
	} {
		s := newStore(t)
		_, _, err := PutConfigOp(s.view, &pb.Config{Name: name}, Condition{}, Write{})
		wantFault(t, err, fault.Invalid, "config.name", text)
		wantFault(t, CheckWrite(&pb.Config{Name: name}), fault.Invalid, "config.name", text)
		_, err = DeleteResourceOp(s.view, ConfigKey{Name: name}.Ref(), 0, Write{})
		wantFault(t, err, fault.Invalid, "name", text)
	}
}

func TestTenancy_RefusesByField(t *testing.T) {
	s := newStore(t)
	_, _, err := CreateTenantOp(&pb.Tenant{Name: "A"}, [16]byte{}, Write{})
	wantFault(t, err, fault.Invalid, "tenant.name", `use "a"`)
	_, _, err = CreateTenantOp(&pb.Tenant{Name: "a", Description: strings.Repeat("x", 1025)}, [16]byte{}, Write{})
	wantFault(t, err, fault.Invalid, "tenant.description", "limit is 1024")
	_, _, err = CreateNamespaceOp(s.view, &pb.Namespace{Name: "service"}, Write{})
	wantFault(t, err, fault.Invalid, "namespace.name", "reserved")
	_, _, err = CreateNamespaceOp(s.view, &pb.Namespace{Tenant: "nobody", Name: "a"}, Write{})
	wantFault(t, err, fault.NotFound, "namespace.tenant", "supercluster tenant create nobody")
	_, err = DeleteTenantOp("default", Write{})
	wantFault(t, err, fault.Invalid, "name", "is built in and cannot be deleted")
	_, err = DeleteNamespaceOp(s.view, "", "default", Write{})
	wantFault(t, err, fault.Invalid, "name", "can only be deleted together with its tenant")
	_, err = DeleteNamespaceOp(s.view, "nobody", "a", Write{})
	wantFault(t, err, fault.NotFound, "tenant", "no tenant")
	for address, text := range map[string]string{
		"10.0.0.1:80": "", "[::1]:80": "", "n1.example:8502": "",
		"10.0.0.1": "host:port", "::1:80": "host:port", "a:": "host:port", "a:0": "host:port", "a:70000": "host:port", "[::1:80": "host:port",
		"a\n:80": "control",
	} {
		_, err = RegionValue(&pb.Region{Name: "dc2", Addresses: []string{address}})
		wantFault(t, err, fault.Invalid, "region.addresses[0]", text)
	}
}

// TestPutRouteOp_Prefixes: one that no client's path can match is refused with the prefix to write.
func TestPutRouteOp_Prefixes(t *testing.T) {
	s := newStore(t)
	for _, tt := range []struct {
		prefix string
		whole  bool
		want   string // refused with this; nothing: accepted
	}{
		{"/api", true, ""},
		{"/café", true, ""},
		{"/a%20b/", true, ""},
		{"/caf%c3%a9", true, ""},
		{"/img-", false, ""},
		{"/~", false, ""},
		{"/%7E", false, ""},
		{"/*", false, `use "/" to match that path`},
		{"/api/**", false, `use "/api" to match that path`},
		{"/users/{id}/cart", false, `use "/users" to match that path`},
		{"/api/v[0-9]+", false, `use "/api" to match that path`},
		{"/api/.*", false, `use "/api" to match that path`},
		{"/api/v1.*", false, `use "/api/v1" to match that path`},
		{"//a/*", false, `use "//a" to match that path`},
		{`/a\b`, false, "encode the literal character as %5C"},
		{"/a/b/..;v=1/c", false, `use "/a/c"`},
		{"/a%00b", false, "proxies reject"},
		{"/a/%2E%2e/b", false, `use "/b"`},
	} {
		_, out, err := PutRouteOp(s.view, &pb.Route{Name: "shop", Hosts: []string{"a"}, Service: "web", Prefix: tt.prefix}, 0, Write{})
		if tt.want != "" {
			wantFault(t, err, fault.Invalid, "route.prefix", tt.want)
		} else if err != nil || out.GetPrefix() != tt.prefix || out.GetWholeSegments() != tt.whole {
			t.Errorf("%s: got %v, %v", tt.prefix, out, err)
		}
	}
}
