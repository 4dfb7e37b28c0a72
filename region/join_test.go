package region

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"supercluster/region/record"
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

func TestJoin_OlderVersion(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1).found("n1")
	req := &joinRequest{Node: "n2", Address: freeAddress(t), Secret: s.invite("n2", "").Secret, Claim: "claim", Level: record.BaseLevel}
	s.await("the level", func() bool { return s.node("n1").Status().FeatureLevel == record.FeatureLevel })
	s.refused(s.ask(func(ctx context.Context, m *Members) error { _, err := m.request(ctx, change{Join: req}); return err }), "install the version")
	s.settle("n1")
}
