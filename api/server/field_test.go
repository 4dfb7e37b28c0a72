//go:build integration

package server

import (
	"strings"
	"testing"

	"supercluster/api/refusal"
	"supercluster/internal/base/fault"
)

// What a body or a query parameter has wrong is named with its path, and with what it takes.
func TestHTTP_NamesTheField(t *testing.T) {
	h := newHarness(t)
	for _, tt := range []struct{ method, path, body, field, message, hint string }{
		{"PUT", "/config/a", `{"confg":{}}`, "confg", `unknown field "confg"`, `did you mean "config"?`},
		{"PUT", "/config/a", `{"config":{"vlue":""}}`, "config.vlue", `unknown field "vlue"`, `did you mean "value"?`},
		{"PUT", "/config/a", `{"config":{"zzz":""}}`, "config.zzz", `unknown field "zzz"`, refusal.TypesHint},
		{"PUT", "/config/a", `{"config":{"value":"%"}}`, "config.value", "is not a base64 string", refusal.TypesHint},
		{"PUT", "/config/a", `{"config":[]}`, "config", "is not a JSON object", refusal.TypesHint},
		{"PUT", "/config/a", `[]`, "", "is not a JSON object", refusal.TypesHint},
		{"PUT", "/config/a", `{"config":{}, "create_only":true, "createOnly":true}`, "createOnly", "is specified twice", refusal.TypesHint},
		{
			"PUT", "/config/a", `{"config":{"format":"JSN"}}`, "config.format",
			`"JSN" is not one of FORMAT_JSON, FORMAT_YAML, FORMAT_TOML, FORMAT_TEXT`, refusal.TypesHint,
		},
		{
			"PUT", "/config/a", "{\n \"config\": }", "",
			"the request body is not valid JSON: line 2, column 12: invalid character '}' at start of value", "",
		},
		{"PUT", "/config/a", `{"config":`, "", "the request body is not valid JSON: unexpected end of input", ""},
		{"POST", "/instances", `{"instance":{"port":"many"}}`, "instance.port", `"many" is not an integer`, refusal.TypesHint},
		{"POST", "/instances", `{"instance":{"ports":{"a":1,"b":"x"}}}`, "instance.ports[b]", `"x" is not an integer`, refusal.TypesHint},
		{"POST", "/instances", `{"instance":{"tags":"a"}}`, "instance.tags", "is not a list", refusal.TypesHint},
		{"POST", "/instances", `{"instance":{"tags":["a",5]}}`, "instance.tags[1]", `5 is not a valid UTF-8 string`, refusal.TypesHint},
		{
			"POST", "/instances", `{"instance":{"checks":[{"type":"CHECK_TYPE_TCP"},{"interval":"5"}]}}`, "instance.checks[1].interval",
			`"5" is not a duration such as "5s"`, refusal.TypesHint,
		},
		{"POST", "/txn", `{"then":[{"put":{"name":"a"},"get":{"name":"b"}}]}`, "then[0].get", "cannot be combined with put", refusal.TypesHint},
		{"GET", "/services?pagesize=5", "", "pagesize", "unknown query parameter", `did you mean "page_size"?`},
		{"GET", "/services?page_size=abc", "", "page_size", `"abc" is not an integer`, refusal.TypesHint},
		{"GET", "/services?page_size=1&page_size=2", "", "page_size", "is specified 2 times", refusal.TypesHint},
		{"GET", "/services?read.max_age=5", "", "read.max_age", `"5" is not a duration such as "5s"`, refusal.TypesHint},
		{"GET", "/watch?from_revision=-1", "", "from_revision", `"-1" is not a non-negative integer`, refusal.TypesHint},
		{"DELETE", "/services/web/instances/x?drain=zz", "", "drain", `"zz" is not a duration such as "5s"`, refusal.TypesHint},
	} {
		a := h.do(t, tt.method, "/api/v1"+tt.path, tt.body)
		a.wantError(t, 400, fault.Invalid, tt.field)
		hint, _ := a.json["hint"].(string)
		if a.json["message"] != tt.message || hint != tt.hint {
			t.Errorf("%s %s: %s\nwant %s (%s)", tt.path, tt.body, a.text, tt.message, tt.hint)
		}
	}
}

func TestHTTP_ByteOrderMarks(t *testing.T) {
	h := newHarness(t)
	if a := h.do(t, "PUT", "/api/v1/config/a", "\ufeff"+config(`{}`)); a.status != 200 {
		t.Errorf("UTF-8 with its mark: %d %s", a.status, a.text)
	}
	var wide strings.Builder
	for _, c := range config(`{}`) {
		wide.WriteString(string(c) + "\x00")
	}
	if a := h.do(t, "PUT", "/api/v1/config/a", "\xff\xfe"+wide.String()); a.status != 200 {
		t.Errorf("UTF-16 with its mark: %d %s", a.status, a.text)
	}
	h.do(t, "PUT", "/api/v1/config/a", wide.String()).wantError(t, 400, fault.Invalid, "")
	// What follows the first value of a body, and an empty body, have always been taken.
	for _, body := range []string{config(`{}`) + " x", "", "\ufeff"} {
		if a := h.do(t, "PUT", "/api/v1/config/a", body); a.status != 200 {
			t.Errorf("%q: %d %s", body, a.status, a.text)
		}
	}
}
