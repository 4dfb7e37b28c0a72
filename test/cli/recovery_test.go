package cli

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
)

// runRecovery runs a script of testdata/recovery with the commands of TestScripts, and:
//
//	page HEADING [OLD NEW]...   run the shell blocks below a heading, with texts replaced
//	region NAME NODE...         write an identity and NODE.yaml for each node; sets $NAME to the addresses of the API, and $NODE_HTTP
//	capture NAME REGEXP         set a variable to the first group of a match in the last output
func runRecovery(t *testing.T, script string, page map[string]string, env ...string) {
	need.Server(t)
	if testing.Short() || testcli.Race {
		t.Skip("SKIP: it starts the program many times: run it without -short and -race")
	}
	cmds := commands()
	cmds["region"] = cmdRecoveryRegion
	cmds["page"] = func(ts *testscript.TestScript, _ bool, args []string) {
		if page[args[0]] == "" {
			ts.Fatalf("the page has no commands below %q", args[0])
		}
		for i := 1; i < len(args); i += 2 {
			if !strings.Contains(page[args[0]], args[i]) { // an address or path of the page must never be used as it is
				ts.Fatalf("the commands do not have %q", args[i])
			}
		}
		ts.Check(ts.Exec("sh", "-ec", strings.NewReplacer(args[1:]...).Replace(page[args[0]])))
	}
	cmds["capture"] = func(ts *testscript.TestScript, _ bool, args []string) {
		found := regexp.MustCompile("(?m)" + args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
		if found == nil {
			ts.Fatalf("the output does not match")
		}
		ts.Setenv(args[0], found[1])
	}
	testscript.Run(t, testscript.Params{Files: []string{"testdata/recovery/" + script}, Cmds: cmds, Condition: condition, RequireExplicitExec: true, Setup: func(e *testscript.Env) error {
		e.Vars = append(e.Vars, env...)
		return setup(e)
	}})
}

func cmdRecoveryRegion(ts *testscript.TestScript, _ bool, args []string) {
	name, nodes := args[0], args[1:]
	ts.Check(ts.Exec("supercluster", "region", "init", "--out", "id-"+name, "--name", name))
	ports, err := procs.FreePorts(6 * len(nodes))
	ts.Check(err)
	at := func(node, n int) string { return fmt.Sprintf("127.0.0.1:%d", ports[6*node+n]) }
	var members, api []string
	for i, node := range nodes {
		members, api = append(members, node+": "+at(i, 0)), append(api, at(i, 1))
		ts.Setenv(node+"_HTTP", at(i, 2))
	}
	ts.Setenv(name, strings.Join(api, ","))
	for i, node := range nodes {
		ts.Check(os.WriteFile(ts.MkAbs(node+".yaml"), fmt.Appendf(nil, `region: %[1]s
node: %[2]s
data-dir: %[2]s-data
identity: {dir: id-%[1]s}
members: {%[3]s}
listen: {grpc: %s, http: %s, dns: %s, probe: %s, federation: %s, admin: 127.0.0.1:0}
`, name, node, strings.Join(members, ", "), at(i, 1), at(i, 2), at(i, 3), at(i, 4), at(i, 5)), 0o600))
	}
}

func TestBackup_Folder(t *testing.T) { runRecovery(t, "folder.txtar", nil) }

// TestAdopt_Runbook loses a home, adopts its names and brings it back, by the commands of the runbook.
func TestAdopt_Runbook(t *testing.T) {
	runRecovery(t, "adopt.txtar", testcli.PageCommands(t, "operations/runbook-federation.md"))
}
