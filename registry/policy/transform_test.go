package policy_test

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// storedTransform gives a policy as it is stored, for a route unless it says otherwise.
func storedTransform(m *pb.Transform) (*pb.Transform, error) {
	m.Name = "t"
	if m.GetTarget() == nil {
		m.Target = &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "shop"}
	}
	out, err := registry.Normal(record.KindTransform, m)
	return out.(*pb.Transform), err
}

func TestTransform_SaysWhatToDo(t *testing.T) {
	for _, tt := range []struct{ transform, want string }{
		{`{}`, "does not specify any changes"},
		{`{"request": {}}`, ""}, // takes away what a more general policy says
		{`{"request": {"headers": {"remove": ["Host"]}}}`, "rewrite: {host: ...}"},
		{`{"request": {"headers": {"set": {":path": "/"}}}}`, "rewrite: {prefix: ...}"},
		{`{"request": {"headers": {"set": {":method": "PUT"}}}}`, "is a pseudo-header"},
		{`{"request": {"headers": {"add": {"Transfer-Encoding": "chunked"}}}}`, "is a connection header"},
		{`{"response": {"headers": {"set": {"content-length": "1"}}}}`, "is a connection header"},
		{`{"request": {"headers": {"set": {"x a": "1"}}}}`, "is not a valid header name"},
		{`{"request": {"headers": {"set": {"x-a": "1\r\nx-b: 2"}}}}`, "contains a control character"},
		{`{"request": {"headers": {"set": {"X-A": "1", "x-a": "2"}}}}`, "twice"},
		{`{"request": {"body": {"drop": ["a..b"]}}}`, "contains an empty name"},
		{`{"request": {"body": {"drop": ["$.a"]}}}`, "specify the path from the root"},
		{`{"request": {"body": {"drop": ["a\\b"]}}}`, `use \\ for a literal backslash`},
		{`{"request": {"body": {"drop": ["a\\\\b", "a\\.b", "ü\n\"'"], "rename": {"a.b": "c.d"}, "pick": {"x": "y"}}}}`, ""},
		{`{"request": {"body": {"rename": {"a": ""}}}}`, "the new name is empty"},
		{`{"forward_body": "BODY_FORWARDING_SPOOL", "max_body_size": 4294967296}`, ""},
		{`{"forward_body": "BODY_FORWARDING_SPOOL", "max_body_size": 4294967297}`, "use `forward_body: stream`"},
		{`{"cors": {"origins": ["a.example"]}}`, "such as https://a.example"},
		{`{"cors": {"origins": ["https://a.example/"]}}`, "cannot have a path: use https://a.example"},
		{`{"cors": {"origins": ["https://a.*.example"]}}`, "use a host"},
		{`{"cors": {"origins": ["https://a.example:0"]}}`, "is not a valid port"},
		{`{"cors": {"origins": ["*"], "credentials": true}}`, "list the allowed origins"},
		{`{"cors": {"origins": ["*"], "methods": ["G ET"]}}`, "is not a valid HTTP method"},
		{`{"cors": {"max_age": "90000s"}}`, "exceeds the maximum of 24h"},
		{`{"cors": {"max_age": "60s"}, "target": {"kind": "TARGET_KIND_NAMESPACE"}}`, "transform.cors.origins: is empty"},
		{`{"compress": {"min_size": 1}, "target": {"kind": "TARGET_KIND_NAMESPACE"}}`, "transform.compress.with: is empty"},
		{`{"compress": {"with": ["COMPRESSION_GZIP"], "types": ["json"]}}`, "is not a valid content type"},
		{`{"compress": {"with": ["COMPRESSION_GZIP"], "types": ["text/*"]}}`, ""},
		{`{"lua": "function envoy_on_request(h"}`, "does not compile: at EOF"},
		{`{"lua": "h:headers()\nx = = 1"}`, "line:2"},
		{`{"lua": "x = 1"}`, "define envoy_on_request(handle)"},
		{`{"lua": "function envoy_on_request(h) goto done ::done:: end"}`, ""},
		{`{"ext_proc": {"port": "grpc"}}`, "specify the service"},
		{`{"ext_proc": {"service": "f", "timeout": "0s"}}`, "below the minimum of 1ms"},
		{`{"ext_proc": {"timeout": "2s"}}`, ""}, // the service is that of a more general policy
	} {
		m := &pb.Transform{}
		if err := protojson.Unmarshal([]byte(tt.transform), m); err != nil {
			t.Fatalf("%s: %v", tt.transform, err)
		}
		_, err := storedTransform(m)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.transform, err, tt.want)
		}
	}
	if _, err := storedTransform(&pb.Transform{Lua: strings.Repeat("-", 16<<10+1)}); err == nil || !strings.Contains(err.Error(), "must not exceed 16 KiB") {
		t.Errorf("a long script: %v", err)
	}
}

func TestTransform_IsStoredInOneForm(t *testing.T) {
	got, err := storedTransform(&pb.Transform{
		Request:  &pb.MessageChange{Headers: &pb.HeaderChange{Remove: []string{"X-Debug"}, Set: map[string]string{"X-Env": "prod"}, Add: map[string]string{}}},
		Cors:     &pb.Cors{Origins: []string{"https://A.example:443", "https://*.bücher.example", "http://[::1]:3000"}, Methods: []string{"get"}, MaxAge: durationpb.New(time.Hour)},
		Compress: &pb.Compress{Types: []string{"Text/HTML"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	want := &pb.Transform{
		Name: "t", Target: got.GetTarget(),
		Request:  &pb.MessageChange{Headers: &pb.HeaderChange{Remove: []string{"x-debug"}, Set: map[string]string{"x-env": "prod"}}},
		Cors:     &pb.Cors{Origins: []string{"https://a.example", "https://*.xn--bcher-kva.example", "http://[::1]:3000"}, Methods: []string{"GET"}, MaxAge: durationpb.New(time.Hour)},
		Compress: &pb.Compress{Types: []string{"text/html"}},
	}
	if !proto.Equal(got, want) {
		t.Errorf("stored is\n%v, want\n%v", got, want)
	}
}
