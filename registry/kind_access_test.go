package registry

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testgrpc"
)

func TestAccess_SettingsAreValidated(t *testing.T) {
	const forService = `target {kind: TARGET_KIND_SERVICE name: "db"} `
	for text, accepted := range map[string]bool{
		forService + `at_destination: true basic {}`:                                               true,
		forService + `consumer_namespace: "shop" api_key {}`:                                       true,
		forService + `basic {user_set: "a"}`:                                                       true,
		forService + `external {service: "gate" namespace: "shop" path: "/" send_all: true}`:       true,
		forService + `external {service: "gate" path: "/" drop_credentials: true}`:                 true,
		forService + `external {origin: "https://sso.example" path: "/" on_error: ON_ERROR_ALLOW}`: true,

		`target {kind: TARGET_KIND_NAMESPACE} at_destination: true basic {}`: false,
		forService + `consumer_namespace: "shop" allow {}`:                   false,
		forService + `consumer_namespace: "a.b" basic {}`:                    false,
		forService + `basic {user_set: "a:b"}`:                               false,
		forService + `external {service: "gate" drop_credentials: true}`:     false,
	} {
		_, _, err := PutResourceOp(newStore(t).view, testgrpc.FromText(t, &pb.Resource{}, `access {name: "p" `+text+`}`), Condition{}, Write{})
		if accepted && err != nil || !accepted && !fault.Is(err, fault.Invalid) {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
