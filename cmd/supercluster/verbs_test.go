package main

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/internal/servers"
	"supercluster/node/config"
	"supercluster/test/testutil/testcli"
)

func TestHelp_StartsWithExamples(t *testing.T) {
	var out bytes.Buffer
	run(t.Context(), []string{"help", "--all"}, nil, &out, &out)
	if _, rest, _ := strings.Cut(out.String(), "Examples:"); !strings.Contains(rest, "Exit codes") {
		t.Errorf("the exit codes do not follow the examples:\n%s", out.String())
	}
	testcli.Walk(tree(), func(c *cobra.Command) {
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
				got := servers.GivenFlags(cmd)
				if !maps.EqualFunc(got, map[string][]string{f.Flag: {want}}, slices.Equal) || !slices.Equal(args, []string{"TOKEN"}) {
					t.Errorf("%s: flags %v, arguments %q", line, got, args)
				}
				return nil
			}
			root.SetArgs(servers.JoinBooleans(root, strings.Fields(line)))
			if err := root.ExecuteContext(t.Context()); err != nil {
				t.Errorf("%s: %v", line, err)
			}
		}
	}
	for _, line := range []string{"run -- app --ui-enabled false", "config put a -m --ui-enabled false"} {
		if got := strings.Join(servers.JoinBooleans(tree(), strings.Fields(line)), " "); got != line {
			t.Errorf("%q became %q", line, got)
		}
	}
}
