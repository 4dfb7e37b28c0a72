package format

import (
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestDigest_NamesTheFlaw(t *testing.T) {
	const json, yaml, toml = pb.Format_FORMAT_JSON, pb.Format_FORMAT_YAML, pb.Format_FORMAT_TOML
	for _, tt := range []struct {
		format     pb.Format
		text, want string
	}{
		{json, "// c\n{}", "line 1, column 1: JSON does not allow comments"},
		{json, "{\n\"a\": 1 # c\n}", "line 2, column 8: JSON does not allow comments"},
		{json, "{\"a\":\u00a01}", "a no-break space (U+00A0)"},
		{json, "{“a”: 1}", "a typographic quote"},
		{json, "```json\n{}\n```", "Markdown code fence"},
		{json, "{\"a\": 1,\n}", "does not allow a trailing comma"},
		{json, "[1,]", "does not allow a trailing comma"},
		{json, "{'a': 1}", "double quotes"},
		{json, "{a: 1}", "keys require double quotes"},
		{json, `{"a": True}`, "only true, false, null"},
		{json, `{"a": "C:\dir"}`, "write a backslash"},
		{json, "{}\n{}", "one top-level JSON value"},
		{json, "a: 1\n", "looks like YAML"},
		{yaml, "a:\n\tb: 1\n", "line 2: YAML must be indented with spaces, not tabs"},
		{yaml, "a:\u00a01\nb: 2\n", "line 1: the line contains a no-break space"},
		{yaml, "```\na: 1\n```\n", "Markdown code fence"},
		{toml, "a = 1\nb =\u00a02\n", "line 2, column 4: the line contains a no-break space"},
		{toml, "a\u00a0= 1\n", "a no-break space"},
		{toml, "a = “b”\n", "a typographic quote"},
		{toml, "```toml\na = 1\n```\n", "Markdown code fence"},
		{toml, "// c\na = 1\n", "comments in TOML start with #"},
		{toml, "a = 1 // c\n", "comments in TOML start with #"},
		{toml, "; c\na = 1\n", "comments in TOML start with #"},
		{toml, "a = 1\rb = 2\r", "bare carriage return (CR)"},
		{toml, "a: 1\n", "key = value"},
		{toml, "a = web\n", "strings require quotes"},
		{toml, "a = True\n", "lower case"},
		{toml, `a = "C:\dir"`, "use single quotes"},
	} {
		if _, err := Digest(tt.format, []byte(tt.text)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v %q\ngot  %v\nwant %s", tt.format, tt.text, err, tt.want)
		}
	}
}
