package listener

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/rawio"
	"supercluster/proxy/internal/certs"
	"supercluster/xds/resources"
)

var (
	errNotAdmitted   = errors.New("the client is not admitted")
	errNoCertificate = errors.New("the listener has no certificate")
	errHelloRead     = errors.New("the ClientHello has been read")
)

// cipherSuites are those of TLS 1.2.
var cipherSuites = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// serverTLS terminates TLS for one version of a listener. It has its own keys for session tickets, so no
// session is resumed on another listener or after a change.
type serverTLS struct {
	stream, quic *tls.Config
	store        *certs.Store
	// names are the listed certificates, and automatic has the name of the one for each host.
	names     []string
	automatic map[string]string
	// reserved has the certificate for each server name that has its own. Those are not among names.
	reserved map[string]string
	ca       string
	// byName has the settings for the server names in client_cas.
	byName map[string]*serverTLS
}

// connKey is the key of the *conn in the context of a handshake.
type connKey struct{}

func newServerTLS(l *pb.BuiltinListener, store *certs.Store) (*serverTLS, error) {
	g := l.GetSettings()
	t := &serverTLS{store: store, automatic: map[string]string{}, reserved: l.GetReservedCertificates(), ca: g.GetClients().GetCa()}
	reserved := slices.Collect(maps.Values(t.reserved))
	for _, name := range l.GetCertificates() {
		if host := resources.AutomaticHost(name); host != "" {
			t.automatic[host] = name
		} else if !slices.Contains(reserved, name) {
			t.names = append(t.names, name)
		}
	}
	t.stream = &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: t.certificate, CipherSuites: cipherSuites}
	switch g.GetMinTlsVersion() {
	case "", "1.2":
	case "1.3":
		t.stream.MinVersion = tls.VersionTLS13
	default:
		return nil, fault.Field("min_tls_version", "%q is not supported", g.GetMinTlsVersion())
	}
	if g.GetClients() != nil {
		t.stream.ClientCAs, t.stream.ClientAuth = x509.NewCertPool(), tls.RequireAndVerifyClientCert
		if !t.stream.ClientCAs.AppendCertsFromPEM([]byte(t.ca)) {
			return nil, fault.Field("clients.ca", "contains no certificate in PEM format")
		}
		if g.GetClients().GetOptional() {
			t.stream.ClientAuth = tls.VerifyClientCertIfGiven
			if g.GetClients().GetAcceptInvalid() {
				t.stream.ClientAuth = tls.RequestClientCert // see dropInvalid
			}
		}
	}
	if g.GetProtocol() == protocolTLS {
		t.stream.GetConfigForClient = requireDestination
		return t, nil
	}
	t.quic = t.stream.Clone()
	t.stream.NextProtos, t.quic.NextProtos = []string{"h2", "http/1.1", "http/1.0"}, []string{"h3"}
	// Otherwise the keys would be those of the QUIC listener, which outlives these settings.
	t.quic.WrapSession, t.quic.UnwrapSession = t.quic.EncryptTicket, t.quic.DecryptTicket
	return t, t.addClientCAs(g.GetClientCas())
}

func (t *serverTLS) addClientCAs(cas map[string]string) error {
	if len(cas) == 0 {
		return nil
	}
	t.byName = map[string]*serverTLS{}
	for name, ca := range cas {
		own := t.stream.Clone()
		own.ClientCAs, own.ClientAuth = x509.NewCertPool(), tls.VerifyClientCertIfGiven
		if !own.ClientCAs.AppendCertsFromPEM([]byte(ca)) {
			return fault.Field("client_cas."+name, "contains no certificate in PEM format")
		}
		own.WrapSession, own.UnwrapSession = own.EncryptTicket, own.DecryptTicket // so that no other name resumes the session
		t.byName[name] = &serverTLS{stream: own, ca: ca}
	}
	t.stream.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) { return t.forName(hello.ServerName).stream, nil }
	return nil
}

func (t *serverTLS) forName(serverName string) *serverTLS {
	if t != nil && len(t.byName) > 0 {
		return cmp.Or(t.byName[strings.ToLower(serverName)], t)
	}
	return t
}

func requireDestination(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	c := hello.Context().Value(connKey{}).(*conn)
	if c.settings.destination(hello.ServerName, c.info.Remote.Addr()) == nil {
		c.close() // like Envoy, without an alert
		return nil, errNotAdmitted
	}
	return c.settings.tls.stream, nil
}

