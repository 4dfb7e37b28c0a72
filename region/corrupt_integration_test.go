//go:build integration

package region

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
)

func TestCorrupt_EntryStopsTheReplicaWithAnInstruction(t *testing.T) {
	if kind := os.Getenv(childEntry); kind != "" {
		stopByEntry(t, kind)
		return
	}
	t.Parallel()
	for kind, want := range map[string]struct {
		kind fault.Kind
		hint string // what the operator is to do
	}{
		"garbage": {fault.Corrupt, "then replace it with `supercluster members replace`"},
		"newer":   {fault.Unsupported, "upgrade this node to the version that the other nodes run, then restart it"},
	} {
		child := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
		child.Env = append(os.Environ(), childEntry+"="+kind)
		out, err := child.CombinedOutput()
		ended := lineWith(string(out), "ended: ")
		if err != nil || !strings.HasPrefix(ended, "ended: "+want.kind.String()+": cannot apply log entry ") || !strings.Contains(ended, want.hint) {
			t.Errorf("%s: %v, %q, want %v with the hint %q\n%s", kind, err, ended, want.kind, want.hint, out)
		}
		if after := lineWith(string(out), "a put after it: "); after != "a put after it: "+fault.Unavailable.String() {
			t.Errorf("%s: %q: the replica did not stop\n%s", kind, after, out)
		}
		if strings.Contains(string(out), "panic") {
			t.Errorf("%s: the replica panicked:\n%s", kind, out)
		}
	}
}
