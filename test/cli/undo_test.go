//go:build full

package cli

import (
	"bytes"
	"cmp"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testcli"
)

// TestUndo_EveryKind deletes the examples of all kinds that have a history in each way, and brings them back.
func TestUndo_EveryKind(t *testing.T) {
	need.Server(t)
	cmds := commands()
	cmds["undo"] = cmdUndo
	testscript.Run(t, testscript.Params{Files: []string{"testdata/undo.txtar"}, Setup: setup, Cmds: cmds, RequireExplicitExec: true})
}

// undone is a record of the examples. scope has the flags that select its tenant and namespace.
type undone struct {
	kind, name string
	scope      []string
}

// undoScript runs commands in this process.
type undoScript struct{ *testscript.TestScript }

func (ts undoScript) run(args ...string) string {
	var out bytes.Buffer
	if code := runVerb(ts.TestScript, &out, append(args, "--timeout", "1m")); code != 0 {
		ts.Fatalf("%q: exit %d\n%s", args, code, out.String())
	}
	return out.String()
}

// examples returns the records in the order in which they can be written, and the flags with which apply reads them.
func (ts undoScript) examples() (all []undone, files []string) {
	for _, kind := range registry.DocumentKinds(record.Kind.Name) {
		if !record.KindNamed(kind).Row().HasHistory(record.FeatureLevel) {
			continue
		}
		text := localExample(ts.TestScript, kind)
		if further, err := os.ReadFile(ts.MkAbs("further-" + kind)); err == nil {
			text += "\n---\n" + string(further)
		}
		ts.Check(os.WriteFile(ts.MkAbs(kind+".yaml"), []byte(text), 0o600))
		files = append(files, "-f", ts.MkAbs(kind+".yaml"))
		documents, err := testcli.YAMLDocuments(text)
		ts.Check(err)
		for _, d := range documents {
			fields := d.(map[string]any)
			name, _ := fields["name"].(string)
			prefix, _ := fields["prefix"].(string)
			x := undone{kind: kind, name: cmp.Or(name, prefix)}
			for _, flag := range []string{"tenant", "namespace"} {
				if value, ok := fields[flag].(string); ok {
					x.scope = append(x.scope, "--"+flag, value)
				}
			}
			if x.name != "" { // the placement of a whole namespace cannot be deleted
				all = append(all, x)
			}
		}
	}
	return all, files
}

// restore undoes a deletion. It reports false if the record is not deleted.
func (ts undoScript) restore(x undone) bool {
	if x.kind == "secret" {
		deleted := runVerb(ts.TestScript, &bytes.Buffer{}, append([]string{"secret", "get", x.name, "--field", "password"}, x.scope...)) != 0
		ts.run(append([]string{"secret", "undelete", x.name}, x.scope...)...)
		return deleted
	}
	versions := strings.Split(ts.run(append([]string{"history", x.kind, x.name}, x.scope...)...), "\n")
	if strings.Fields(versions[1])[2] != "delete" {
		return false
	}
	ts.run(append([]string{"rollback", x.kind, x.name, strings.Fields(versions[2])[0]}, x.scope...)...)
	return true
}

func cmdUndo(script *testscript.TestScript, _ bool, _ []string) {
	ts := undoScript{script}
	all, files := ts.examples()
	apply := append([]string{"apply", "--at-once", "--set", "examples"}, files...)
	ts.run(apply...)
	for _, x := range all {
		if x.kind == "secret" {
			ts.run(append([]string{"secret", "put", x.name, "password=a"}, x.scope...)...)
		}
	}
	prune := func() { ts.run("apply", "--set", "examples", "--prune", "-f", ts.MkAbs("last")) }
	each := func(command func(undone) []string) func() {
		return func() {
			for _, x := range slices.Backward(all) {
				ts.run(append(command(x), x.scope...)...)
			}
		}
	}
	for _, form := range []struct {
		name   string
		delete func()
		keeps  []string
	}{
		{"--prune", prune, []string{"tenant", "namespace", "placement", "secret"}},
		{"delete KIND", each(func(x undone) []string { return []string{"delete", x.kind, x.name} }), nil},
		{"KIND delete", each(func(x undone) []string { return []string{x.kind, "delete", x.name} }), nil},
	} {
		form.delete()
		for _, x := range all {
			if !ts.restore(x) && !slices.Contains(form.keeps, x.kind) {
				ts.Fatalf("%s has not deleted %v", form.name, x)
			}
		}
		if diff := ts.run(append(apply, "--diff", "--dry-run")...); changedLine.MatchString(diff) {
			ts.Fatalf("after %s and a rollback, the records differ from the examples:\n%s", form.name, diff)
		}
	}
}