// certificate selects among those for the server name. It prefers one that is valid now, then an exact name to a wildcard,
// then other keys to RSA, and then an automatic one. It falls back to the first listed certificate.
func (t *serverTLS) certificate(hello *tls.ClientHelloInfo) (best *tls.Certificate, err error) {
	if name, ok := t.reserved[strings.ToLower(hello.ServerName)]; ok {
		if own := t.store.Certificate(name); own != nil {
			return own, nil
		}
	}
	unnamed, bestRank, names := *hello, -1, t.names
	unnamed.ServerName = ""
	if len(t.automatic) > 0 {
		if name, ok := t.automatic[strings.ToLower(hello.ServerName)]; ok {
			names = append([]string{name}, names...)
		}
	}
	for _, name := range names {
		c := t.store.Certificate(name)
		if c == nil {
			continue
		}
		if len(names) == 1 {
			return c, nil
		}
		if rank := certificateRank(c.Leaf, hello.ServerName); rank > bestRank && unnamed.SupportsCertificate(c) == nil {
			best, bestRank = c, rank
		}
	}
	if best == nil {
		return nil, errNoCertificate
	}
	return best, nil
}

func certificateRank(leaf *x509.Certificate, serverName string) int {
	rank := 2 * nameRank(leaf, serverName)
	if rank == 0 {
		return 0
	}
	if leaf.PublicKeyAlgorithm != x509.RSA {
		rank++
	}
	if now := time.Now(); !now.Before(leaf.NotBefore) && !now.After(leaf.NotAfter) {
		rank += 8
	}
	return rank
}

// nameRank returns 2 if a certificate has a name, 1 if it has a wildcard for it, and otherwise 0.
func nameRank(leaf *x509.Certificate, serverName string) (rank int) {
	names := leaf.DNSNames
	if len(names) == 0 && leaf.Subject.CommonName != "" {
		names = []string{leaf.Subject.CommonName}
	}
	_, parent, _ := strings.Cut(serverName, ".")
	for _, name := range names {
		if strings.EqualFold(name, serverName) {
			return 2
		}
		if suffix, ok := strings.CutPrefix(name, "*."); ok && strings.EqualFold(suffix, parent) {
			rank = 1
		}
	}
	return rank
}

// admits reports whether a handshake that was verified by other settings also satisfies these.
func (t *serverTLS) admits(state *tls.ConnectionState, verifiedBy *serverTLS) bool {
	t, verifiedBy = t.forName(state.ServerName), verifiedBy.forName(state.ServerName)
	switch {
	case state.Version < t.stream.MinVersion:
		return false
	case len(state.PeerCertificates) == 0:
		return t.stream.ClientAuth != tls.RequireAndVerifyClientCert
	case t.ca == "" || t.ca == verifiedBy.ca:
		return true
	}
	return t.trusts(state)
}

// dropInvalid makes a client whose certificate was accepted although it is invalid look like one without a certificate.
func (t *serverTLS) dropInvalid(state *tls.ConnectionState) {
	if t.stream.ClientAuth == tls.RequestClientCert && len(state.PeerCertificates) > 0 && !t.trusts(state) {
		state.PeerCertificates = nil
	}
}

// trusts verifies the certificate of a client that has one.
func (t *serverTLS) trusts(state *tls.ConnectionState) bool {
	options := x509.VerifyOptions{Roots: t.stream.ClientCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, c := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err := state.PeerCertificates[0].Verify(options)
	return err == nil
}

// readHello returns the server name of a ClientHello, and the bytes that it has consumed. As in Envoy, a
// client that does not speak TLS has no server name.
func readHello(c net.Conn) (serverName string, consumed []byte, err error) {
	r := &recorder{Conn: c}
	serverName, parsed := r.readHello()
	// The backend might understand a hello that Go rejects, and serve a host whose restrictions were not applied.
	const alertOrHandshake = "\x15\x16"
	if !parsed && bytes.IndexAny(r.seen.Bytes(), alertOrHandshake) == 0 {
		return "", nil, errNotAdmitted
	}
	return serverName, r.seen.Bytes(), r.err
}

// recorder keeps what is read from a connection, and discards what is written.
type recorder struct {
	net.Conn
	seen bytes.Buffer
	err  error
}

func (r *recorder) readHello() (serverName string, parsed bool) {
	_ = tls.Server(r, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		serverName, parsed = hello.ServerName, true
		return nil, errHelloRead
	}}).Handshake()
	return serverName, parsed
}

func (r *recorder) Read(b []byte) (n int, err error) {
	const maxHello = 64 << 10
	if r.err = io.ErrShortBuffer; r.seen.Len() < maxHello {
		n, r.err = r.Conn.Read(b)
		r.seen.Write(b[:n])
	}
	return n, r.err
}

func (*recorder) Write(b []byte) (int, error) { return len(b), nil }

// replayed is a connection that first returns the bytes that readHello has consumed.
type replayed struct{ rawio.Replayed }

// NetConn returns the connection below, as that of a tls.Conn does.
func (r *replayed) NetConn() net.Conn { return r.Conn }

// CloseWrite passes the end of the stream on to the client.
func (r *replayed) CloseWrite() error { return closeWrite(r.Conn) }
