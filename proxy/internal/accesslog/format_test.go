package accesslog

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	logsv1 "go.opentelemetry.io/proto/otlp/logs/v1"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/test/testutil/must"
)

func TestFields_AreThoseThatPoliciesAccept(t *testing.T) {
	for _, name := range policy.LogFields {
		if fieldNamed(name).value == nil {
			t.Errorf("%s is missing", name)
		}
	}
}

func TestFormats_WriteNoControlCharacters(t *testing.T) {
	const all = `"{user_agent}" "{referer}" "{header:a}" "{response:a}" "{request_id}" "{method}" "{host}" "{path}" "{query}" "{server_name}"`
	values := []string{"\r\n{}", "\x1b[2J", "\u0085", "\u009b", "\xed\xa0\x80", `\"`}
	for c := range 256 {
		values = append(values, string([]byte{'a', byte(c), 'b'}))
	}
	for format, quotes := range map[string]int{"json": 0, "combined": 6, all: 20} {
		l := must.Value(newLayout(&pb.AccessLog{Format: format, Fields: map[string]string{"all": all}}, requestFields, all))
		for _, value := range values {
			e := entryWith(value)
			line := strings.TrimSuffix(string(l.appendLine(nil, e)), "\n")
			var object map[string]any
			if l.json && (json.Unmarshal([]byte(line), &object) != nil || object["user_agent"] != string([]rune(value))) ||
				!l.json && strings.Count(line, `"`) != quotes {
				t.Errorf("%q has left its field: %q", value, line)
			}
			var scope logsv1.ScopeLogs
			must.Value(0, proto.Unmarshal(l.appendRecord(nil, e), &scope))
			record := scope.GetLogRecords()[0]
			written := line + record.GetBody().GetStringValue()
			for _, a := range record.GetAttributes() {
				written += a.GetValue().GetStringValue()
			}
			if !utf8.ValidString(written) || strings.ContainsFunc(written, unicode.IsControl) {
				t.Errorf("%q was written as %q", value, written)
			}
		}
	}
}

// entryWith returns an entry with a value in every field that a client or a backend chooses.
func entryWith(value string) *entry {
	r, res := exchange()
	r.Method, r.Authority, r.OriginalTarget, r.Target = value, value, value, "?"+value
	for _, name := range []string{"user-agent", "referer", "a", "x-request-id"} {
		r.Header.Set(name, value)
	}
	res.Header.Add("a", value)
	return &entry{Connection: Connection{ServerName: value}, request: r, response: res, route: r.Route}
}
