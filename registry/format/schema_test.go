package format_test

import (
	"fmt"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/format"
)

const limits = `{"type": "object", "required": ["limit"], "properties": {"limit": {"type": "integer", "minimum": 1}, "name": {"format": "email"}}, "additionalProperties": false}`

func TestValidate(t *testing.T) {
	json, yaml, toml, text := pb.Format_FORMAT_JSON, pb.Format_FORMAT_YAML, pb.Format_FORMAT_TOML, pb.Format_FORMAT_TEXT
	// Each level of the value doubles the work.
	twice := `{"anyOf": [{"$ref": "#/$defs/a"}, {"$ref": "#/$defs/a"}, true], "$defs": {"a": {"properties": {"a": {"anyOf": [{"$ref": "#/$defs/a"}, {"$ref": "#/$defs/a"}]}}, "required": ["b"]}}}`
	for _, tt := range []struct {
		schema string
		format pb.Format
		value  string
		want   string // of the error; empty: it meets the schema
	}{
		{limits, json, `{"limit": 10}`, ""},
		{limits, yaml, "limit: 10\n", ""},
		{limits, toml, "limit = 10\n", ""},
		{limits, json, `{"limit": 0}`, "at '/limit': minimum: got 0, want 1"},
		{limits, yaml, "limit: ten\n", "at '/limit': got string, want integer"},
		{limits, toml, "limit = 1\nother = 2\n", "at '': additional properties 'other' not allowed"},
		{limits, json, `{"limit": 1, "name": "x"}`, "at '/name': is not a valid email"},
		{`{"pattern": "^a+$"}`, text, "secret", "at '/': does not match pattern \"^a+$\""},
		{limits, text, "limit: 10", "at '': got string, want object"},
		{limits, yaml, "limit: 1\n---\nlimit: 2\n", "2 YAML documents"},
		{"type: object\nrequired: [a]\n", yaml, "a: 1", ""},
		{"false", json, "1", "false schema"},
		{"true", json, "1", ""},
		{`{"$defs": {"n": {"properties": {"next": {"$ref": "#/$defs/n"}}, "required": ["v"]}}, "$ref": "#/$defs/n"}`, json, `{"v": 1, "next": {"v": 2, "next": {}}}`, "at '/next/next': missing property 'v'"},
		{twice, json, strings.Repeat(`{"a":`, 60) + "{}" + strings.Repeat("}", 60), "takes too long"},
		// Texts that match no pattern cost steps, too.
		{`{"patternProperties": {` + many(2000, `"^a%d$": true`) + "}}", json, "{" + many(20_000, `"b%d": 1`) + "}", "takes too long"},
		{`{"pattern": "^(a?){999}$"}`, text, strings.Repeat("a", 1<<20), "takes too long"},
		{`{"pattern": "^[a-z0-9 ,.]+$"}`, text, strings.Repeat("a text, ", 1<<17), ""},
		// A schema that refers to itself before it looks into the value says nothing about any.
		{`{"$ref": "#"}`, json, "1", "has a circular reference"},
		{`{"allOf": [{"$ref": "#"}]}`, json, "1", "has a circular reference"},
		{`{"$dynamicRef": "#"}`, json, "1", "has a circular reference"},
		{`{"items": {"enum": [` + strings.Repeat(`"a", `, 5000) + `"b"]}}`, json, "[" + strings.Repeat(`"b", `, 5000) + `"b"]`, "takes too long"},
	} {
		err := format.Validate(&pb.Schema{Document: tt.schema}, tt.format, []byte(tt.value))
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s against %s: %v, want %q", tt.value, tt.schema, err, tt.want)
		}
	}
}

// many gives n texts with their number, behind each other.
func many(n int, text string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprintf(text, i)
	}
	return strings.Join(all, ", ")
}
