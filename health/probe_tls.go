package health

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

// soonest is the longest time before the end of a certificate at which a TLS check warns. It warns in the last tenth of a
// certificate's life if that is less, so that short-lived ones are no cause while they are renewed in time.
const soonest = 14 * 24 * time.Hour

// verification says how a check verifies the certificate of a server.
type verification struct {
	ca   string // certificates in PEM, or registry.SystemCA
	name string // host name or IP address; empty: the address that is probed
	host string // the host name of the instance, if it is accepted instead of name
	sni  string
	skip bool
}

// verificationOf takes the settings of the service, or else those of the check. address is that of the instance.
func verificationOf(service *pb.Service, def *pb.Check, address string) verification {
	if def.GetType() != pb.CheckType_CHECK_TYPE_HTTPS && def.GetType() != pb.CheckType_CHECK_TYPE_TLS && def.GetTls() == nil {
		return verification{}
	}
	s := cmp.Or(service.GetTls(), def.GetTls())
	v := verification{ca: cmp.Or(s.GetCa(), policy.SystemCA), name: s.GetName(), sni: s.GetSni(), skip: s.GetInsecureSkipVerify()}
	if def.GetConsul() != nil {
		return v // Consul verifies the host of the URL, whatever the Host header is
	}
	if valid.IsResolvable(address) && registry.AcceptsHostNames(service.GetNamespace(), service.GetName(), service.GetTls()) && !v.skip {
		v.host = address
		if registry.SendsHostNames(service) && registry.IsServerName(address) {
			v.sni = address
		}
	}
	if slices.Contains(strings.Fields(registry.TLSAddresses(service)), address) {
		v.host = address
	}
	if host, _, err := net.SplitHostPort(def.GetHost()); v.name == "" && err == nil {
		v.name = host
	} else if v.name == "" {
		v.name = strings.Trim(def.GetHost(), "[]")
	}
	return v
}

// tls completes a handshake.
func (p prober) tls(ctx context.Context, t target) outcome {
	conn, err := p.dial(ctx, t.kind, t.endpoint())
	if err != nil {
		return failed("TLS handshake with %v: %s", t.endpoint(), reason(ctx, t, err))
	}
	secured, err := handshake(ctx, t, conn)
	var wanted errClientCertificate
	if err != nil && !errors.As(err, &wanted) {
		return failed("TLS handshake with %v: %s", t.endpoint(), reason(ctx, t, err))
	}
	leaf := wanted.server
	if err == nil {
		leaf = secured.ConnectionState().PeerCertificates[0]
		_ = conn.Close() // without the goodbye of TLS, which may block
	}
	if t.consul {
		return passed(fmt.Sprintf("TCP+TLS connect %v: Success", t.endpoint()))
	}
	out := passed(fmt.Sprintf("TLS handshake with %v: ok", t.endpoint()))
	if t.verify.skip {
		out.output += ", the certificate was not verified"
	}
	if note, _ := ending(leaf, time.Now()); note != "" {
		out.health = pb.Health_HEALTH_WARNING
		out.output = fmt.Sprintf("TLS handshake with %v: the certificate %s", t.endpoint(), note)
	}
	return out
}

// ending describes a certificate that ends soon or is not valid at this time; else it returns "".
func ending(leaf *x509.Certificate, now time.Time) (note string, valid bool) {
	soon := min(soonest, leaf.NotAfter.Sub(leaf.NotBefore)/10)
	switch {
	case now.Before(leaf.NotBefore):
		return "is not valid before " + leaf.NotBefore.UTC().Format(time.RFC3339), false
	case now.After(leaf.NotAfter):
		return "expired at " + leaf.NotAfter.UTC().Format(time.RFC3339), false
	case now.After(leaf.NotAfter.Add(-soon)):
		return "expires soon, at " + leaf.NotAfter.UTC().Format(time.RFC3339), true
	}
	return "", true
}

// errClientCertificate means that a server with a valid certificate ended the handshake since it got none from the client.
type errClientCertificate struct{ server *x509.Certificate }

func (errClientCertificate) Error() string {
	return "the server requires a client certificate, which checks cannot present; use a tls check instead"
}

// handshake secures a connection, or closes it.
func handshake(ctx context.Context, t target, conn net.Conn, protocols ...string) (*tls.Conn, error) {
	var verified *x509.Certificate
	wanted := false
	secured := tls.Client(conn, &tls.Config{
		ServerName: t.verify.serverName(t.name), NextProtos: protocols,
		InsecureSkipVerify: true, // VerifyConnection verifies: the name may be another one than that which is sent, or an address
		VerifyConnection: func(s tls.ConnectionState) error {
			if err := t.verify.check(s.PeerCertificates, t.hostname()); err != nil {
				return err
			}
			verified = s.PeerCertificates[0]
			return nil
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			wanted = true
			return &tls.Certificate{}, nil
		},
	})
	err := secured.HandshakeContext(ctx)
	if err == nil {
		return secured, nil
	}
	_ = conn.Close()
	var network *net.OpError
	if verified != nil && wanted && errors.As(err, &network) && network.Op == "remote error" {
		return nil, errClientCertificate{verified}
	}
	var plain tls.RecordHeaderError
	if errors.As(err, &plain) {
		return nil, errors.New("the server does not use TLS on this port")
	}
	return nil, err
}

// serverName is what is sent as the name of the server; "" sends none. probed is the host name that is probed, if any.
func (v verification) serverName(probed string) string {
	if v.sni != "" {
		return v.sni
	}
	if _, err := netip.ParseAddr(v.name); err == nil {
		return ""
	}
	return cmp.Or(v.name, probed)
}

// check verifies the certificates of a server, and says what to do if they are not good.
func (v verification) check(chain []*x509.Certificate, probed string) error {
	if v.skip {
		return nil
	}
	options := x509.VerifyOptions{DNSName: cmp.Or(v.name, probed), Intermediates: x509.NewCertPool()}
	if v.host != "" && chain[0].VerifyHostname(v.host) == nil {
		options.DNSName = v.host
	}
	if v.ca != policy.SystemCA {
		options.Roots = x509.NewCertPool()
		options.Roots.AppendCertsFromPEM([]byte(v.ca))
	}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(options)
	var stranger x509.UnknownAuthorityError
	var other x509.HostnameError
	switch note, valid := ending(chain[0], time.Now()); {
	case err == nil:
		return nil
	case !valid:
		return errors.New("the certificate " + note)
	case errors.As(err, &stranger) && v.ca == policy.SystemCA:
		return errors.New("the certificate is not signed by a CA that this machine trusts; set tls.ca on the service or the check")
	case errors.As(err, &stranger):
		return errors.New("the certificate is not signed by the CA in tls.ca")
	case errors.As(err, &other):
		expected := options.DNSName
		if v.host != "" {
			expected += " or " + v.host
		}
		return fmt.Errorf("the certificate is not valid for %s, only for %s; set the expected name in tls.name", expected, namesOf(chain[0]))
	}
	return err
}

// namesOf lists the names of a certificate.
func namesOf(c *x509.Certificate) string {
	names := c.DNSNames
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		return "no host"
	}
	return strings.Join(names[:min(len(names), 5)], ", ")
}
