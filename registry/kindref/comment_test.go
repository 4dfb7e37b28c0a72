package main

import (
	"strings"
	"testing"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"

	"supercluster/test/testutil/testgrpc"
)

func TestParseComment(t *testing.T) {
	for raw, want := range map[string]comment{
		"":                                   {},
		" One\n line.\n\n Next.\n":           {text: "One line.\n\nNext."},
		" A name.\n Required.\n":             {text: "A name.", required: true},
		" An ID.\n Output only.\n":           {text: "An ID.", outputOnly: true},
		" A host.\n Default: `a.example`.\n": {text: "A host.", defaultValue: "`a.example`"},
		" A TTL.\n Default: `1.5s`, or\n none.\n Limit: 1s to\n 24h.\n": {text: "A TTL.", defaultValue: "`1.5s`, or none", limit: "1s to 24h"},
	} {
		if got := parseComment(raw); got != want {
			t.Errorf("parseComment(%q) = %#v, want %#v", raw, got, want)
		}
	}
}

func TestComment_Check(t *testing.T) {
	for _, c := range []struct{ comment, rules, want string }{
		{"A list.\nLimit: at most 1,000 entries.", "repeated {max_items: 1000}", ""},
		{"A body.\nLimit: at most 4 KiB.", "string {max_bytes: 4096}", ""},
		{"A header.\nLimit: at most 128 characters.", "string {max_len: 256}", ""},
		{"", "", "add a comment"},
		{"A TTL. Default: 1s.", "", "separate lines"},
		{"A TTL.\nLimit: 1s to 1h.\nDefault: 1s.", "", "separate lines"},
		{"A name.", "string {min_len: 1}", `"Required."`},
		{"A list.", "repeated {max_items: 8}", "at most 8"},
		{"A port.\nLimit: 1 to 70,000.", "uint32 {lte: 65535}", "at most 65535"},
		{"A body.\nLimit: at most 1 MiB.", "string {max_bytes: 4096}", "at most 4096"},
	} {
		rules := &validate.FieldRules{}
		testgrpc.FromText(t, rules, c.rules)
		err := parseComment(c.comment).check(rules)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q with {%s}: got %v, want %q", c.comment, c.rules, err, c.want)
		}
	}
}
