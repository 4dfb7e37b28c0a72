package upstream

import (
	"crypto/tls"

	"supercluster/proxy/internal/message"
)

// SidecarProtocol is the ALPN name by which two built-in sidecars recognize each other. Such a connection carries HTTP/1.1, or
// HTTP/2 if it starts with the preface. The requests of many HTTP/1.1 clients can then share a connection and its system calls.
const SidecarProtocol = "supercluster-sidecar"

// mayShare reports whether the HTTP/1.1 requests for a member may use HTTP/2 if that has a built-in sidecar. A mesh gateway
// balances by connection, so it would send all of them to one instance. In another region, a stream's window would slow downloads.
func (s *Set) mayShare(cfg *config, via *transport, m *member) bool {
	return s.InMesh && via.mutual && via.tunnel == nil && via.proxyVersion == 0 && m.locality.subZone == "" &&
		m.locality.region == s.Region && !cfg.options.http2 && !cfg.options.private
}

// Shares reports whether a client's request to an HTTP/1.1 cluster can use Stream. That is known once the endpoint has had a connection.
func (e *Endpoint) Shares(client *message.Conn) bool {
	if !e.pool.Load().toSidecar.Load() || client != nil && client.LogsIn.Load() {
		return false
	}
	cfg := e.cluster.config.Load() // a limit on connections is meant to limit the concurrent requests too
	return !cfg.keepCase && cfg.queue.timeout == 0 && cfg.maxConnections >= cfg.maxRequests
}

// offering returns a target that offers SidecarProtocol if it may. Another proxy then selects the other protocol.
func (t *target) offering(other string) *target {
	if !t.mayShare {
		return t
	}
	own, via := *t, *t.transport
	own.transport, via.tls = &via, via.tls.Clone()
	via.tls.NextProtos = []string{SidecarProtocol, other}
	return &own
}

func (p *pool) noteProtocol(c *Conn) {
	if secure, ok := c.Conn.(*tls.Conn); ok && p.target.mayShare {
		p.toSidecar.Store(secure.ConnectionState().NegotiatedProtocol == SidecarProtocol)
	}
}
