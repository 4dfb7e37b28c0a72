package main

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/test/testutil/testcli"
)

func TestCommands_HelpShowsOneDefault(t *testing.T) {
	wrong := regexp.MustCompile(`\(default.*\(default| duration .*\(default 0s\)|\(default \[\]\)`)
	testcli.Walk(tree(), func(c *cobra.Command) {
		for line := range strings.Lines(c.LocalFlags().FlagUsages()) {
			if wrong.MatchString(line) {
				t.Errorf("%s: %s", c.CommandPath(), line)
			}
		}
	})
}

func TestCommands_ZeroDurationIsTheDefault(t *testing.T) {
	for value, want := range map[string]bool{"0": false, "1s": true} {
		c, _, err := tree().Find([]string{"service", "deregister"})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Flags().Set("drain", value); err != nil || cli.FlagIsSet(c, "drain") != want {
			t.Errorf("--drain %s: FlagIsSet is not %v (error %v)", value, want, err)
		}
	}
}

func TestCommands_ListAndLsAreAliases(t *testing.T) {
	// A second tree covers a command that is declared as `list`.
	other := cli.New(&cli.App{Out: io.Discard, Err: io.Discard}, cli.Commands{
		Operate: []*cobra.Command{cli.Group("outer", "", "", cli.Group("inner", "", "", &cobra.Command{Use: "list [PREFIX]"}))},
	})
	seen := map[string]int{}
	for _, root := range []*cobra.Command{tree(), other} {
		testcli.Walk(root, func(c *cobra.Command) {
			if c.Name() != "ls" && c.Name() != "list" {
				return
			}
			seen[c.Name()]++
			for _, name := range []string{"ls", "list"} {
				path := append(strings.Fields(c.Parent().CommandPath())[1:], name)
				if found, _, err := root.Find(path); err != nil || found != c {
					t.Errorf("%q does not run `%s` (error %v)", path, c.CommandPath(), err)
				}
			}
		})
	}
	if seen["ls"] > 0 || seen["list"] < 40 {
		t.Errorf("every such command must have the name `list`: %v", seen)
	}
}
