package roster

import (
	"encoding/base64"
	"testing"

	"supercluster/internal/base/fault"
)

// A token with a correct checksum is either rejected as invalid, or survives another encoding.
func FuzzParseToken(f *testing.F) {
	f.Add([]byte(`{"region_id":"abababababababababababababababab","ask":{"n1":"a:1"},"cas":["00"],"lowest":2,"secret":"s"}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		text := tokenPrefix + base64.RawURLEncoding.EncodeToString(content)
		for _, text := range []string{string(content), text + Hash(text)[:tokenSum]} {
			token, err := ParseToken(text)
			if fault.Is(err, fault.Invalid) {
				continue
			}
			if err != nil {
				t.Fatal(err)
			}
			if again, err := ParseToken(token.Encode()); err != nil || again.Encode() != token.Encode() {
				t.Fatalf("%+v became %+v: %v", token, again, err)
			}
		}
	})
}
