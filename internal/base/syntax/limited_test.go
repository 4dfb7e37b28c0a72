package syntax

import (
	"fmt"
	"strings"
	"testing"
)

func TestReaders_ShareTheLimits(t *testing.T) {
	aliases := "a0: &a0 [x]\n"
	for n := range 40 {
		aliases += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", n+1, n)
	}
	for text, want := range map[string]string{aliases: "too much data", strings.Repeat("[", 200) + strings.Repeat("]", 200): "levels deep"} {
		_, file := File("f", []byte(text))
		_, documents := Documents("f", []byte(text))
		_, canonical := Canonical([]byte(text))
		for n, err := range []error{file, documents, canonical} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("reader %d: got %v, want %q", n, err, want)
			}
		}
	}
}

func TestCanonical(t *testing.T) {
	got, err := Canonical([]byte(Mark + "a: &x no\nb: *x\nc: 1\n"))
	if want := "\"a\": \"no\"\n\"b\": \"no\"\n\"c\": 1\n"; err != nil || string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
