package main

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/config"
	"supercluster/region/record"
	"supercluster/registry"
)

// cmdVerbs lists, gets and deletes the example of every kind with the command of that kind.
func cmdVerbs(ts *testscript.TestScript, _ bool, _ []string) {
	output := func(want int, args ...string) string {
		var out bytes.Buffer
		root := rootCommand(&cli.App{Out: &out, Err: &out, Getenv: ts.Getenv})
		root.SetArgs(append(args, "--timeout", "1m"))
		code := cli.Report(&out, root.ExecuteContext(context.Background()))
		if code != want || strings.Contains(out.String(), "has no effect on `") {
			ts.Fatalf("%q: exit %d, want %d\n%s", args, code, want, out.String())
		}
		return out.String()
	}
	derived := map[string]bool{}
	walk(tree(), func(c *cobra.Command) {
		if kind := c.Annotations[cli.KindAnnotation]; kind != "" {
			derived[kind+" "+c.Name()] = true
		}
	})
	var checked []string
	// apply writes what others refer to first, so the reverse order can be deleted.
	for _, kind := range slices.Backward(registry.DocumentKinds(record.Kind.Name)) {
		documents, err := yamlDocuments(ts.ReadFile(kind + ".yaml"))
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
		if remove, _, _ := tree().Find([]string{kind, "delete"}); remove.Flag("if-revision") != nil {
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

func TestVerbs_OtherNouns(t *testing.T) {
	t.Parallel()
	r := startImportRegion(t)
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"members list", 0, "n1"},
		{"members ls", 0, "n1"},
		{"members get n1", 0, "leader"},
		{"members get n9", 4, "n9"},
		{"members delete n9", 2, "only one node"},
		{"token create ci", 0, ""},
		{"token get ci", 0, "ci"},
		{"token delete ci", 0, "revoked"},
		{"token get ci", 4, "ci"},
		{"lease delete 1f", 4, ""},
		{"rollout list", 0, ""},
		{"proxy get edge", 4, "edge"},
		{"role list --region-wide", 0, ""},
		{"role list -n other", 0, "--namespace has no effect"},
		{"secret put x a=1", 0, ""},
		{"delete secret x", 0, "destroyed"},
		{"route history shop", 2, "`supercluster history route NAME`"},
		{"role create reader", 2, "`supercluster apply -f FILE`"},
		{"list routes", 2, "`supercluster route list`"},
		{"instance list", 2, "`supercluster service get SERVICE`"},
		{"region peer get dc2", 2, "`supercluster region peer ls`"},
		{"federation channel list", 2, "`supercluster federation channels`"},
	} {
		r.expect(c.code, c.want, c.line)
	}
}

func TestHelp_StartsWithExamples(t *testing.T) {
	var out bytes.Buffer
	run(t.Context(), []string{"--help"}, nil, &out, &out)
	if _, rest, _ := strings.Cut(out.String(), "Examples:"); !strings.Contains(rest, "Exit codes") {
		t.Errorf("the exit codes do not follow the examples:\n%s", out.String())
	}
	walk(tree(), func(c *cobra.Command) {
		for line := range strings.Lines(c.Short + "\n" + c.Long) {
			if len(line) > 160 {
				t.Errorf("%s: a line has %d characters: %s", c.CommandPath(), len(line), line)
			}
		}
	})
}

func TestFlags_BooleanKeys(t *testing.T) {
	for _, f := range config.Fields() {
		if !f.Bool() {
			continue
		}
		for form, want := range map[string]string{"": "true", " true": "true", " false": "false", " False": "false", "=false": "false"} {
			root, line := tree(), "join --"+f.Flag+form+" TOKEN"
			cli.Named(root.Commands(), "join").RunE = func(cmd *cobra.Command, args []string) error {
				if got := givenFlags(cmd); !maps.EqualFunc(got, map[string][]string{f.Flag: {want}}, slices.Equal) || !slices.Equal(args, []string{"TOKEN"}) {
					t.Errorf("%s: flags %v, arguments %q", line, got, args)
				}
				return nil
			}
			root.SetArgs(joinBooleans(root, strings.Fields(line)))
			if err := root.ExecuteContext(t.Context()); err != nil {
				t.Errorf("%s: %v", line, err)
			}
		}
	}
	for _, line := range []string{"run -- app --ui-enabled false", "config put a -m --ui-enabled false"} {
		if got := strings.Join(joinBooleans(tree(), strings.Fields(line)), " "); got != line {
			t.Errorf("%q became %q", line, got)
		}
	}
}
