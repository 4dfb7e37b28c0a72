package document

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func compactText(t *testing.T, m proto.Message) string {
	t.Helper()
	data, err := protojson.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(data), " ", "")
}

func TestDocuments_Instance(t *testing.T) {
	const text = `service: web
address: 10.0.0.1
port: 80
weight: 0x10
tags: [1, true, v1]
metadata: {a: 1, b: yes}
checks:
  - &c {type: http, path: /, interval: 1m30s, timeout: 500ms}
  - *c
ports: {admin: 81}
draining: true
`
	docs, err := Parse("f.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	var in pb.Instance
	if err := docs[0].Message(&in); err != nil {
		t.Fatal(err)
	}
	check := `{"type":"CHECK_TYPE_HTTP","path":"/","interval":"90s","timeout":"0.500s"}`
	want := `{"service":"web","address":"10.0.0.1","port":80,"ports":{"admin":81},"weight":16,"tags":["1","true","v1"],` +
		`"metadata":{"a":"1","b":"yes"},"draining":true,"checks":[` + check + "," + check + "]}"
	if got := compactText(t, &in); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestDocuments_Errors(t *testing.T) {
	tests := []struct{ text, want string }{
		{"port: many", `f:1: port: "many" is not an integer`},
		{"port: 4294967296", "f:1: port: 4294967296 is not an integer from 0 to 4294967295"},
		{"\nports: {admin: 81}\nportz: 1", `f:3: unknown field "portz"; did you mean "port"?`},
		{"checks: [{kind: x}]", `f:1: unknown field "kind"; the fields of checks[0] are id, type, path`},
		{"checks: [{type: x}]", `f:1: type: "x" is not one of http, tcp, grpc, ttl`},
		{"checks: [{type: ttl, ttl: [1]}]", `f:1: ttl must be a single value`},
		{"checks: ttl", `f:1: checks must be a list`},
		{"checks: [ttl]", `f:1: checks[0] must be a mapping; its fields are id, type`},
		{"metadata: x", `f:1: metadata must be a mapping of keys to values`},
		{"service: a\nservice: b", "f:2: service is specified twice"},
		{"metadata:\n  a: 1\n  a: 2", "f:3: a is specified twice"},
		{"draining: perhaps", "f:1: "},
	}
	for _, tt := range tests {
		docs, err := Parse("f", []byte(tt.text))
		if err == nil {
			err = docs[0].Message(&pb.Instance{})
		}
		if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%q: error = %v, want %q", tt.text, err, tt.want)
		}
	}
}

// TestDocuments_AsToolsWriteThem: byte-order marks, and the escapes of Python and PHP.
func TestDocuments_AsToolsWriteThem(t *testing.T) {
	for _, text := range []string{
		`{"name": "web", "metadata": {"team": "\ud83d\ude00", "path": "\/healthz"}}`,
		"\ufeff{\"name\": \"web\",\r\n\"metadata\": {\"team\": \"😀\", \"path\": \"/healthz\"}}",
		"\ufeffname: web\r\nmetadata: {<<: {team: 😀}, path: /healthz}\r\n",
	} {
		docs, err := Parse("f", []byte(text))
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		var s pb.Service
		if err := docs[0].Message(&s); err != nil || s.GetName() != "web" || s.GetMetadata()["team"] != "😀" || s.GetMetadata()["path"] != "/healthz" {
			t.Errorf("%s: read as %v, %v", text, &s, err)
		}
	}
}

// TestDocuments_NumbersAreDecimal: YAML 1.1 has numbers in base 8.
func TestDocuments_NumbersAreDecimal(t *testing.T) {
	docs, err := Parse("f", []byte("port: 0443\nweight: 0100\nports: {admin: \"0081\", x: 0x10}\n"))
	if err != nil {
		t.Fatal(err)
	}
	var in pb.Instance
	if err := docs[0].Message(&in); err != nil || in.GetPort() != 443 || in.GetWeight() != 100 || in.GetPorts()["admin"] != 81 || in.GetPorts()["x"] != 16 {
		t.Errorf("read as %v, %v", &in, err)
	}
}

func FuzzDocuments(f *testing.F) {
	f.Add([]byte("kind: instance\nservice: web\nchecks: [{type: http}]\n---\nkind: config\nvalue: x\n"))
	f.Add([]byte("{\n\t\"kind\": \"route\"\n}"))
	f.Add([]byte("a: &a [*a]"))
	f.Add([]byte("checks: &c [{type: ttl}, *c]"))
	f.Fuzz(func(t *testing.T, data []byte) {
		docs, err := Parse("f", data)
		if err != nil {
			return
		}
		for _, d := range docs {
			if _, err := d.Prepare(Scope{}); err != nil && fault.KindOf(err) == fault.Internal {
				t.Errorf("%q: %v", data, err)
			}
			_ = d.Message(&pb.TxnRequest{})
		}
	})
}

// What breaks a rule of the API is said by apply as by the server.
func TestPrepare_Words(t *testing.T) {
	for text, want := range map[string]string{
		"{kind: service, name: Web}":                                     `f:1: service Web: name: "Web" is not a valid DNS label (uppercase letters are not allowed: use "web")`,
		"{kind: tenant, name: '', uid: }":                                "f:1: tenant : name: is empty",
		"{kind: instance, service: web, address: 10.0.0.1, port: 70000}": "f:1: instance web/10.0.0.1-70000: port: must be at most 65535 (got 70000)",

		"kind: limit\nrates:\n- requests: 1\n- per: 1s\n  requests: 10r/s": `f:5: rates[1].requests: "10r/s" is not an integer`,
		"kind: limit\nbandwidth:\n  upload: 1MiB":                          `f:3: bandwidth.upload: "1MiB" is not an integer`,
		"kind: instance\nports:\n  a: 1\n  a.b: -1":                        `f:4: ports[a.b]: -1 is not a non-negative integer`,
		"kind: waf\nmaxBody: big":                                          `f:2: max_body: "big" is not an integer`,
		"{kind: limit, target: shop}":                                      "f:1: target must be a mapping; its fields are kind, name, gateway",
		"{kind: limit, scope: cluster}":                                    `f:1: scope: "cluster" is not one of local, global`,

		"{kind: namespace, deny: 1}": `f:1: unknown field "deny"; the fields of namespace are tenant, name, description, ` +
			"unrestricted_vault_grants, survive, regions, witness",

		"{kind: config, value: {a: 1}}":     "f:1: value must be a single value, not a mapping: to use it as text, quote it or write it as a block after `|`",
		"{kind: instance, ports: {a: [1]}}": "f:1: ports[a] must be a single value, not a list",

		"{kind: route, name: a, hosts: [a.example], redirect: {status: 200}}": "f:1: route a: redirect.status: must be one of 301, 302, 303, 307, 308 (got 200)",
		"{kind: route, name: a, hosts: [a.example], redirect: {scheme: ftp}}": `f:1: route a: redirect.scheme: must be one of http, https (got "ftp")`,
		"{kind: fault, name: a, target: {kind: namespace}}":                   "f:1: fault a: does not specify a fault to inject (set delay, status or both)",
	} {
		docs, err := Parse("f", []byte(text))
		if err == nil {
			_, err = docs[0].Prepare(Scope{})
		}
		if err == nil || err.Error() != want {
			t.Errorf("%s: %v\nwant %s", text, err, want)
		}
	}
}
