package rbac

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"supercluster/internal/security/redact"
)

func randomToken(r *rand.Rand) string {
	var random Entropy
	for i := range random {
		random[i] = byte(r.Uint32())
	}
	return FormatToken(random)
}

func TestToken_Property(t *testing.T) {
	shape := regexp.MustCompile(`^sct_[a-z2-7]{16}_[a-z2-7]{59}$`)
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 2))
		token := randomToken(r)
		if !shape.MatchString(token) || CheckToken(token) != nil || Accessor(token) != token[4:20] {
			t.Fatalf("seed %d: %s: %v", seed, token, CheckToken(token))
		}
		at := r.IntN(len(token))
		changed := []byte(token)
		changed[at] ^= byte(1 + r.IntN(255))
		for _, bad := range []string{string(changed), token[:at], token + "a", strings.ToUpper(token)} {
			if err := CheckToken(bad); err == nil || strings.Contains(err.Error(), token[21:31]) {
				t.Fatalf("seed %d: %q: %v", seed, bad, err)
			}
		}
		cut := secretStart + 1 + r.IntN(len(token)-secretStart)
		text := "sct_ sct_x " + token + `"` + token + token[:cut]
		public := token[:secretStart] + "[redacted]"
		if got, want := redact.Tokens(text), "sct_ sct_x "+public+`"`+public+public; got != want {
			t.Fatalf("seed %d: got %q, want %q", seed, got, want)
		}
	}
}

func TestCheckToken_NamesTheFlaw(t *testing.T) {
	token := FormatToken(Entropy{})
	for bad, want := range map[string]string{token[:30] + "b" + token[31:]: "bad checksum", token[:40]: "malformed", "scj1_abc": "join token"} {
		if err := CheckToken(bad); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
