package policy_test

import (
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
)

func limitFrom(t *testing.T, name, text string) *pb.Resource {
	t.Helper()
	m := testgrpc.FromText(t, &pb.Limit{}, text)
	m.Name, m.Target = name, &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}
	return &pb.Resource{Value: &pb.Resource_Limit{Limit: m}}
}

func TestPutLimit(t *testing.T) {
	const global = "scope: LIMIT_SCOPE_GLOBAL "
	for text, want := range map[string]string{ // "": it is taken
		`rates {requests: 100}`: "",
		`rates {requests: 100 key: ["Client", "header: X-Api-Key"]}`:                "",
		global + `rates {requests: 1 key: ["consumer", "claim:a.b"] plans: "gold"}`: "",
		`cost: 5`:          "",
		``:                 "does not specify anything to limit",
		`rates {burst: 5}`: "limit.rates[0].requests",
		`rates {requests: 1 per {nanos: 1000000}}`:                   "limit.rates[0].per",
		`rates {requests: 1 per {nanos: 150000000}}`:                 "must be a multiple of 100ms",
		`rates {requests: 1 key: ["client", "cookie:a"]}`:            "limit.rates[0].key[1]",
		`rates {requests: 1 key: "header:a b"}`:                      "limit.rates[0].key[0]",
		global + `rates {requests: 1 key: "claim:a..b"}`:             "limit.rates[0].key[0]",
		`rates {requests: 1 key: "consumer"}`:                        "counted before authentication",
		`rates {requests: 1 plans: "gold"}`:                          "counted before authentication",
		`rates {requests: 1} rates {requests: 1}`:                    "is a duplicate of",
		`rates {requests: 4} cost: 5`:                                "limit.cost",
		`rates {requests: 1} tenants: "acme"`:                        "only valid when the target is a gateway",
		`rates {requests: 1} on_error: ON_ERROR_DENY`:                "limit.scope",
		`connections {max: 5}`:                                       "limit.scope",
		global + `connections {}`:                                    "limit.connections.max",
		`rates {requests: 1 delay {seconds: 5}}`:                     "",
		`rates {requests: 1 delay {seconds: -1}}`:                    "limit.rates[0].delay",
		`rates {requests: 1 delay {seconds: 3601}}`:                  "exceeds the maximum of 1h",
		`rates {requests: 1} rates {requests: 1 delay {seconds: 1}}`: "is a duplicate of",
		global + `connections {max: 1 queue: 5}`:                     "",
		global + `connections {max: 1 queue_timeout {seconds: 1}}`:   "has no effect without a queue",
		`bandwidth {}`:                             "requires upload, download or both",
		`bandwidth {download: 10}`:                 "below the minimum of 1024",
		`bandwidth {download: 2048 key: "client"}`: "limit.bandwidth.key[0]",
		strings.Repeat(`rates {} `, 9):             "the limit is 8",
	} {
		_, err := put(limitFrom(t, "shop", text))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
