package policy

import (
	"slices"
	"strings"
	"testing"
)

// A parsed log format can be written back.
func FuzzParseLogLine(f *testing.F) {
	f.Add(`{client} "{method} {path}" {status}`)
	f.Add(`{{"id": "{header:X-Id}{response:etag}"}`)
	f.Fuzz(func(t *testing.T, format string) {
		parts, err := ParseLogLine("format", format)
		if err != nil {
			return
		}
		written := ""
		for _, p := range parts {
			if written += strings.ReplaceAll(p.Text, "{", "{{"); p.Field != "" {
				written += "{" + p.Field + "}"
			}
		}
		if again, err := ParseLogLine("format", written); err != nil || !slices.Equal(again, parts) {
			t.Fatalf("%q became %q: %v", parts, again, err)
		}
	})
}
