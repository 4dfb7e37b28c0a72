package connections

import (
	"crypto/tls"
	"log/slog"
	"testing"

	"supercluster/test/testutil/bubble"
	"supercluster/xds/resources"
)

func TestTLS_AStartingNodeRejectsOnlyProxies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		table, ready, current := NewTable(1, slog.New(slog.DiscardHandler)), false, &tls.Config{}
		table.RejectProxiesUntil(func() bool { return ready })
		config := table.TLS(&tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return current, nil }})
		admitted := func(protocols ...string) (n int) {
			for range 100 {
				if c, err := config.GetConfigForClient(&tls.ClientHelloInfo{SupportedProtos: protocols}); err == nil && c == current {
					n++
				}
			}
			return n
		}
		if proxies, others := admitted("h2", resources.ProxyALPN), admitted("h2"); proxies != earlyHandshakes || others != 100 {
			t.Errorf("a starting node admits %d proxies and %d other clients of 100", proxies, others)
		}
		if ready = true; admitted("h2", resources.ProxyALPN) != 100 {
			t.Error("a ready node rejects proxies")
		}
	})
}
