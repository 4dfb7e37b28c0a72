package health

import (
	"bytes"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	syntax "supercluster/registry/valid"
)

// maxExpectedBody is the part of a response body in which a check looks for its text.
const maxExpectedBody = 64 << 10

// expectation is what an HTTP check requires of a response. It is comparable.
type expectation struct {
	statuses string // separated by commas; empty for 2xx
	body     string
}

func expectationOf(def *pb.Check) expectation {
	return expectation{statuses: strings.Join(def.GetExpectStatus(), ","), body: def.GetExpectBody()}
}

// accepts reports whether a status counts as success.
func (e expectation) accepts(status int) bool {
	if e.statuses == "" {
		return status >= 200 && status < 300
	}
	for text := range strings.SplitSeq(e.statuses, ",") {
		if first, last, ok := syntax.StatusRange(text); ok && first <= status && status <= last {
			return true
		}
	}
	return false
}

// bodyLimit returns how much of a body the check reads.
func (e expectation) bodyLimit() int {
	if e.body != "" {
		return maxExpectedBody
	}
	return maxHTTPBody
}

// isIn reports whether the start of a body has the expected text.
func (e expectation) isIn(body []byte) bool {
	return bytes.Contains(body[:min(len(body), maxExpectedBody)], []byte(e.body))
}
