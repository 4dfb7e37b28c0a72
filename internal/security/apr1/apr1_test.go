package apr1

import "testing"

// The hashes are from `openssl passwd -apr1`.
func TestMatches(t *testing.T) {
	for password, hash := range map[string]string{
		"open sesame": "$apr1$abc./XYZ$xKj4BfhPBAzzSczYma6qU.",
		"":            "$apr1$abc./XYZ$/GO/j4afdnK/IlNxfH8R4.",
		"a much longer pass phrase with é and 40+ bytes": "$apr1$abc./XYZ$kr0RHjKWYRs8kuTAtqcP./",
	} {
		if !Matches(hash, []byte(password)) || Matches(hash, []byte(password+"x")) || Matches(hash[:len(hash)-1], []byte(password)) {
			t.Errorf("%s does not match exactly %q", hash, password)
		}
	}
}
