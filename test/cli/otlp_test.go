package cli

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testotlp"
	"supercluster/test/testutil/wait"
)

// TestOTLP runs two nodes and an Envoy that is connected to the node that does not take the writes.
func TestOTLP(t *testing.T) {
	need.Server(t)
	if testing.Short() {
		t.Skip("SKIP: it starts two servers and Envoy")
	}
	t.Parallel()
	c, cmds := testotlp.Start(t, nil), commands()
	// exported PREFIX waits for a line of Collector.Lines.
	cmds["exported"] = func(ts *testscript.TestScript, _ bool, args []string) {
		want := strings.Join(args, " ")
		var lines []string
		done := func() bool {
			lines = c.Lines()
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
