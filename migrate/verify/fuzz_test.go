package verify

import (
	"strings"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/fuzzing"
)

// No log line can plan another method, a request for a URL, or a second request within the first.
func FuzzReadLog(f *testing.F) {
	for _, line := range fuzzing.Seeds(f, `HTTP/|^\{"`) {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, log string) {
		p := &Plan{Methods: []string{"GET"}, Host: "a.test", Limit: 3}
		if err := p.ReadLog("log", strings.NewReader(log)); err != nil && !fault.Is(err, fault.Invalid) || len(p.Requests) > p.Limit {
			t.Fatalf("got %d requests and the error %v", len(p.Requests), err)
		}
		for _, r := range p.Requests {
			if r.Method != "GET" || !strings.HasPrefix(r.Target, "/") || strings.ContainsAny(r.Host+r.Target, " \t\r\n\x00") {
				t.Errorf("got %+v", r)
			}
		}
	})
}
