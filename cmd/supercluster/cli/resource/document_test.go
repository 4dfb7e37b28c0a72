package resource

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/fault"
)

func compact(t *testing.T, m proto.Message) string {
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
	docs, err := parseDocuments("f.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	var in pb.Instance
	if err := docs[0].message(&in); err != nil {
		t.Fatal(err)
	}
	check := `{"type":"CHECK_TYPE_HTTP","path":"/","interval":"90s","timeout":"0.500s"}`
	want := `{"service":"web","address":"10.0.0.1","port":80,"ports":{"admin":81},"weight":16,"tags":["1","true","v1"],` +
		`"metadata":{"a":"1","b":"yes"},"draining":true,"checks":[` + check + "," + check + "]}"
	if got := compact(t, &in); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestDocuments_Errors(t *testing.T) {
	tests := []struct{ text, want string }{
		{"port: many", `f:1: port: "many" is not an integer from 0 to 4294967295`},
		{"port: 4294967296", "f:1: "},
		{"\nports: {admin: 81}\nportz: 1", `f:3: unknown field "portz"; did you mean "port"?`},
		{"checks: [{kind: x}]", `f:1: unknown field "kind"; the fields of check are id, type, path`},
		{"checks: [{type: x}]", `f:1: "x" is not one of http, tcp, grpc, ttl`},
		{"checks: [{type: ttl, ttl: [1]}]", `f:1: ttl must be a single value`},
		{"checks: ttl", `f:1: checks must be a list`},
		{"checks: [ttl]", `f:1: Check must be a mapping of keys to values`},
		{"metadata: x", `f:1: metadata must be a mapping of keys to values`},
		{"service: a\nservice: b", "f:2: service is specified twice"},
		{"metadata:\n  a: 1\n  a: 2", "f:3: a is specified twice"},
		{"draining: perhaps", "f:1: "},
	}
	for _, tt := range tests {
		docs, err := parseDocuments("f", []byte(tt.text))
		if err == nil {
			err = docs[0].message(&pb.Instance{})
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
		docs, err := parseDocuments("f", []byte(text))
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		var s pb.Service
		if err := docs[0].message(&s); err != nil || s.GetName() != "web" || s.GetMetadata()["team"] != "😀" || s.GetMetadata()["path"] != "/healthz" {
			t.Errorf("%s: read as %v, %v", text, &s, err)
		}
	}
}

// TestDocuments_NumbersAreDecimal: YAML 1.1 has numbers in base 8.
func TestDocuments_NumbersAreDecimal(t *testing.T) {
	docs, err := parseDocuments("f", []byte("port: 0443\nweight: 0100\nports: {admin: \"0081\", x: 0x10}\n"))
	if err != nil {
		t.Fatal(err)
	}
	var in pb.Instance
	if err := docs[0].message(&in); err != nil || in.GetPort() != 443 || in.GetWeight() != 100 || in.GetPorts()["admin"] != 81 || in.GetPorts()["x"] != 16 {
		t.Errorf("read as %v, %v", &in, err)
	}
}

func FuzzDocuments(f *testing.F) {
	f.Add([]byte("kind: instance\nservice: web\nchecks: [{type: http}]\n---\nkind: config\nvalue: x\n"))
	f.Add([]byte("{\n\t\"kind\": \"route\"\n}"))
	f.Add([]byte("a: &a [*a]"))
	f.Add([]byte("checks: &c [{type: ttl}, *c]"))
	f.Fuzz(func(t *testing.T, data []byte) {
		docs, err := parseDocuments("f", data)
		if err != nil {
			return
		}
		for _, d := range docs {
			if _, err := prepareOne(&cli.Client{}, d); err != nil && fault.KindOf(err) == fault.Internal {
				t.Errorf("%q: %v", data, err)
			}
			_ = d.message(&pb.TxnRequest{})
		}
	})
}

// What breaks a rule of the API is said by apply as by the server.
func TestPrepare_Words(t *testing.T) {
	for text, want := range map[string]string{
		"{kind: service, name: Web}":                                     `f:1: service Web: name: "Web" is not a valid DNS label (uppercase letters are not allowed: use "web")`,
		"{kind: tenant, name: '', uid: }":                                "f:1: tenant : name: is empty",
		"{kind: instance, service: web, address: 10.0.0.1, port: 70000}": "f:1: instance web/10.0.0.1-70000: port: must be at least 1 and at most 65535 (got 70000)",
	} {
		docs, err := parseDocuments("f", []byte(text))
		if err == nil {
			_, err = prepareOne(&cli.Client{}, docs[0])
		}
		if err == nil || err.Error() != want {
			t.Errorf("%s: %v\nwant %s", text, err, want)
		}
	}
}
