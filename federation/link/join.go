package link

import (
	"context"
	"crypto/tls"
	"slices"

	"supercluster/internal/base/fault"
)

// joinProtocol is the ALPN protocol for the first contact of two regions. Neither trusts the other's CA yet, so TLS accepts
// any certificate, and the handler of the connection must check it.
const joinProtocol = "supercluster-join"

// maxJoins limits the accepted connections with joinProtocol, from all regions together.
const maxJoins = 4

// DialJoin connects to a region that does not trust this one yet. The caller must check TLS().PeerCertificates and close
// the connection.
func (e *Endpoint) DialJoin(ctx context.Context, region [16]byte, address string) (*Conn, error) {
	if e.cfg.JoinTLS == nil {
		return nil, fault.New(fault.Unsupported, "this server has no identity to join with")
	}
	return e.dialWith(ctx, region, address, joinConfig(e.cfg.JoinTLS), func(c *Conn) { c.joining = true })
}

// Joining reports whether the connection was opened with DialJoin, so that TLS has not verified it.
func (c *Conn) Joining() bool { return c.joining }

// TLS returns the TLS state of the connection, with the peer's certificates.
func (c *Conn) TLS() tls.ConnectionState { return c.raw.ConnectionState().TLS }

// joinConfig returns the TLS configuration for joinProtocol, for both ends.
func joinConfig(own *tls.Config) *tls.Config {
	c := harden(own)
	c.NextProtos = []string{joinProtocol}
	c.ClientAuth = tls.RequireAnyClientCert
	c.InsecureSkipVerify = true // the handler authenticates the peer with the invitation instead of a root certificate
	c.VerifyConnection, c.VerifyPeerCertificate, c.GetConfigForClient = nil, nil, nil
	return c
}

// listenConfig returns the TLS configuration of the port: that for peers and, if Config.Join is set, that for joinProtocol.
// The client's ALPN list selects one.
func (e *Endpoint) listenConfig() *tls.Config {
	peers := harden(e.cfg.Server)
	if e.cfg.Join == nil || e.cfg.JoinTLS == nil {
		return peers
	}
	first, get := joinConfig(e.cfg.JoinTLS), peers.GetConfigForClient
	peers = peers.Clone()
	peers.NextProtos = append(slices.Clone(peers.NextProtos), joinProtocol)
	only := harden(e.cfg.Server)
	peers.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, joinProtocol) {
			return first, nil
		}
		if get != nil {
			return get(hello)
		}
		return only, nil
	}
	return peers
}

// admitJoin returns an error if maxJoins connections are open. The caller holds e.mu.
func (e *Endpoint) admitJoin() error {
	n := 0
	for c := range e.conns {
		if c.joining && !c.dialed {
			n++
		}
	}
	if n >= maxJoins {
		return fault.New(fault.Busy, "%d regions are already joining", n)
	}
	return nil
}
