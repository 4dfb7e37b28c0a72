package pemtext

import (
	"bytes"
	"encoding/pem"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func encoded(data []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: data}))
}

// However each file was saved before they were concatenated, encoding/pem finds the same blocks.
func TestRepair_Property(t *testing.T) {
	replace := func(old, with string) func(string) string {
		return func(s string) string { return strings.ReplaceAll(s, old, with) }
	}
	savedAs := []func(string) string{
		func(s string) string { return s },
		func(s string) string { return "\ufeff" + s },
		func(s string) string { return "\nBag Attributes\nsubject=CN = a\n" + s },
		func(s string) string { return "\n# " + strings.ReplaceAll(s, "\n", "\n# ") + "\n" + s },
		strings.TrimSpace,
		replace("\n", "\r\n"), replace("\n", "\r"), replace("\n", "\n\n"), replace("\n", " "),
		replace("\n", "\n    "), replace("\n", "\u00a0\n"), replace("\n", ""),
	}
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.SliceOfN(rapid.SliceOfN(rapid.Byte(), 1, 300), 1, 4).Draw(t, "blocks")
		text := ""
		for _, data := range want {
			text += savedAs[rapid.IntRange(0, len(savedAs)-1).Draw(t, "form")](encoded(data))
		}
		repaired, err := Repair(text)
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		rest := []byte(repaired)
		for i, data := range want {
			var block *pem.Block
			if block, rest = pem.Decode(rest); block == nil || !bytes.Equal(block.Bytes, data) {
				t.Fatalf("block %d of %q is lost in %q", i, text, repaired)
			}
		}
		if block, _ := pem.Decode(rest); block != nil {
			t.Fatalf("%q has an additional block", repaired)
		}
	})
}

func TestRepair_KeepsCleanText(t *testing.T) {
	one := encoded(make([]byte, 100))
	for _, text := range []string{"", "system", one + one, "issuer=a\n" + one + "\n", strings.TrimSpace(one), strings.ReplaceAll(one, "\n", "\r\n")} {
		if got, err := Repair(text); got != text || err != nil {
			t.Errorf("%q became %q: %v", text, got, err)
		}
	}
}

func TestRepair_NamesTheFlaw(t *testing.T) {
	one := encoded(make([]byte, 100))
	for text, want := range map[string]string{
		one + one[:60] + "\n" + one:            "block 2 has no matching END line",
		strings.Replace(one, "AAAA", "AA!", 1): "block 1 is not valid base64",
		strings.ReplaceAll(one, "\n", `\n`):    `contains \n instead of line breaks`,
		"chain: " + one:                        "other text before the BEGIN marker",
		"-----BEGIN CERT\nAAAA":                "incomplete BEGIN line",
		"\x30\x82\x03\x01":                     "DER",
	} {
		if _, err := Repair(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
