package main

import (
	"flag"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/cmd/supercluster/cli"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testio"
)

var update = flag.Bool("update", false, "rewrite the generated part of docs/reference/cli.md")

// tree is the whole command line as main makes it.
func tree() *cobra.Command {
	return rootCommand(&cli.App{Out: io.Discard, Err: io.Discard, Getenv: func(string) string { return "" }})
}

func TestHelp_EveryCommandHasAnExample(t *testing.T) {
	testcli.Walk(tree(), func(c *cobra.Command) {
		if c.Example == "" || c.Short == "" {
			t.Errorf("%s: --help has no example or no description", c.CommandPath())
		}
		for line := range strings.SplitSeq(c.Example, "\n") {
			if !strings.HasPrefix(line, "  ") || !strings.Contains(line, "supercluster") {
				t.Errorf("%s: the example line %q is not indented or runs something else", c.CommandPath(), line)
			}
		}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Usage == "" {
				t.Errorf("%s: --%s has no description", c.CommandPath(), f.Name)
			}
		})
	})
}

// TestDocs keeps the list of commands in docs/reference/cli.md equal to the commands.
func TestDocs(t *testing.T) {
	const path, begin, end = "../../docs/reference/cli.md", "<!-- commands: begin -->\n", "<!-- commands: end -->\n"
	var want strings.Builder
	testcli.Walk(tree(), func(c *cobra.Command) { describe(&want, c) })
	doc := testio.ReadFile(t, path)
	before, rest, ok := strings.Cut(string(doc), begin)
	old, after, ok2 := strings.Cut(rest, end)
	switch {
	case !ok || !ok2:
		t.Fatalf("%s has no place for the commands", path)
	case old == want.String():
	case !*update:
		t.Fatalf("%s: the list of commands is old (run with -update to rewrite)", path)
	default:
		testio.WriteFile(t, path, before+begin+want.String()+end+after)
	}
}

func describe(b *strings.Builder, c *cobra.Command) {
	use := c.CommandPath() + strings.TrimPrefix(c.Use, c.Name())
	switch {
	case !c.HasParent():
		fmt.Fprintf(b, "### Global flags\n\n")
	case c.Name() == "server":
		fmt.Fprintf(b, "### `%s`\n\n%s. Every key in [configuration.md](../configuration.md) is a flag. In addition:\n\n- `--bootstrap`: allow a first start with an empty data directory; has no effect if the directory has data\n- `--config` string: configuration file in YAML or JSON\n\n", use, c.Short)
		return
	default:
		fmt.Fprintf(b, "### `%s`\n\n%s.\n\n```\n%s\n```\n\n", use, strings.TrimSuffix(c.Short, "."), dedent(c.Example))
	}
	flags := c.LocalNonPersistentFlags()
	if !c.HasParent() {
		flags = c.PersistentFlags()
	}
	listed := false
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Name == "help" {
			return
		}
		name := "`--" + f.Name + "`"
		if f.Shorthand != "" {
			name = "`-" + f.Shorthand + "`, " + name
		}
		fmt.Fprintf(b, "- %s: %s\n", name, f.Usage)
		listed = true
	})
	if listed {
		b.WriteByte('\n')
	}
}

func dedent(text string) string {
	return strings.ReplaceAll(strings.TrimPrefix(text, "  "), "\n  ", "\n")
}
