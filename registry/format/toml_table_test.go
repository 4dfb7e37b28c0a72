package format

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
)

// decoded is what go-toml's own decoder makes of a document.
func decoded(v any) node {
	switch v := v.(type) {
	case map[string]any:
		var e entries
		for _, key := range slices.Sorted(maps.Keys(v)) {
			e.add(stringText(key), decoded(v[key]))
		}
		return e.node("")
	case []any:
		n := node{kind: listNode}
		for _, item := range v {
			n.items = append(n.items, decoded(item))
		}
		return n
	default:
		text, _ := tomlScalar(v)
		return node{text: text}
	}
}

// Whatever tables and keys a document has, in whatever order: it is refused when go-toml's decoder refuses it, and else means the same.
func TestProperty_TOMLTables(t *testing.T) {
	key := rapid.StringMatching(`[abc](\.[abc]){0,2}`)
	value := rapid.SampledFrom([]string{
		"1", "0x1f", "1_0.5", "'x'", `"\u00e9"`, "true", "nan", "1979-05-27", "07:32:00.50", "1979-05-27 07:32:00", "1979-05-27T00:32:00-07:00", "01", "1__0",
		"[]", "[1, 'a', [2.0]]", "{}", "{a = 1, b.c = 2}", "{a.b = 1, a.c = {}}", "{a = 1, a = 2}", "{a = {}, a.b = 1}", "[{a = 1}, {a = 1}]",
	})
	line := rapid.Custom(func(t *rapid.T) string {
		switch k := key.Draw(t, "key"); rapid.IntRange(0, 3).Draw(t, "kind") {
		case 0:
			return "[" + k + "]"
		case 1:
			return "[[" + k + "]]"
		default:
			return k + " = " + value.Draw(t, "value")
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(line, 0, 8).Draw(t, "lines"), "\n")
		var document map[string]any
		wantErr := toml.Unmarshal([]byte(text), &document)
		got, err := parseTOML([]byte(text))
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("%s\n\nerror %v, go-toml says %v", text, err, wantErr)
		}
		if err != nil {
			return
		}
		if got, want := string(got.append(nil)), string(decoded(document).append(nil)); got != want {
			t.Fatalf("%s\n\nis %s, want %s", text, got, want)
		}
	})
}

// BenchmarkDigest_Keys is what a key costs: as much in a long value as in a short one.
func BenchmarkDigest_Keys(b *testing.B) {
	for format, line := range map[pb.Format]string{jsonFormat: `"k%05d":%d,`, yamlFormat: "k%05d: %d\n", tomlFormat: "k%05d = %d\n"} {
		for _, keys := range []int{400, 4000, 40_000} {
			b.Run(fmt.Sprintf("%s/keys=%d", Name(format), keys), func(b *testing.B) {
				var text strings.Builder
				for i := range keys {
					fmt.Fprintf(&text, line, i, i)
				}
				value := text.String()
				if format == jsonFormat {
					value = "{" + strings.TrimSuffix(value, ",") + "}"
				}
				for b.Loop() {
					if _, err := Digest(format, []byte(value)); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*keys), "ns/key")
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}
