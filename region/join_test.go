package region

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// A server that this node trusts is refused unless the token names its CA.
func TestJoin_PinsTheCA(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	trusting := server.Client().Transport.(*http.Transport).TLSClientConfig
	for ca, taken := range map[string]bool{fmt.Sprintf("%x", sha256.Sum256(server.Certificate().Raw)): true, "another": false} {
		conn, err := tls.Dial("tcp", server.Listener.Addr().String(), pinned(trusting, []string{ca}))
		if err == nil {
			conn.Close()
		}
		if (err == nil) != taken {
			t.Errorf("with CA %s: %v", ca, err)
		}
	}
}
