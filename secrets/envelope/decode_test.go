package envelope

import (
	"encoding/base64"
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestParse_SavedForms(t *testing.T) {
	random := rand.NewChaCha8([32]byte{1})
	wide := func(text string) string { return strings.Join(strings.Split(text, ""), "\x00") + "\x00" }
	for range 100 {
		raw := make([]byte, keySize)
		_, _ = random.Read(raw)
		text := base64.StdEncoding.EncodeToString(raw)
		want, err := Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		for i, form := range []string{
			text + "\r", text + "\r\n", "\ufeff" + text + "\r\n", "\xff\xfe" + wide(text+"\r\n"), "\u00a0" + text + "\u200b",
			"  " + text[:20] + "\r  " + text[20:], base64.RawURLEncoding.EncodeToString(raw),
		} {
			if got, err := Parse([]byte(form)); err != nil || got.ID() != want.ID() {
				t.Fatalf("form %d: %v", i, err)
			}
		}
		for flaw, form := range map[string]string{
			"empty": "\r\n", "hexadecimal": hex.EncodeToString(raw), "raw bytes": "\x80" + string(raw[1:]), "not text": wide(text),
			"U+0022": `"` + text + `"`, "U+0023": "# key\r" + text, "contains 30 bytes": text[:40], "truncated": text[:41],
			"more than one": text + "\r" + text,
		} {
			if _, err := Parse([]byte(form)); err == nil || !strings.Contains(err.Error(), flaw) || strings.Contains(err.Error(), text[:8]) {
				t.Fatalf("got %v, want %q", err, flaw)
			}
		}
	}
}
