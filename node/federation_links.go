package node

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"net"
	"time"

	"supercluster/federation"
	"supercluster/federation/link"
	"supercluster/federation/link/shaper"
	"supercluster/internal/base/fault"
	"supercluster/secrets/ca"
)

// peerTrust authenticates this server to other regions, and their servers to it.
type peerTrust struct {
	identity *ca.Identity
	node     string
	issuer   *ca.Issuer
	trust    *ca.Trust
}

// openLinks opens the federation port, and adds it to cfg with the credentials of this server. The issuer renews them while it runs.
func openLinks(p *process, cfg *federation.Config) (*ca.Issuer, error) {
	issuer, err := addCredentials(p.identity, nil, p.config.Node, cfg)
	if err != nil {
		return nil, err
	}
	address := p.config.Listen.Federation
	if cfg.Socket, err = new(net.ListenConfig).ListenPacket(context.Background(), "udp", address); err != nil {
		return nil, portFault(link.ListenFault(address, err), "listen.federation", "--federation", address)
	}
	p.listeners.ofFeatures = append(p.listeners.ofFeatures, cfg.Socket)
	if p.shape != nil {
		cfg.Socket = shaper.New(cfg.Socket, p.shape)
	}
	return issuer, nil
}

// addCredentials gives cfg the identity of a region or a group, and the certificate of one of its servers. For a group, host
// is the identity of the server's region.
func addCredentials(id, host *ca.Identity, node string, cfg *federation.Config) (*ca.Issuer, error) {
	issuer, err := ca.NewIssuer(ca.IssuerConfig{Identity: id, Host: host, Server: node, Log: cfg.Log})
	if err != nil {
		return nil, err
	}
	t := peerTrust{id, node, issuer, &ca.Trust{}}
	if err := t.trust.SetRegion(id.RegionID, []*x509.Certificate{id.Root}); err != nil {
		return nil, err
	}
	cfg.Identity = t.federationIdentity()
	cfg.Link = link.Config{
		Limits: link.Limits{QueueBytes: 64 << 10}, // what waits in it is late
		Server: t.trust.ServerTLS(issuer), Identify: t.peerOf, JoinTLS: t.joinTLS(), ResetKey: t.resetKey(),
		Client: func(region [16]byte) (*tls.Config, error) { return t.trust.ClientTLS(issuer, region), nil },
	}
	return issuer, nil
}

// federationIdentity is who this region is, as package federation needs it.
func (p peerTrust) federationIdentity() federation.Identity {
	key := p.identity.Feed.Public()
	return federation.Identity{
		RegionID: p.identity.RegionID, Name: p.identity.Name, TrustDomain: p.identity.TrustDomain, FeedKey: key[:],
		Roots: [][]byte{p.identity.Root.Raw}, Fingerprint: p.identity.Fingerprint(),
		Sign:         func(b []byte) [64]byte { return p.identity.Feed.Sign(b) },
		Fingerprints: fingerprints, SetRoots: p.setRoots, Claimed: claimed,
	}
}

// joinTLS shows this server's certificate to a region that does not trust it yet.
func (p peerTrust) joinTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAnyClientCert,
		GetCertificate: p.issuer.GetCertificate, GetClientCertificate: p.issuer.GetClientCertificate,
	}
}

// resetKey is the same after a crash, secret, and no other server's: peers then notice at once that this one restarted.
func (p peerTrust) resetKey() [32]byte {
	sig := p.identity.Feed.Sign([]byte("supercluster stateless reset\x00" + p.node))
	return sha256.Sum256(sig[:])
}

func (p peerTrust) setRoots(region [16]byte, der [][]byte) error {
	if len(der) == 0 {
		p.trust.RemoveRegion(region)
		return nil
	}
	roots, err := parseRoots(der)
	if err != nil {
		return err
	}
	return p.trust.SetRegion(region, roots)
}

func parseRoots(der [][]byte) ([]*x509.Certificate, error) {
	var roots []*x509.Certificate
	for _, b := range der {
		c, err := x509.ParseCertificate(b)
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "cannot parse a region's certificate")
		}
		roots = append(roots, c)
	}
	return roots, nil
}

func fingerprints(der [][]byte) []string {
	var all []string
	roots, err := parseRoots(der)
	if err != nil {
		return nil
	}
	for _, r := range roots {
		all = append(all, ca.Fingerprint(r))
	}
	return all
}

// peerOf says which server is at the other end, after the handshake verified it.
func (p peerTrust) peerOf(state tls.ConnectionState) (link.PeerID, error) {
	id, err := ca.PeerOf(state)
	return link.PeerID{Region: id.Region, Server: id.Name, Host: p.trust.HostOf(state.PeerCertificates, time.Now())}, err
}

// claimed says which server a certificate proves, by the roots that came with an invitation or a request to join.
func claimed(state tls.ConnectionState, der [][]byte) (link.PeerID, error) {
	roots, err := parseRoots(der)
	if err != nil {
		return link.PeerID{}, err
	}
	if len(state.PeerCertificates) == 0 {
		return link.PeerID{}, fault.New(fault.Unauthenticated, "the peer presented no certificate")
	}
	id, err := ca.PeerOf(state)
	if err != nil {
		return link.PeerID{}, err
	}
	var trust ca.Trust
	if err := trust.SetRegion(id.Region, roots); err != nil {
		return link.PeerID{}, err
	}
	if _, err := trust.Verify(state.PeerCertificates, time.Now()); err != nil {
		return link.PeerID{}, err
	}
	return link.PeerID{Region: id.Region, Server: id.Name}, nil
}
