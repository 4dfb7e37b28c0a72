package registry

import (
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/compat"
)

func TestLevel8_AccessPolicies(t *testing.T) {
	const forService = `target {kind: TARGET_KIND_SERVICE name: "db"} `
	put := func(text string) (*pb.Access, record.Op, error) {
		m := &pb.Access{}
		if err := prototext.Unmarshal([]byte(`name: "p" `+text), m); err != nil {
			t.Fatal(err)
		}
		op, _, err := PutResourceOp(newStore(t).view, ResourceOf(record.KindAccess, m), Condition{}, Write{})
		return m, op, err
	}
	for text, closedForOlder := range map[string]bool{
		`at_destination: true basic {}`: false, `consumer_namespace: "shop" api_key {}`: true, `basic {user_set: "a"}`: true,
		`external {service: "gate" namespace: "shop" path: "/" send_all: true}`:       true,
		`external {service: "gate" path: "/" drop_credentials: true}`:                 false,
		`external {origin: "https://sso.example" path: "/" on_error: ON_ERROR_ALLOW}`: true,
	} {
		m, op, err := put(forService + text)
		if err != nil || op.Level() != record.LevelSurvival {
			t.Errorf("%s: level %d, error %v", text, op.Level(), err)
		}
		older, newer := proto.CloneOf(compat.Guard(m)), proto.CloneOf(compat.Guard(m))
		compat.Unhide(older, func([]byte) { t.Errorf("%s: release 0.4.0 can read the rules", text) }, 1000, 1001)
		compat.Open(newer)
		if len(older.GetAllow()) > 0 != closedForOlder || !proto.Equal(newer, m) {
			t.Errorf("%s is read as %v, and by release 0.4.0 as %v", text, newer, older)
		}
	}
	for _, text := range []string{
		`target {kind: TARGET_KIND_NAMESPACE} at_destination: true basic {}`, forService + `consumer_namespace: "shop" allow {}`,
		forService + `consumer_namespace: "a.b" basic {}`, forService + `basic {user_set: "a:b"}`,
		forService + `external {service: "gate" drop_credentials: true}`,
	} {
		if _, _, err := put(text); !fault.Is(err, fault.Invalid) {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
