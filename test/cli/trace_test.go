package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testotlp"
	"supercluster/test/testutil/wait"
)

// TestTrace_AWriteIsOneTraceFromAPIToView runs dev with a collector. The spans arrive at the latest when it stops.
func TestTrace_AWriteIsOneTraceFromAPIToView(t *testing.T) {
	need.Server(t)
	c, url := testotlp.CollectTraces(t)
	t.Run("script", func(t *testing.T) {
		testscript.Run(t, testscript.Params{
			Files: []string{"testdata/trace.txtar"},
			Setup: func(env *testscript.Env) error {
				env.Setenv("COLLECTOR", url)
				return setup(env)
			},
			Cmds: commands(),
		})
	})
	if !c.Joined("dc1:/supercluster.v1.RegistryService/RegisterInstance", "dc1:view.publish") {
		t.Errorf("no trace has both the call and the publication of the view: %q", c.Traces)
	}
}

// TestTrace_ACallThroughAProxyIsOneTrace: the spans of an Envoy with a policy to trace and those of the server behind it.
func TestTrace_ACallThroughAProxyIsOneTrace(t *testing.T) {
	need.Server(t)
	c, url := testotlp.CollectTraces(t)
	cmds := commands()
	cmds["traced"] = func(ts *testscript.TestScript, _ bool, names []string) {
		if !wait.Until(20*time.Second, 20*time.Millisecond, func() bool { return c.Joined(names...) }) {
			ts.Fatalf("no trace has spans of both: %q", c.Traces)
		}
	}
	t.Run("script", func(t *testing.T) {
		testscript.Run(t, testscript.Params{
			Files: []string{"testdata/trace_proxy.txtar"},
			Setup: func(env *testscript.Env) error {
				env.Setenv("COLLECTOR", url)
				env.Setenv("COLLECTOR_PORT", url[strings.LastIndexByte(url, ':')+1:])
				return setup(env)
			},
			Cmds: cmds, Condition: condition,
		})
	})
}
