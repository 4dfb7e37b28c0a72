package addressing

import (
	"fmt"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

func TestFrontends_LastWriteWins(t *testing.T) {
	s := newStore(t)
	expect := func(want string) {
		t.Helper()
		got := ""
		for _, d := range Frontends(s.View(), "default") {
			got += fmt.Sprintf("%v:%d=%s/%s:%s ", d.Addresses, d.Port, d.Service.Namespace, d.Service.Name, d.PortName)
		}
		if _, announced := s.changes.Addresses["default"]; got != want || !announced || s.changes.IsEmpty() {
			t.Errorf("got %q (announced: %t), want %q", got, announced, want)
		}
	}
	const alone = "[10.96.0.1 fd00::1]:80=default/web: [10.96.0.1 fd00::1]:81=default/web:admin "
	s.check(s.put(`frontend {name: "web" addresses: ["10.96.0.1", "FD00:0::1"] ports: [{port: 80}, {port: 81 name: "admin"}]}`))
	expect(alone)
	s.check(s.put(`frontend {namespace: "team" name: "new" service: "db" addresses: "::ffff:10.96.0.1" ports {port: 80}}`))
	expect("[fd00::1]:80=default/web: [10.96.0.1 fd00::1]:81=default/web:admin [10.96.0.1]:80=team/db: ")
	op, err := registry.DeleteResourceOp(s.View(), registry.RefTo(record.KindFrontend, "", "team", "new"), 0, registry.Write{})
	s.check(err)
	s.do(op)
	expect(alone)
}

func TestInvalidResources(t *testing.T) {
	s := newStore(t)
	rejects := func(field, format string, values ...string) {
		for _, value := range values {
			err := s.put(fmt.Sprintf(format, value))
			if e, ok := fault.As(err); !ok || !strings.HasPrefix(e.Field, field) {
				t.Errorf("%s with %s: got %v", field, value, err)
			}
		}
	}
	rejects("frontend.addresses[1]", `frontend {name: "a" ports {port: 80} addresses: ["10.0.0.1", %q]}`, "", "None", "10.0.0.0/8", "10.0.0.2:80", "0.0.0.0",
		"127.0.0.1", "::1", "fe80::1", "fd00::1%eth0", "224.0.0.1", "240.0.0.1", "::ffff:240.0.0.1", "fd5c:7a1e:93b4::1", "::ffff:10.0.0.1")
	rejects("frontend.addresses", `frontend {name: "a" ports {port: 80} %s}`, "")
	rejects("frontend.ports", `frontend {name: "a" addresses: "10.0.0.1" ports: [%s]}`, "", "{}", "{port: 65536}", "{port: 1}, {port: 1}", `{port: 1 name: "A B"}`)
	rejects("frontend.service", `frontend {name: "a" service: %q}`, "team/web", "service")
	rejects("mesh.outbound_networks[0]", `mesh {name: "a" target {kind: TARGET_KIND_TENANT} outbound_networks: %q}`,
		"", "example.com", "10.0.0.1", "10.0.0.1/8", "10.0.0.0/33", "::ffff:10.0.0.0/104")
}

const (
	allow = "outbound: MESH_OUTBOUND_ALLOW "
	deny  = "outbound: MESH_OUTBOUND_DENY "
	other = "mtls: MUTUAL_TLS_STRICT "
	ten   = `outbound_networks: "10.0.0.0/8" `
	small = `outbound_networks: ["fd00::/8", "10.1.0.0/16", "fd00::/8"] `
)

func TestOutboundOf(t *testing.T) {
	for _, c := range []struct {
		tenant string
		// service has the policies for the service, which regions wrote at the same time.
		service []string
		want    string
	}{
		{other, nil, "false []"},
		{deny + ten, []string{other}, "true [10.0.0.0/8]"},
		{deny, []string{allow}, "false []"},
		{deny + ten, []string{small}, "true [10.1.0.0/16 fd00::/8]"},
		{deny + `locked: "outbound"`, []string{allow + ten}, "true []"},
		{ten + `locked: "outbound_networks"`, []string{deny + small}, "true [10.0.0.0/8]"},
		{"outbound: 9", nil, "true []"},
		{other, []string{allow + small, deny + ten, allow}, "true [10.0.0.0/8]"},
		{deny, []string{allow, other}, "true []"},
		{deny, []string{ten, small}, "true [10.1.0.0/16]"},
	} {
		s := newStore(t)
		s.check(s.put(`mesh {name: "all" target {kind: TARGET_KIND_TENANT} ` + c.tenant + `}`))
		var ops []record.Op
		for n, settings := range c.service {
			op, err := s.putOp(fmt.Sprintf(`mesh {namespace: "team" name: "p%d" target {kind: TARGET_KIND_SERVICE name: "web"} %s}`, n, settings))
			s.check(err)
			ops = append(ops, op)
		}
		for _, op := range ops {
			s.do(op)
		}
		if o := OutboundOf(s.View(), registry.ServiceOf("", "team", "web")); fmt.Sprint(o.Deny, o.Networks) != c.want {
			t.Errorf("%+v: got %t %v", c, o.Deny, o.Networks)
		}
	}
}
