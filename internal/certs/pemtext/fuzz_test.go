package pemtext

import (
	"encoding/pem"
	"strings"
	"testing"
)

// A repaired text needs no further repair, and encoding/pem finds each of its blocks.
func FuzzRepair(f *testing.F) {
	const block = "-----BEGIN KEY-----\nYWJj\n-----END KEY-----"
	for _, text := range []string{block, " " + block, "\ufeff" + block + block, "# " + block + "\r  " + block, strings.ReplaceAll(block, "\n", " ")} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		repaired, err := Repair(text)
		if err != nil || strings.Contains(text, "Proc-Type:") { // callers reject an encrypted block
			return
		}
		if again, err := Repair(repaired); err != nil || again != repaired {
			t.Fatalf("%q became %q: %v", repaired, again, err)
		}
		found := 0
		for b, rest := pem.Decode([]byte(repaired)); b != nil; b, rest = pem.Decode(rest) {
			found++
		}
		want := strings.Count(repaired, begin)
		if strings.Contains(repaired, "#") { // a block may be commented out
			want = strings.Count("\n"+repaired, "\n"+begin)
		}
		if found != want {
			t.Fatalf("%d of %d blocks are readable in %q", found, want, repaired)
		}
	})
}
