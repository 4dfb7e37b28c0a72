package main

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"supercluster/internal/testutil/testotlp"
	"supercluster/internal/testutil/wait"
)

// exported describes each metric, log record and span that a collector has received in one line.
func exported(c *testotlp.Collector) (lines []string) {
	got := c.Received()
	source := func(resource map[string]string) string {
		return resource["service.name"] + "/" + resource["supercluster.node"]
	}
	names := map[string]string{}
	for _, s := range got.Spans {
		names[string(s.Data.GetSpanId())] = s.Data.GetName()
	}
	for _, s := range got.Spans {
		parent, known := names[string(s.Data.GetParentSpanId())]
		if !known {
			parent = hex.EncodeToString(s.Data.GetParentSpanId())
		}
		lines = append(lines, fmt.Sprintf("span %x %s %s under %s %s %s", s.Data.GetTraceId(), source(s.Resource), s.Data.GetName(), parent,
			testotlp.Strings(s.Data.GetAttributes())["supercluster.proxy"], s.Data.GetStatus().GetMessage()))
	}
	for _, r := range got.Logs {
		lines = append(lines, fmt.Sprintf("log %x %s %s", r.Data.GetTraceId(), source(r.Resource), r.Data.GetBody().GetStringValue()))
	}
	for _, m := range got.Metrics {
		lines = append(lines, fmt.Sprintf("metric %s %s", source(m.Resource), m.Data.GetName()))
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// TestOTLP runs two nodes and an Envoy that is connected to the node that does not take the writes.
func TestOTLP(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it starts two servers and Envoy")
	}
	t.Parallel()
	c, cmds := testotlp.Start(t, nil), commands()
	// exported PREFIX waits for a line of the function exported.
	cmds["exported"] = func(ts *testscript.TestScript, _ bool, args []string) {
		want := strings.Join(args, " ")
		var lines []string
		done := func() bool {
			lines = exported(c)
			return slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, want) })
		}
		if !wait.Until(time.Minute, 20*time.Millisecond, done) {
			ts.Fatalf("the collector has not received %q:\n%s", want, strings.Join(lines, "\n"))
		}
	}
	// put TRACE URL BODY writes as part of a trace.
	cmds["put"] = func(ts *testscript.TestScript, _ bool, args []string) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, args[1], strings.NewReader(args[2]))
		ts.Check(err)
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Traceparent", "00-"+args[0]+"-b7ad6b7169203331-01")
		resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
		ts.Check(err)
		ts.Check(resp.Body.Close())
		if resp.StatusCode != http.StatusOK {
			ts.Fatalf("%s: %s", args[1], resp.Status)
		}
	}
	testscript.Run(t, testscript.Params{
		Files: []string{"testdata/otlp.txtar"}, Cmds: cmds, Condition: condition,
		Setup: func(env *testscript.Env) error {
			env.Setenv("COLLECTOR", c.URL)
			return setup(env)
		},
	})
}
