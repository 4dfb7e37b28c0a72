package vaultpolicy

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
)

// An accepted policy has only supported rules, which stay the same when they are written out and parsed again.
func FuzzParse(f *testing.F) {
	f.Add(`path "/secret/*" { capabilities = ["read", "list", "read", "recover"] } path "a" { policy = "deny" }`)
	f.Add(`{"name": "a", "path": {"a/*": {"capabilities": ["sudo"]}, "b": {"policy": "write"}}}`)
	f.Add(`{"path": [{"a/+/b": [{"allowed_parameters": {"a": []}}]}]}`)
	f.Add("# a\npath \"a/{{identity.entity.aliases.b.name}}\" {\ncomment = <<E\nc\nE\n}")
	f.Fuzz(func(t *testing.T, text string) {
		rules, err := Parse(text)
		if err != nil {
			if rules != nil || len(text) <= MaxBytes && !fault.Is(err, fault.Invalid) {
				t.Fatalf("got %v, %v", rules, err)
			}
			return
		}
		for _, r := range rules {
			if len(r.Path) > maxPath || strings.Contains(r.plain(), "+*") {
				t.Fatalf("accepted the path %q", r.Path)
			}
			for i, c := range r.Capabilities {
				if c != Deny && !slices.Contains(Capabilities, c) || i > 0 && c <= r.Capabilities[i-1] {
					t.Fatalf("unknown, repeated or unsorted capabilities: %q", r.Capabilities)
				}
			}
			if again, err := Parse(hclOf(r)); err != nil || !reflect.DeepEqual(again, []Rule{r}) {
				t.Fatalf("%s: got %+v, %v, want %+v", hclOf(r), again, err, r)
			}
		}
	})
}

func hclOf(r Rule) string {
	if r.Prefix {
		r.Path += "*"
	}
	list := strings.ReplaceAll(fmt.Sprintf("%q", r.Capabilities), " ", ",")
	// HCL does not decode escapes after "${".
	return strings.ReplaceAll(fmt.Sprintf("path %+q { capabilities = %s }", "/"+r.Path, list), "$", `\x24`)
}
