package vault

import (
	"net/http"
	"testing"

	"supercluster/internal/base/fault"
)

// A proxy in front of the server could check one of two credentials, and the server use the other.
func TestToken_RejectsRepeatedHeaders(t *testing.T) {
	for _, header := range []http.Header{{"X-Vault-Token": {"a", "b"}}, {"Authorization": {"Bearer a", "Bearer b"}}} {
		if token, err := Token(header); token != "" || !fault.Is(err, fault.Unauthenticated) {
			t.Errorf("%v: got %q, %v", header, token, err)
		}
	}
	if token, err := Token(http.Header{"X-Vault-Token": {"a"}, "Authorization": {"Basic b", "Bearer c"}}); token != "a" || err != nil {
		t.Errorf("got %q, %v", token, err)
	}
}
