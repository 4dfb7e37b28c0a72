// Package upstream sends the agent's requests to the HTTP port of the servers, and fails over
// between them.
//
// Invariants:
//
//	I1 only a request with the agent's own credential carries its token or its client certificate
//	I2 a request that may have been applied is sent again only if it is idempotent
//	I3 a token never leaves the host without TLS, and no error contains a token or a query string
//	I4 a server of another region gets a request only after it has confirmed that it has the same keys
//
// Servers is safe for concurrent use.
package upstream

import (
	"context"
	"crypto/tls"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/fault"
)

const connectTimeout = 2 * time.Second

// Credential is the authority of a request. The zero value is anonymous.
type Credential struct {
	// Own selects the token or certificate of the agent.
	Own   bool   `json:",omitempty"`
	Token string `json:",omitempty"`
}

// Config describes the servers and the agent's credentials.
type Config struct {
	// Addresses are the HTTP addresses. If there are none, Discover finds them.
	Addresses []string
	Discover  func(context.Context) ([]string, error)
	// Region is the name of the agent's region, and Others are the HTTP addresses of servers in other regions.
	// If there are none, DiscoverOthers finds them. It can be nil.
	Region         string
	Others         []string
	DiscoverOthers func(context.Context) []string
	// TLS is nil for plain HTTP. Its certificate is that of the agent.
	TLS *tls.Config
	// Token returns the token of the agent. It is nil if there is none.
	Token func() (string, error)
	// Default returns the credential that replaces the anonymous one. It can be nil.
	Default   func() Credential
	UserAgent string
	Log       *slog.Logger
}

// Servers are the servers of one region.
type Servers struct {
	cfg          Config
	own, clients *http.Transport

	mu   sync.Mutex
	list []*server // the preferred one first
	down bool
	// others are the servers of other regions.
	others []string
}

// server is one address until it fails a probe. That ends its context, and thereby its blocking queries.
type server struct {
	address string
	ctx     context.Context
	abandon context.CancelFunc
}

func newServer(address string) *server {
	s := &server{address: address}
	s.ctx, s.abandon = context.WithCancel(context.Background())
	return s
}

// New returns the servers. It does not connect.
func New(cfg Config) *Servers {
	s := &Servers{cfg: cfg, own: newTransport(cfg.TLS), clients: newTransport(cfg.TLS), others: cfg.Others}
	if c := s.clients.TLSClientConfig; c != nil {
		c.Certificates, c.GetClientCertificate, c.ClientSessionCache = nil, nil, nil
	}
	s.setAddresses(cfg.Addresses)
	return s
}

func newTransport(config *tls.Config) *http.Transport {
	if config = config.Clone(); config != nil {
		config.NextProtos = nil
	}
	return &http.Transport{
		DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSClientConfig: config, TLSHandshakeTimeout: 2 * connectTimeout,
		ForceAttemptHTTP2: true, HTTP2: &http.HTTP2Config{SendPingTimeout: 10 * time.Second, PingTimeout: 5 * time.Second},
		DisableCompression: true, MaxIdleConnsPerHost: 64, IdleConnTimeout: 50 * time.Second,
	}
}

// Close closes the idle connections.
func (s *Servers) Close() {
	s.own.CloseIdleConnections()
	s.clients.CloseIdleConnections()
}

// Down reports whether the last request reached no server.
func (s *Servers) Down() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.down
}

// Resolve returns the credential with which a request is sent. Two credentials with the same result
// have the same rights.
func (s *Servers) Resolve(c Credential) Credential {
	if c == (Credential{}) && s.cfg.Default != nil {
		c = s.cfg.Default()
	}
	if t := s.cfg.TLS; c.Own && s.cfg.Token == nil && (t == nil || len(t.Certificates) == 0 && t.GetClientCertificate == nil) {
		return Credential{}
	}
	return c
}

// Known reports whether the address of any server is known.
func (s *Servers) Known() bool { return len(s.candidates()) > 0 }

// Discover updates the list of servers, unless it is configured. It reports whether it has done so.
func (s *Servers) Discover(ctx context.Context) (updated bool, _ error) {
	if len(s.cfg.Addresses) > 0 {
		return false, nil
	}
	addresses, err := s.cfg.Discover(ctx)
	if err == nil && len(addresses) == 0 {
		err = fault.New(fault.Unavailable, "no server advertises an HTTP address").WithHint("specify --http-server")
	}
	if err == nil {
		s.setAddresses(addresses)
	}
	return err == nil, err
}

// setAddresses keeps the order of known servers. It shuffles new ones, to spread the agents.
func (s *Servers) setAddresses(addresses []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.DeleteFunc(s.list, func(old *server) bool { return !slices.Contains(addresses, old.address) })
	for _, i := range rand.Perm(len(addresses)) {
		if !slices.ContainsFunc(s.list, func(old *server) bool { return old.address == addresses[i] }) {
			s.list = append(s.list, newServer(addresses[i]))
		}
	}
}

func (s *Servers) candidates() []*server {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.list)
}

// demote moves a server to the end of the list.
func (s *Servers) demote(failed *server, abandon bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.list, failed)
	if i < 0 {
		return
	}
	if abandon {
		failed.abandon()
		failed = newServer(failed.address)
	}
	s.list = append(slices.Delete(s.list, i, i+1), failed)
}

// observe records whether a request reached a server.
func (s *Servers) observe(unreachable error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case unreachable != nil && !s.down:
		s.cfg.Log.Warn("no server is reachable; answering from the cache", "error", unreachable)
	case unreachable == nil && s.down:
		s.cfg.Log.Info("a server is reachable again")
	}
	s.down = unreachable != nil
}
