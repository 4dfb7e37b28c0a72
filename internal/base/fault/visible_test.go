package fault

import (
	"slices"
	"testing"
)

func TestVisible(t *testing.T) {
	for text, want := range map[string]string{
		"größe 😀 \\n":         "größe 😀 \\n",
		"a\nb\x1b[31mc\x7f\t": `a\nb\x1b[31mc\x7f\t`,
		"\u009b2J\u202eabc":   `\u009b2J\u202eabc`,
		"a\u2028b\xffc":       `a\u2028b\xffc`,
	} {
		if got := Visible(text); got != want {
			t.Errorf("%q is shown as %s, want %s", text, got, want)
		}
	}
}

func TestList_AProblemALine(t *testing.T) {
	e := List(Invalid, []string{"a\nb", "c"}).WithHint("h\x1b")
	if got, want := e.Lines(e.Text()), []string{`a\nb`, `c (h\x1b)`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := New(Invalid, "a\nb").Lines("a\nb"), []string{`a\nb`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
