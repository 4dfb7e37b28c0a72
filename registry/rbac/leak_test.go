package rbac

import (
	"math/rand/v2"
	"strings"
	"testing"

	"supercluster/internal/security/redact"
)

// Whatever surrounds a credential, it is found and removed, and the surrounding text is not.
func TestRedactAll_AnyContext(t *testing.T) {
	const jwt = "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJjaSJ9.c2lnbmF0dXJl"
	fragments := []string{" ", `"`, "/", "=", "\n", "é", "sct_ ", "eyJ ", "sct_productionsecret/", "a.b.c "}
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var entropy Entropy
		for i := range entropy {
			entropy[i] = byte(random.Uint32())
		}
		token, filler := FormatToken(entropy), ""
		for range 1 + random.IntN(4) {
			filler += fragments[random.IntN(len(fragments))]
		}
		filler = " " + filler
		if ContainsToken(filler) || redact.ContainsJWT(filler) || redact.All(filler) != filler {
			t.Fatalf("%q is taken for a credential", filler)
		}
		text := filler + token[:len(token)-random.IntN(30)] + filler + jwt + filler
		want := filler + token[:secretStart] + "[redacted]" + filler + "[redacted]" + filler
		if got := redact.All(text); got != want || !ContainsToken(text) || !redact.ContainsJWT(text) {
			t.Fatalf("redact.All(%q) = %q, want %q", text, got, want)
		}
	}
	if name := TokenPrefix + strings.Repeat("a", accessorLength) + "_v2"; ContainsToken(name) {
		t.Errorf("%q is taken for a token", name)
	}
}

func TestContainsToken_Bounds(t *testing.T) {
	half := TokenPrefix + strings.Repeat("a2", 8) + "_" + strings.Repeat("z7", 13)
	for i := range len(half) {
		if !ContainsToken(half[:i] + half) {
			t.Errorf("missed a token after %q", half[:i])
		}
		if ContainsToken(half[:i]) || ContainsToken(half[:i]+"8"+half[i+1:]) {
			t.Errorf("found a token that is cut or invalid at byte %d", i)
		}
	}
}
