//go:build integration

package server

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestCheckResources_LocatesErrorsInValues(t *testing.T) {
	h := newHarness(t)
	schema := documentOf(&pb.Resource{Value: &pb.Resource_Schema{Schema: &pb.Schema{Name: "limits", Document: `
additionalProperties: false
properties:
  name: {type: string}
  a/b: {type: string}
  db: {required: [host], properties: {port: {type: integer}}}
  pools: {items: {properties: {size: {minimum: 1}}}}
`}}})
	const json, yaml, toml = pb.Format_FORMAT_JSON, pb.Format_FORMAT_YAML, pb.Format_FORMAT_TOML
	for _, tt := range []struct {
		format       pb.Format
		value        string
		line, column uint32
	}{
		{json, "{\n  \"name\": x\n}", 2, 11},
		{yaml, "name: a\nname: b\n", 2, 1},
		{toml, "name = 'a'\nb = \n", 2, 5},
		{json, "{\n\"name\": \"a\",\n\"db\": {\"host\": 1,\n\"port\": \"x\"}}", 4, 0},
		{yaml, "\ufeffname: a\r\npools:\r\n- size: 1\r\n- size: 0\r\n", 4, 0},
		{yaml, "name: a\n\ndb: {}\n", 3, 0},
		{yaml, "name: a\nother: 1\n", 2, 0},
		{yaml, "name: a\na/b: 1\n", 2, 0},
		{toml, "name = 'a'\n[db]\nhost = 'h'\nport = 'x'\n", 4, 0},
		{toml, "db.host = 'h'\ndb.port = 'x'\n", 2, 0},
		{toml, "[[pools]]\nsize = 1\n[[pools]]\nsize = 0\n[[pools]]\nsize = 1\n", 4, 0},
	} {
		entry := documentOf(&pb.Resource{Value: &pb.Resource_Config{Config: &pb.Config{Name: "app", Format: tt.format, Value: []byte(tt.value)}}})
		e := h.checkDocuments(t, schema, entry).GetResults()[1].GetError()
		if e.GetLine() != tt.line || e.GetColumn() != tt.column {
			t.Errorf("%q: %v, want line %d, column %d", tt.value, e, tt.line, tt.column)
		}
	}
}
