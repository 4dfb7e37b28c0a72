package audit

import (
	"bytes"
	"testing"
)

// The fields of an entry cannot change the position that its line claims, and a cut line claims none.
func FuzzParseLink(f *testing.F) {
	f.Add([]byte(`,"actor":"alice"`))
	f.Add(new(chain).appendLine(nil, 1e18, nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		if l, ok := parseLink(data); ok && !bytes.HasSuffix(data, append(l.hash[:], lineEnd...)) {
			t.Fatalf("%q claims %v", data, l)
		}
		var c chain
		if l, ok := parseLink(c.appendLine(nil, 1e18+1, data)); !ok || l != c.last {
			t.Fatalf("got %v, want %v", l, c.last)
		}
	})
}
