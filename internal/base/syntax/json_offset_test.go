package syntax

import (
	"errors"
	"strings"
	"testing"
)

func TestJSONFailure(t *testing.T) {
	for before, rest := range map[string]string{
		`{"a":`: "\u00a01}", `{`: `“a”: 1}`, `["C:`: `\dir"]`, `["D:`: `\users"]`, `[1,`: `]`, `["é", `: "\xff]", `["a`: `\ud800"]`, `[1`: "",
	} {
		text := []byte(before + rest)
		_, err := NewJSONDecoder(text).ReadValue()
		line, column, message := JSONFailure(text, err)
		if line != 1 || column != 1+len([]rune(before)) {
			t.Errorf("%q: got line %d, column %d: %s", text, line, column, message)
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
