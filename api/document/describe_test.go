package document

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestDescribed(t *testing.T) {
	for _, tt := range []struct {
		kind string
		m    proto.Message
		want string
	}{
		{"route", &pb.Route{
			Tenant: "default", Name: "shop", Hosts: []string{"shop.example", "*"}, Service: "0443", WholeSegments: true,
			Meta: &pb.Meta{Version: 3}, Source: &pb.Source{Region: "dc1"},
		}, "kind: route\ntenant: default\nname: shop\nhosts:\n  - shop.example\n  - '*'\nservice: \"0443\"\n"},
		{"service", &pb.Service{
			Name: "web", Protocol: pb.Protocol_PROTOCOL_GRPC, Ports: []*pb.Port{{Name: "admin", Port: 8080}}, Metadata: map[string]string{"b": "yes", "a": "x: y"}, FailClosed: true,
		}, "kind: service\nname: web\nprotocol: grpc\nports:\n  - name: admin\n    port: 8080\nmetadata:\n  a: 'x: y'\n  b: \"yes\"\nfail_closed: true\n"},
		{"config", &pb.Config{Name: "a/b", Value: []byte("x: 1\ny: 2\n"), Format: pb.Format_FORMAT_YAML, Digest: "12", Author: "ann"}, "kind: config\nname: a/b\nvalue: |\n  x: 1\n  y: 2\nformat: yaml\n"},
		{"config", &pb.Config{Name: "key", Value: []byte{0xff, 0}}, "kind: config\nname: key\nvalue: !!binary /wA=\n"},
		{"instance", &pb.Instance{Service: "web", DeregisterAfter: durationpb.New(90 * time.Second)}, "kind: instance\nservice: web\nderegister_after: 1m30s\n"},
	} {
		got, err := Describe(tt.kind, tt.m)
		if err != nil || string(got) != tt.want {
			t.Errorf("%v\ngot  %s\nwant %s", err, got, tt.want)
		}
	}
}

// TestDescribed_Applies: what is printed is read as what it was, whatever bytes and text it has.
func TestDescribed_Applies(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &pb.Config{
			Name: rapid.String().Draw(t, "name"), Value: rapid.SliceOf(rapid.Byte()).Draw(t, "value"),
			Format: pb.Format(rapid.Int32Range(0, 4).Draw(t, "format")),
		}
		if rapid.Bool().Draw(t, "text") {
			m.Value = []byte(rapid.StringMatching(`[ \t\r\n#:|>'"a~é\x{85}\x{2028}\x07-]*`).Draw(t, "text value"))
		}
		text, err := Describe("config", m)
		if err != nil {
			t.Fatal(err)
		}
		documents, err := Parse("f", text)
		if err != nil {
			t.Fatalf("%v of\n%s", err, text)
		}
		documents[0].take("kind")
		got := &pb.Config{}
		if err := documents[0].Message(got); err != nil {
			t.Fatalf("%v of\n%s", err, text)
		}
		if len(m.Value) == 0 {
			m.Value = nil
		}
		if !proto.Equal(got, m) {
			t.Fatalf("%q became %q by\n%s", m, got, text)
		}
	})
}
