package connections

import (
	"crypto/tls"
	"slices"

	"golang.org/x/time/rate"

	"supercluster/internal/base/fault"
	"supercluster/xds/resources"
)

// earlyHandshakes is how many proxies may connect per second while a node starts. These are told why they get no
// configuration, so the logs of a small fleet show the reason.
const earlyHandshakes = 20

// RejectProxiesUntil makes the handshakes of TLS fail for proxies while ready returns false. Call it before TLS.
func (t *Table) RejectProxiesUntil(ready func() bool) { t.ready = ready }

// TLS returns the configuration of the gRPC listener. A node that starts rejects a proxy after its ClientHello, before any
// cryptography, since a fleet that retries would take the CPU time that the node needs to become ready. Proxies identify
// themselves by ALPN. That is not authenticated, but a client gains nothing from it.
func (t *Table) TLS(base *tls.Config) *tls.Config {
	if t.ready == nil {
		return base
	}
	c, early := base.Clone(), rate.NewLimiter(earlyHandshakes, earlyHandshakes)
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, resources.ProxyALPN) && !t.ready() && !early.Allow() {
			return nil, fault.New(fault.Unavailable, "this server is not ready for proxies")
		}
		if base.GetConfigForClient == nil {
			return nil, nil
		}
		return base.GetConfigForClient(hello)
	}
	return c
}
