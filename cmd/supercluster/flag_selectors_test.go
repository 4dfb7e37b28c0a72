package main

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/test/testutil/testcli"
)

// checked runs the checks that precede a command, but not the command. It returns the warnings and the error.
func checked(t *testing.T, env map[string]string, line ...string) (string, error) {
	t.Helper()
	var warnings bytes.Buffer
	root := rootCommand(&cli.App{
		Out: io.Discard, Err: &warnings, Getenv: func(name string) string { return env[name] },
		LookupEnv: func(name string) (string, bool) { value, set := env[name]; return value, set },
	})
	c, rest, err := root.Find(line)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.ParseFlags(rest); err != nil {
		return "", err
	}
	err = root.PersistentPreRunE(c, c.Flags().Args())
	return warnings.String(), err
}

func TestSelectors_EmptyInEveryCommand(t *testing.T) {
	selectors := []string{
		"server", "context", "tenant", "namespace", "prefix", "region", "tag", "name", "kind", "node", "service", "gateway",
		"select", "group", "from", "to", "home", "only", "actor", "policy", "set", "datacenter",
	}
	root := tree()
	testcli.Walk(root, func(c *cobra.Command) {
		_ = c.InheritedFlags() // this merges them into the flags of the command
		for _, name := range selectors {
			f := c.Flags().Lookup(name)
			if f == nil || !strings.HasPrefix(f.Value.Type(), "string") || c.PreRunE != nil || strings.Contains(f.Usage, "empty for") {
				continue
			}
			if err := c.Flags().Set(name, ""); err != nil {
				continue
			}
			if err := root.PersistentPreRunE(c, nil); err == nil || !strings.Contains(err.Error(), "--"+name) {
				t.Errorf("%s --%s '': %v", c.CommandPath(), name, err)
			}
			f.Changed = false
		}
		if err := root.PersistentPreRunE(c, []string{""}); err == nil || !strings.Contains(err.Error(), "is empty") {
			t.Errorf("%s '': %v", c.CommandPath(), err)
		}
	})
}

// A command that ignores --tenant or --namespace may only warn if it has no flag of a write or an export.
func TestSelectors_WithoutEffectInEveryCommand(t *testing.T) {
	var warnings bytes.Buffer
	root := rootCommand(&cli.App{Out: io.Discard, Err: &warnings, Getenv: func(string) string { return "" }})
	for _, name := range []string{"tenant", "namespace"} {
		rejected := 0
		testcli.Walk(root, func(c *cobra.Command) {
			warnings.Reset()
			if err := c.ParseFlags([]string{"--" + name, "shop"}); err != nil {
				t.Fatal(err)
			}
			if root.PersistentPreRunE(c, nil) != nil {
				rejected++
			}
			has := func(flag string) bool { return c.Flag(flag) != nil }
			acts := slices.ContainsFunc([]string{"request-id", "yes", "force", "out", "export"}, has)
			if acts && warnings.Len() > 0 && c.CommandPath() != "supercluster upgrade check" { // its --force only changes the verdict
				t.Errorf("%s: %s", c.CommandPath(), warnings.String())
			}
			c.Flag(name).Changed = false
		})
		if rejected < 30 {
			t.Errorf("only %d commands reject --%s", rejected, name)
		}
	}
}

func TestSelectors_Cases(t *testing.T) {
	for line, want := range map[string]string{
		"config delete a --namespace=":        "--namespace: is empty",
		"region drain eu --zone=":             "--zone: is empty",
		"import consul --only kv,,acl":        "--only: is empty",
		"backup create --out b -t shop":       "--tenant: cannot limit `supercluster backup create`",
		"backup create --out b -t default":    "--tenant: cannot limit",
		"support-bundle -n prod":              "--namespace: cannot limit",
		"token create ci -n prod":             "--namespace: cannot limit",
		"put binding ci -f b.yaml -n prod":    "--namespace: cannot limit",
		"role delete ci -n prod":              "--namespace: cannot limit",
		"secret rekey -n prod":                "--namespace: cannot limit",
		"region adopt eu -t shop":             "--tenant: cannot limit",
		"namespace delete prod -n staging":    "--namespace: cannot limit",
		"tenant delete shop -t other":         "--tenant: cannot limit",
		"rbac reset --context staging":        "--context: cannot limit",
		"token create ci -n prod --service a": "",
		"kv advance-revision 9 -t shop":       "--tenant: cannot limit",
		"tenant create shop -t shop":          "",
		"delete namespace prod -n prod":       "",
		"service register web --zone=":        "",
		"backup create --out b":               "",
	} {
		// Defaults from the environment are not explicit flags.
		env := map[string]string{"SUPERCLUSTER_TENANT": "shop", "SUPERCLUSTER_NAMESPACE": "prod"}
		warnings, err := checked(t, env, strings.Fields(line)...)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(errtext.Of(err), want) || warnings != "" {
			t.Errorf("%s: %v, %q; want %q", line, err, warnings, want)
		}
	}
	for _, line := range [][]string{{"config", "put", "a", ""}, {"run", "--", "echo", ""}} {
		if _, err := checked(t, nil, line...); err != nil {
			t.Errorf("%q: %v", line, err)
		}
	}
}

func TestSelectors_EmptyVariables(t *testing.T) {
	for _, tt := range []struct {
		variable, line string
		rejected       bool
	}{
		{"NAMESPACE", "config delete a", true},
		{"NAMESPACE", "apply -f a.yaml", true},
		{"NAMESPACE", "lock a -- true", true},
		{"NAMESPACE", "import consul", true},
		{"TENANT", "token create ci", true},
		{"CONTEXT", "region drain eu", true},
		{"NAMESPACE", "config delete a -n default", false},
		{"TENANT", "token create ci --region-wide", false},
		{"NAMESPACE", "token create ci", false},
		{"TENANT", "region drain eu", false},
		{"CONTEXT", "tls ca", false},
		{"CONTEXT", "context use prod", false},
		{"NAMESPACE", "config get a", false},
		{"NAMESPACE", "config watch", false},
		{"NAMESPACE", "proxy run", false},
	} {
		variable := "SUPERCLUSTER_" + tt.variable
		_, err := checked(t, map[string]string{variable: ""}, strings.Fields(tt.line)...)
		if (err != nil) != tt.rejected || err != nil && !strings.Contains(err.Error(), variable+": is set but empty") {
			t.Errorf("%s= %s: %v", variable, tt.line, err)
		}
	}
}

func TestSelectors_EmptyVariableInEveryWrite(t *testing.T) {
	testcli.Walk(tree(), func(c *cobra.Command) {
		if c.Flag(cli.RequestIDFlag) == nil {
			return
		}
		_, err := checked(t, map[string]string{"SUPERCLUSTER_CONTEXT": ""}, strings.Fields(c.CommandPath())[1:]...)
		if err == nil || !strings.Contains(err.Error(), "is set but empty") {
			t.Errorf("%s: %v", c.CommandPath(), err)
		}
	})
}
