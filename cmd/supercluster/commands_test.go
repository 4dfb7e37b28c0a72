package main

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
)

func TestCommands_ListAndLsAreAliases(t *testing.T) {
	// A second tree covers a command that is declared as `list`.
	other := cli.New(&cli.App{Out: io.Discard, Err: io.Discard}, cli.Commands{
		Operate: []*cobra.Command{cli.Group("outer", "", "", cli.Group("inner", "", "", &cobra.Command{Use: "list [PREFIX]"}))},
	})
	seen := map[string]int{}
	for _, root := range []*cobra.Command{tree(), other} {
		walk(root, func(c *cobra.Command) {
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
	if seen["ls"] < 10 || seen["list"] < 1 {
		t.Errorf("too few commands were checked: %v", seen)
	}
}
