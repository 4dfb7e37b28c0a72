package consul

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/secrets/tlsfiles"
)

// Settings describe the connection to Consul.
type Settings struct {
	// Address is HOST:PORT, or a URL with the scheme http, https or unix.
	Address string
	// UseTLS selects HTTPS, whatever the scheme is.
	UseTLS     bool
	TLS        tlsfiles.Files
	ServerName string
	SkipVerify bool
	Token      string
	// BasicAuth is USER:PASSWORD for a proxy in front of Consul.
	BasicAuth string
	// Datacenter, Partition and Namespace are those of the agent and the token if they are empty.
	Datacenter, Partition, Namespace string
	Timeout                          time.Duration
}

// NewSource returns the API of a Consul agent, and a function that closes its connections.
func NewSource(s Settings) (_ *API, closeIdle func(), err error) {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: concurrency}
	address := s.Address
	if socket, ok := strings.CutPrefix(address, "unix://"); ok {
		address, transport.Proxy = "localhost", nil
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		}
	}
	base, err := s.baseURL(address)
	if err != nil {
		return nil, nil, err
	}
	if strings.ContainsFunc(s.Token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, nil, fault.New(fault.Invalid, "the Consul token must be one line of ASCII characters without spaces")
	}
	if transport.TLSClientConfig, err = tlsfiles.ClientConfig(s.TLS, time.Now()); err != nil {
		return nil, nil, err
	}
	config := transport.TLSClientConfig
	config.MinVersion, config.ServerName, config.InsecureSkipVerify = tls.VersionTLS12, s.ServerName, s.SkipVerify
	query := url.Values{}
	for name, value := range map[string]string{"dc": s.Datacenter, "partition": s.Partition, "ns": s.Namespace} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return &API{
		Name: "Consul", URLs: []string{base}, Query: query, Transport: transport, Authorize: s.authorize, Timeout: s.Timeout,
		Hints: map[fault.Kind]string{
			fault.Unavailable:     "check --consul-addr or CONSUL_HTTP_ADDR, or increase --timeout",
			fault.Unauthenticated: "specify the CA of Consul's certificate with --consul-cacert, and its name with CONSUL_TLS_SERVER_NAME",
			fault.Denied:          "specify a Consul token that may read everything, with --consul-token-file or CONSUL_HTTP_TOKEN",
		},
	}, transport.CloseIdleConnections, nil
}

func (s *Settings) baseURL(address string) (string, error) {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" || u.Scheme != "http" && u.Scheme != "https" {
		// The address can contain a secret.
		return "", fault.New(fault.Invalid, "the address of Consul must be HOST:PORT, or an http, https or unix URL without credentials or a query")
	}
	if s.UseTLS {
		u.Scheme = "https"
	}
	if u.Scheme == "http" && !s.TLS.Empty() {
		return "", fault.New(fault.Invalid, "TLS files are specified for Consul, but its address uses plain HTTP").
			WithHint("start the address with https://, or set CONSUL_HTTP_SSL=true")
	}
	return strings.TrimRight(u.String(), "/"), nil
}

func (s *Settings) authorize(r *http.Request) error {
	if s.Token != "" {
		r.Header.Set("X-Consul-Token", s.Token)
	}
	if s.BasicAuth != "" {
		user, password, _ := strings.Cut(s.BasicAuth, ":")
		r.SetBasicAuth(user, password)
	}
	return nil
}
