//go:build integration

package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/test/testutil/testcli"
)

// TestFlags_SpeakPlainly gives every flag of every command a value that it does not take.
func TestFlags_SpeakPlainly(t *testing.T) {
	tried := map[string]int{}
	testcli.Walk(tree(), func(c *cobra.Command) {
		path := strings.Fields(c.CommandPath())[1:]
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			kind := f.Value.Type()
			if kind == "string" || kind == "stringArray" {
				return // they take everything; what it means is judged by the command
			}
			tried[kind]++
			text, code := fails(t, append(path, "--"+f.Name+"=\"x")...)
			if code != 2 || !strings.HasPrefix(text, "error: --"+f.Name+": ") || strings.Contains(text, "a valid value") {
				t.Errorf("%s --%s of type %s: exit %d, %q", c.CommandPath(), f.Name, kind, code, text)
			}
		})
	})
	if len(tried) < 8 {
		t.Errorf("only these types were tried: %v", tried)
	}
}
