package consulacl

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"supercluster/internal/base/fault"
)

// An error names a line of the text. An accepted rule has a level, and means the same in HCL and in JSON.
func FuzzParse(f *testing.F) {
	f.Add("acl = \"read\"\nkey_prefix \"a/\" { policy = \"list\" } # b\nnode \"N.1\" { policy = \"deny\" }")
	f.Add(`service_prefix "" { policy = "write", intentions = "write" } other = [1, true]`)
	f.Add(`{"operator": "", "service": [{"web": [{"Policy": "read", "intentions": "deny"}]}]}`)
	f.Add("namespace \"a\" { b = <<E\nc\nE\n}")
	f.Fuzz(func(t *testing.T, text string) {
		text = text[:min(len(text), MaxRules/8)] // leaves room for escapes
		p, err := Parse(text)
		if err != nil {
			var line int
			_, _ = fmt.Sscanf(strings.Replace(err.Error(), "rules:", "line ", 1), "line %d:", &line) // package syntax has its own form
			if p != nil || !fault.Is(err, fault.Invalid) || line < 1 || line > 1+strings.Count(text, "\n") {
				t.Fatalf("got %v, %v", p, err)
			}
			return
		}
		for _, r := range p.Rules {
			if r.Level == Unset || r.Intentions != Unset && r.Resource != service {
				t.Fatalf("accepted %+v", r)
			}
			for _, written := range textsOf(r) {
				if again, err := Parse(written); err != nil || !slices.Equal(again.Rules, []Rule{r}) {
					t.Fatalf("%s: got %+v, %v, want %+v", written, again, err, r)
				}
			}
		}
	})
}

// textsOf returns a rule in HCL, and in JSON if that can express its name.
func textsOf(r Rule) []string {
	levels := [...]string{Read: "read", Write: "write", Deny: "deny"}
	word, level := r.Resource, levels[r.Level]
	if r.Lists {
		level = "list"
	}
	if !slices.Contains([]string{agent, event, key, node, query, service, session}, word) {
		return []string{fmt.Sprintf("%s = %q", word, level), fmt.Sprintf("{%q: %q}", word, level)}
	}
	if r.Prefix {
		word += "_prefix"
	}
	body := fmt.Sprintf(`"policy" = %q`, level)
	if r.Intentions != Unset {
		body += fmt.Sprintf(`, "intentions" = %q`, levels[r.Intentions])
	}
	// HCL does not decode escapes after "${".
	all := []string{strings.ReplaceAll(fmt.Sprintf("%s %+q { %s }", word, r.Name, body), "$", `\x24`)}
	if name, err := json.Marshal(r.Name); err == nil && utf8.ValidString(r.Name) {
		all = append(all, fmt.Sprintf("{%q: {%s: {%s}}}", word, name, strings.ReplaceAll(body, "=", ":")))
	}
	return all
}
