package format

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v4"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestToJSON(t *testing.T) {
	const text, asJSON, asYAML, asTOML = pb.Format_FORMAT_TEXT, pb.Format_FORMAT_JSON, pb.Format_FORMAT_YAML, pb.Format_FORMAT_TOML
	bomb := "a0: &a0 [x, x, x, x, x, x, x, x, x]\n"
	for i := 1; i < 12; i++ {
		bomb += fmt.Sprintf("a%d: &a%d [%s]\n", i, i, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 9))
	}
	large := "a: &a " + strings.Repeat("x", 900_000) + "\nb: [*a, *a, *a]"
	for _, tt := range []struct {
		format           pb.Format
		value, want, err string
	}{
		{text, "a \"b\"\\u0022\n\x01<é>", `"a \"b\"\\u0022\n\u0001<é>"`, ""},
		{text, "", `""`, ""},
		{text, "\xff", "", "UTF-8"},
		{asJSON, "\ufeff{ \"b\": 1.0,\r\n \"a\": 123456789012345678901234567890 }\n", `{"b":1.0,"a":123456789012345678901234567890}`, ""},
		{asJSON, "{", "", "unexpected end"},
		{asYAML, "\ufeffb: 1\r\na: [true, ~, no, 'on', '1']\r\n", `{"a":[true,null,"no","on","1"],"b":1}`, ""},
		{asYAML, "[9007199254740993, 18446744073709551615, -123456789012345678901234567890, 0x1F, 0o17, 0xFFFFFFFFFFFFFFFFFF]", `[9007199254740993,18446744073709551615,-123456789012345678901234567890,31,15,4722366482869645213695]`, ""},
		{asYAML, "['123456789012345678901234567890', !!str 123456789012345678901234567890]", `["123456789012345678901234567890","123456789012345678901234567890"]`, ""},
		{asYAML, "[1.0, 0.1, 1e30, -2.5e-9, false]", `[1.0,0.1,1e+30,-2.5e-9,false]`, ""},
		{asYAML, "[2026-01-02, 2026-01-02T03:04:05+02:00]", `["2026-01-02","2026-01-02T03:04:05+02:00"]`, ""},
		{asYAML, "base: &b {x: 1, z: 2}\nuse: {<<: *b, z: 3}\ncopy: *b", `{"base":{"x":1,"z":2},"copy":{"x":1,"z":2},"use":{"x":1,"z":3}}`, ""},
		{asYAML, "{404: a, true: b, ~: c, 1.5: d, 2026-01-02: e, 'f]': g}", `{"2026-01-02":"e","f]":"g","404":"a","1.5":"d","null":"c","true":"b"}`, ""},
		{asYAML, "[!!binary aGk=, !secret 5, !circle {r: 3}]", `["aGk=","5",{"r":3}]`, ""},
		{asYAML, "a: 1\n---\nb: 2\n", `[{"a":1},{"b":2}]`, ""},
		{asYAML, "---\na: 1\n---\n", `{"a":1}`, ""},
		{asYAML, "# nothing\n", `null`, ""},
		{asYAML, "a: .nan", "", "NaN"},
		{asYAML, "a: -.inf", "", "infinity"},
		{asYAML, "{[1]: a}", "", "cannot be a key"},
		{asYAML, "{1: a, '1': b}", "", "two keys"},
		{asYAML, "&a [*a]", "", "refers to itself"},
		{asYAML, bomb, "", "aliases expand"},
		{asYAML, large, "", "3 MiB"},
		{asTOML, "\ufeffn = 9223372036854775807\r\nf = 2.0\r\n[[t]]\r\ns = 'a\\b'\r\n", `{"f":2.0,"n":9223372036854775807,"t":[{"s":"a\\b"}]}`, ""},
		{asTOML, "a = [2026-01-02T03:04:05+02:00, 2026-01-02T03:04:05, 2026-01-02, 03:04:05]", `{"a":["2026-01-02T01:04:05Z","2026-01-02T03:04:05","2026-01-02","03:04:05"]}`, ""},
		{asTOML, "", `{}`, ""},
		{asTOML, "a = inf", "", "infinity"},
		{pb.Format(99), "a", "", "unknown"},
	} {
		got, err := ToJSON(tt.format, []byte(tt.value))
		if got != tt.want || (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
			t.Errorf("%s %.80q:\n got %.200s, %v\nwant %s, %s", tt.format, tt.value, got, err, tt.want, tt.err)
		}
	}
}

// A random value that is written as YAML or TOML converts to the same data as its JSON.
func TestToJSON_RoundTrip(t *testing.T) {
	for seed := range uint64(300) {
		value := map[string]any{"root": randomData(rand.New(rand.NewPCG(seed, 1)), 3)}
		direct, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		for format, marshal := range map[pb.Format]func(any) ([]byte, error){pb.Format_FORMAT_YAML: yaml.Marshal, pb.Format_FORMAT_TOML: toml.Marshal} {
			written, err := marshal(value)
			if err != nil {
				t.Fatal(err)
			}
			got, err := ToJSON(format, written)
			if err != nil || !reflect.DeepEqual(decodeExactly(t, got), decodeExactly(t, string(direct))) {
				t.Fatalf("seed %d, %s:\n%s\n got %s, %v\nwant %s", seed, format, written, got, err, direct)
			}
		}
	}
}

func decodeExactly(t *testing.T, text string) (v any) {
	t.Helper()
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}

func randomData(r *rand.Rand, depth int) any {
	pieces := []string{"a", "f1", `"`, `\`, `\u0022`, "é", "]", "}", "true", "12", "x y", "\x01"}
	word := func() string { return pieces[r.IntN(len(pieces))] + pieces[r.IntN(len(pieces))] }
	switch n := r.IntN(4 + min(depth, 1)*4); n {
	case 0:
		return word()
	case 1:
		return int64(r.Uint64())
	case 2:
		return float64(r.IntN(2000)-1000) + 0.25
	case 3:
		return r.IntN(2) == 0
	case 4, 5:
		list := []any{}
		for range r.IntN(4) {
			list = append(list, randomData(r, depth-1))
		}
		return list
	default:
		fields := map[string]any{}
		for range r.IntN(4) {
			fields[word()] = randomData(r, depth-1)
		}
		return fields
	}
}
