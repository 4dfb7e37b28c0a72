package syntax

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
)

func TestJSONOffset(t *testing.T) {
	for before, rest := range map[string]string{
		`{"a":`: "\u00a01}", `{`: `“a”: 1}`, `["C:\`: `dir"]`, `["D:\`: `users"]`, `[1,`: `]`, `["é", `: "\xff]",
	} {
		text := []byte(before + rest)
		wrong, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(any)))
		if !ok || JSONOffset(text, wrong) != len(before) {
			t.Errorf("%q: the error %v is not at byte %d", text, wrong, len(before))
		}
	}
}

func TestReadJSON_QuotesNoEscapeSequence(t *testing.T) {
	_, err := readJSON([]byte(`{"password": "a\uCANARY"}`))
	wrong, ok := errors.AsType[*Error](err)
	if !ok || strings.Contains(wrong.Text, "CANA") || !strings.Contains(wrong.Hint, "write a backslash") {
		t.Errorf("got %#v, want a hint and no part of the value", err)
	}
}
