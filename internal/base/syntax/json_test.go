package syntax

import (
	"encoding/json"
	"testing"

	"pgregory.net/rapid"
)

// TestJSON_AsYAML: what the YAML library reads of JSON has the same nodes when a JSON parser reads it.
func TestJSON_AsYAML(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		scalar := rapid.OneOf(
			rapid.Map(rapid.StringMatching(`[ -~äöü\n]{0,8}`), func(s string) any { return s }),
			rapid.Map(rapid.Float64(), func(f float64) any { return f }), rapid.Map(rapid.Int64(), func(n int64) any { return n }),
			rapid.SampledFrom([]any{nil, true, false, "<<", "null", "0443", "1e3", "::1"}))
		value := rapid.MapOfN(rapid.StringMatching(`[a-z<~0]{1,3}`), rapid.SliceOfN(scalar, 0, 3), 0, 3).Draw(t, "value")
		text, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		asJSON, err := readJSON(text)
		if err != nil {
			t.Fatal(err)
		}
		asYAML, err := YAML(text)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := shown(asJSON[0]), shown(asYAML[0]); got != want {
			t.Fatalf("%s\ngot  %s\nwant %s", text, got, want)
		}
	})
}
