package node

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	webPolicy    = "{kind: failover, name: web, target: {kind: service, name: web}, %s}"
	tenantPolicy = "{kind: failover, name: all, target: {kind: tenant}, %s}"
)

// viaHTTPLookup returns the regions of all endpoints in a response. It returns the whole response instead unless that has
// either endpoints or the reason why a policy forbids them.
func (r meshRegion) viaHTTPLookup(path string) regionCaller {
	return func() (regions string) {
		body, response := r.request(path, ""), &pb.LookupResponse{}
		if err := protojson.Unmarshal([]byte(body), response); err != nil {
			r.t.Fatal(err)
		}
		for _, e := range response.GetEndpoints() {
			regions += e.GetRegion()
		}
		if forbidden := strings.Contains(body, "does not allow"); forbidden != (len(response.GetEndpoints()) == 0) {
			return body
		}
		return regions
	}
}

// request sends a GET, or a POST with a body, and returns the body of the response.
func (r meshRegion) request(path, body string) string {
	req, _ := http.NewRequestWithContext(r.t.Context(), http.MethodGet, "http://"+r.Config.Listen.HTTP+path, strings.NewReader(body))
	if req.Close = true; body != "" {
		req.Method = http.MethodPost
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		r.t.Fatalf("%s: %s: %s %v", path, resp.Status, text, err)
	}
	return string(text)
}

func rejectsBadPolicies(r meshRegion) {
	for settings, want := range map[string]string{
		"locked: []":                              "has no settings",
		"capacity: 0":                             "must be from 0.001",
		"capacity: -5":                            "must be from 0.001",
		"spill_below: 101":                        "from 0 to 100",
		"spill_below: 1, rollout: {}":             "not supported",
		"rules: [{from: [dc7], to: [dc1]}]":       `"dc7" is not known`,
		"rules: [{from: [dc1]}]":                  "is missing",
		"rules: [{to: [dc1]}, {to: [dc2]}]":       "overlaps",
		"rules: [{weights: {dc1: 0}}]":            "are all 0",
		"rules: [{to: [dc1], weights: {dc2: 1}}]": "not in `to`",
		"rules: [{from: [dc1, dc2], to: [dc1]}, {from: [dc2], to: [dc2]}]": "both apply to the callers in dc2",
	} {
		if _, remarks, code := r.try(fmt.Sprintf(webPolicy, settings), "apply -f -"); code == 0 || !strings.Contains(remarks, want) {
			r.t.Errorf("%s: exit code %d, and no %q in: %s", settings, code, want, remarks)
		}
	}
	if _, remarks, _ := r.try(fmt.Sprintf(webPolicy, "rules: [{to: [dc1, dc3]}]"), "apply -f -"); !strings.Contains(remarks, "can only narrow") {
		r.t.Errorf("a wider rule: %s", remarks)
	}
}
