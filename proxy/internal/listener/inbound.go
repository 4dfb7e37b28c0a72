package listener

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"supercluster/internal/base/rawio"
	"supercluster/proxy/internal/accesslog"
	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/inbound"
	"supercluster/proxy/internal/upstream"
	"supercluster/xds/resources"
)

const (
	// silenceTimeout is when a caller of a TCP port that has sent nothing is taken for a plaintext client that waits for
	// the server to speak first. It allows for a lost packet.
	silenceTimeout = time.Second
	// revocationGrace is how long the requests in flight may last once their caller has lost all access.
	revocationGrace = time.Second
	// inboundDrain replaces removalDrain for a sidecar's listener, whose intentions no longer change.
	inboundDrain = 45 * time.Second
)

// unverified is why the certificate of a caller is rejected.
type unverified struct{ error }

// mutualTLS returns the settings of a sidecar port. Sessions are not resumed, so that every connection verifies a
// certificate that is still valid.
func mutualTLS(store *certs.Store, own *tls.Certificate, port *inbound.Port) *tls.Config {
	config := &tls.Config{
		MinVersion: tls.VersionTLS12, CipherSuites: cipherSuites, Certificates: []tls.Certificate{*own}, SessionTicketsDisabled: true,
		ClientAuth: tls.RequestClientCert, // VerifyConnection requires it
		VerifyConnection: func(s tls.ConnectionState) error {
			if err := store.VerifyCaller(s.PeerCertificates, resources.RootsSecret); err != nil {
				return unverified{err}
			}
			return nil
		},
	}
	if !port.TCP() {
		config.NextProtos = []string{upstream.SidecarProtocol, "h2", "http/1.1", "http/1.0"}
	}
	return config
}

// prepareInbound is prepare for the listener of a sidecar.
func (c *conn) prepareInbound(raw net.Conn) (stream net.Conn, consumed []byte) {
	ports, target, secure := c.settings.inbound, inbound.Target{Number: c.info.Local.Port()}, false
	if !ports.Redirected() {
		var err error
		if secure, consumed, err = c.inspect(raw); err != nil {
			return nil, nil
		}
		target.ServerName = strings.ToLower(c.serverName)
	}
	port := ports.Find(target)
	mutual := secure && port != nil && port.Terminates(target)
	if port == nil && secure {
		return nil, nil
	}
	if port == nil || !mutual && port.Strict() {
		ports.Refuse(&c.info, port, c.start, "the caller does not use mutual TLS")
		return nil, nil
	}
	c.caller, c.passed, stream = inbound.NewCaller(&c.info, target, port), port.TCP(), raw
	c.info.Caller = c.caller
	if !c.passed {
		stream = c.transport.(net.Conn)
	}
	if len(consumed) > 0 && (mutual || !c.passed) {
		stream, consumed = &replayed{rawio.Replayed{Conn: rawio.Direct(stream), Pending: consumed}}, nil
	}
	if mutual {
		if c.passed && port.Unreachable.Load() && !c.reaches(port, raw) {
			return nil, nil
		}
		if stream = c.identify(stream, port); stream == nil {
			return nil, nil
		}
	}
	if raw.SetDeadline(time.Time{}) != nil || !c.establish() {
		if g := c.grant(); g != nil && c.passed && g.Closed() {
			g.Connection().BeginConnection(c.start)()
		}
		return nil, nil
	}
	return stream, consumed
}

// reaches reports whether an application that was down accepts connections again. Until then, handshakes must fail, because only that
// makes a caller try another instance. An application that is up sees no connection before its caller is verified.
func (c *conn) reaches(port *inbound.Port, client net.Conn) bool {
	to := &forward{shares: onlyCluster(port.GetCluster()), attempts: 1}
	endpoint, backend := c.connect(to, &accesslog.Connection{Conn: &c.info}, &earlyData{client: client})
	if backend == nil {
		return false
	}
	backend.Close()
	endpoint.Leave(true, false)
	port.Unreachable.Store(false)
	return true
}

