package engine_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

// No spelling or position of a string in a JSON body hides it from a rule.
func FuzzJSON(f *testing.F) {
	e := engineOf(f, &pb.Waf{Rules: []*pb.WafRule{{Id: 1, Pattern: "evil"}}})
	f.Add(`{"a": [1, null, {"b": "\u0065vil"}], "a": true}`)
	f.Add(`["e", {"ev\u0069l": 1e3}, "\ud800"]`)
	f.Fuzz(func(t *testing.T, body string) {
		verdict, err := e.Judge(t.Context(), post("application/json", body))
		if err != nil {
			t.Fatal(err)
		}
		var value any
		if json.Unmarshal([]byte(body), &value) == nil && strings.Contains(fmt.Sprint(value), "evil") && !verdict.Refused {
			t.Fatalf("the service reads %v, and the firewall allows it: %+v", value, verdict)
		}
	})
}
