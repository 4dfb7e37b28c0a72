package cli

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testcli"
)

// cmdVerbs lists, gets and deletes the example of every kind with the command of that kind.
func cmdVerbs(ts *testscript.TestScript, _ bool, _ []string) {
	output := func(want int, args ...string) string {
		var out bytes.Buffer
		code := runVerb(ts, &out, append(args, "--timeout", "1m"))
		if code != want || strings.Contains(out.String(), "has no effect on `") {
			ts.Fatalf("%q: exit %d, want %d\n%s", args, code, want, out.String())
		}
		return out.String()
	}
	tree := testcli.Root(&cli.App{Getenv: ts.Getenv})
	derived := map[string]bool{}
	testcli.Walk(tree, func(c *cobra.Command) {
		if kind := c.Annotations[cli.KindAnnotation]; kind != "" {
			derived[kind+" "+c.Name()] = true
		}
	})
	var checked []string
	// apply writes what others refer to first, so the reverse order can be deleted.
	for _, kind := range slices.Backward(registry.DocumentKinds(record.Kind.Name)) {
		documents, err := testcli.YAMLDocuments(ts.ReadFile(kind + ".yaml"))
		ts.Check(err)
		first := documents[0].(map[string]any)
		name, _ := first["name"].(string)
		switch kind {
		case "instance":
			output(0, "service", "deregister", first["service"].(string), first["id"].(string))
			continue
		case "placement":
			name = "orders/" // that of a whole namespace cannot be deleted
			output(0, kind, "put", name, "--home", "dc1")
		}
		for _, verb := range []string{"list", "ls"} {
			if got := output(0, kind, verb); !strings.Contains(got, name) {
				ts.Fatalf("%s %s does not show %s:\n%s", kind, verb, name, got)
			}
		}
		if got := output(0, kind, "get", name, "--level", "linearizable"); derived[kind+" get"] && got != output(0, "get", kind, name) {
			ts.Fatalf("%s get differs from get %[1]s:\n%s", kind, got)
		}
		if remove, _, _ := tree.Find([]string{kind, "delete"}); remove.Flag("if-revision") != nil {
			output(5, kind, "delete", name, "--if-revision", "999999")
		}
		output(0, kind, "delete", name)
		if kind != "secret" { // its metadata remains for undelete
			output(4, kind, "get", name)
		}
		checked = append(checked, kind)
	}
	if len(checked) != len(registry.ResourceKinds()) {
		ts.Fatalf("only these kinds were checked: %v", checked)
	}
}

// runVerb runs a command in this process, except for waf, whose verbs belong to a command that only the binary has.
func runVerb(ts *testscript.TestScript, out *bytes.Buffer, args []string) int {
	if args[0] == "waf" {
		p := launch(ts, nil, args...)
		<-p.done
		out.WriteString(p.out.String())
		return p.cmd.ProcessState.ExitCode()
	}
	root := testcli.Root(&cli.App{Out: out, Err: out, Getenv: ts.Getenv})
	root.SetArgs(args)
	return cli.Report(out, root.ExecuteContext(context.Background()))
}