// inspect reports whether a connection starts with a ClientHello, and reads its server name. Whatever else it starts
// with is plaintext.
func (c *conn) inspect(raw net.Conn) (secure bool, consumed []byte, err error) {
	if c.settings.inbound.ServerMaySpeakFirst() {
		_ = raw.SetReadDeadline(c.start.Add(silenceTimeout))
	}
	start, err := peek(raw)
	_ = raw.SetDeadline(time.Now().Add(c.port.set.handshake))
	const handshakeRecord = "\x16\x03"
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return false, nil, nil
	case err != nil:
		return false, nil, err
	case start == "" && !c.settings.inbound.ServerMaySpeakFirst(): // such as a health check
		return false, nil, net.ErrClosed
	case start == "" || !strings.HasPrefix(handshakeRecord, start):
		return false, nil, nil
	}
	r := &recorder{Conn: raw}
	if c.serverName, secure = r.readHello(); secure || errors.Is(r.err, os.ErrDeadlineExceeded) {
		return secure, r.seen.Bytes(), nil
	}
	return false, r.seen.Bytes(), r.err
}

// peek waits for input, and returns up to two bytes without consuming them. It returns none at the end of the stream.
func peek(c net.Conn) (string, error) {
	var start [2]byte
	var n int
	var failure error
	err := rawOf(c).Read(func(fd uintptr) bool {
		for failure = syscall.EINTR; errors.Is(failure, syscall.EINTR); {
			n, _, failure = syscall.Recvfrom(int(fd), start[:], syscall.MSG_PEEK)
		}
		return !errors.Is(failure, syscall.EAGAIN)
	})
	if err != nil {
		return "", err
	}
	return string(start[:max(n, 0)]), failure
}

// identify performs the handshake of mutual TLS. It returns nil if that fails.
func (c *conn) identify(transport net.Conn, port *inbound.Port) net.Conn {
	store := c.port.set.config.Certs
	own := store.Certificate(resources.WorkloadSecret)
	if own == nil {
		return nil
	}
	secure := tls.Server(transport, mutualTLS(store, own, port))
	if err := secure.HandshakeContext(c.ctx); err != nil {
		if cause, ok := errors.AsType[unverified](err); ok {
			c.settings.inbound.Refuse(&c.info, port, c.start, cause.Error())
		}
		return nil
	}
	state := secure.ConnectionState()
	c.caller.Identify(state.PeerCertificates[0], own.Leaf)
	c.info.TLS = &state
	return secure
}

// grant returns what the latest version of its listener lets a caller do, or nil. A draining port does not have that version.
func (c *conn) grant() *inbound.Grant {
	l := c.port.current.Load()
	if latest, ok := c.port.set.latest.Load(l.name); ok {
		l = latest.(*settings)
	}
	if l.inbound == nil {
		return nil
	}
	return l.inbound.Grant(c.caller)
}

// admitsCaller is admits for a sidecar. A denied caller keeps an HTTP connection, to receive status 403 for its next
// request. But a stream that it has opened before must end.
func (s *settings) admitsCaller(c *conn) bool {
	if s.inbound == nil || c.caller == nil {
		return false
	}
	closed := s.inbound.Grant(c.caller).Closed()
	if closed && !c.passed {
		time.AfterFunc(revocationGrace, func() {
			if c.caller.Busy() && c.grant().Closed() {
				c.close()
			}
		})
	}
	return !closed || !c.passed
}

// forwardInbound connects the caller of a TCP port to the application.
func (c *conn) forwardInbound(client net.Conn, consumed []byte) {
	g := c.grant()
	if g == nil {
		return
	}
	defer g.Connection().BeginConnection(c.start)()
	if !g.Closed() { // the caller's proxy has the timeouts
		c.forwardTo(&forward{shares: onlyCluster(g.Port.GetCluster()), attempts: 1, unreachable: &g.Port.Unreachable}, client, consumed)
	}
}
