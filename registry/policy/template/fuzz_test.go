package template

import (
	"reflect"
	"strings"
	"testing"
)

// Any text can be escaped, and a parsed template can be written back.
func FuzzParse(f *testing.F) {
	for _, text := range []string{"https://${host}${uri}", "$$${header.X-A|cookie.id|query.a[]}$", "${original_header.host}", "$${a}", "${"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := Read(Escape(text)).Expand(Variable.String); got != text {
			t.Fatalf("escaping %q produces %q", text, got)
		}
		parsed, written := Read(text), ""
		for _, p := range parsed {
			var names []string
			for _, v := range p.Variables {
				names = append(names, v.String())
			}
			if written += Escape(p.Text); names != nil {
				written += "${" + strings.Join(names, "|") + "}"
			}
		}
		if again, err := Parse(written); err != nil || !reflect.DeepEqual(again, parsed) {
			t.Fatalf("%v became %v: %v", parsed, again, err)
		}
	})
}
