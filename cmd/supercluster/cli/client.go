package cli

import (
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/secrets/tlsfiles"
)

const (
	// DefaultServer is the address that is used if no flag, variable or context specifies one.
	DefaultServer = "127.0.0.1:8502"
	// ConnectTimeout is how long a server has to accept a connection. A short --timeout is divided
	// among the servers instead.
	ConnectTimeout = 2 * time.Second

	tlsHint = "specify the server's CA with --ca, and a client certificate that it accepts with --cert and --key"
)

// connectionHints name the flags that fix connection errors.
var connectionHints = client.Hints{
	TLS:          tlsHint,
	Credentials:  "specify --cert and --key, or a token with --token-file or SUPERCLUSTER_TOKEN, or run `supercluster login`",
	Plaintext:    "if this is the HTTP port, use the gRPC port instead, 8502 by default; if the server requires TLS, " + tlsHint,
	Unreachable:  "start a server with `supercluster dev`, or specify another with --server or SUPERCLUSTER_SERVER",
	Unresponsive: "check whether its process is hung or a firewall is dropping packets; --server accepts a comma-separated list of servers",
	Timeout:      "increase --timeout",
	Unsupported:  "upgrade the server, or use a command that its version supports, such as `config get`",
}

// Client is the connection of one command to a region, with a stub for each common service.
type Client struct {
	// Conn is the connection, for services that have no stub here.
	Conn *client.Client
	// ServerCount is the number of configured servers.
	ServerCount int
	// Writes is Conn for calls that may be forwarded to another region. It reports the forwarding.
	Writes grpc.ClientConnInterface
	// Tenant and Namespace are the scope of requests. The empty string means the default.
	Tenant, Namespace string

	Tenants    pb.TenantServiceClient
	Registry   pb.RegistryServiceClient
	Configs    pb.ConfigServiceClient
	Resources  pb.ResourceServiceClient
	Cluster    pb.ClusterServiceClient
	Rollouts   pb.RolloutServiceClient
	Proxies    pb.ProxyServiceClient
	Firewall   pb.FirewallServiceClient
	Federation pb.FederationServiceClient
	RBAC       pb.RBACServiceClient

	// Read holds --level, --max-age and --session. It is nil if none of them is set.
	Read *pb.ReadOptions
	// request identifies the write of the command.
	request writeID
	// AtOnce writes policies without a rollout.
	AtOnce bool
	// HasToken is true if calls send a token.
	HasToken bool

	// Remark prints a line on the standard error.
	Remark func(format string, args ...any)
	// longRunning is set once --timeout does not end the command.
	longRunning bool
	answering   *answering
}

// dial creates the client that the flags, the environment and the context describe. It does not
// connect before the first call.
func (a *App) dial() (*Client, error) {
	s, err := a.Settings()
	if err != nil {
		return nil, err
	}
	c := &Client{ServerCount: len(s.Servers), Tenant: s.tenant, Namespace: s.namespace, Remark: a.Remark, answering: &answering{out: a.Err}}
	if c.Read, err = a.ReadOptions(); err != nil {
		return nil, err
	}
	config := client.Config{
		Servers: s.named, UserAgent: a.userAgent(), NoForward: a.Flags.noForward,
		ConnectTimeout: min(ConnectTimeout, a.Flags.Timeout/time.Duration(len(s.Servers)+1)),
		OnRetry:        c.reportRetry, OnRegion: c.answering.set, Hints: connectionHints,
	}
	if !s.TLS.Empty() {
		if config.TLS, err = tlsfiles.ClientConfig(s.TLS, time.Now()); err != nil {
			return nil, err
		}
	}
	for _, server := range s.Servers {
		if err := checkServer(server); err != nil {
			return nil, err
		}
	}
	if config.Token, err = a.tokenFor(s, s.Servers...); err != nil {
		return nil, err
	}
	if a.adjust != nil {
		config.Tenant, config.Namespace, config.Timeout, config.OnRetry = s.tenant, s.namespace, a.Flags.Timeout, nil
		a.adjust(&config)
	}
	if c.Conn, err = client.New(config); err != nil {
		return nil, err
	}
	w := forwardReporter{Client: c.Conn, noForward: a.Flags.noForward, say: a.Remark, request: &c.request, warned: &sync.Once{}}
	c.Writes, c.HasToken = w, config.Token != nil
	c.Tenants, c.Registry, c.Configs = pb.NewTenantServiceClient(w), pb.NewRegistryServiceClient(w), pb.NewConfigServiceClient(w)
	c.Resources, c.Rollouts, c.RBAC = pb.NewResourceServiceClient(w), pb.NewRolloutServiceClient(w), pb.NewRBACServiceClient(w)
	c.Cluster, c.Proxies = pb.NewClusterServiceClient(c.Conn), pb.NewProxyServiceClient(c.Conn)
	c.Federation, c.Firewall = pb.NewFederationServiceClient(c.Conn), pb.NewFirewallServiceClient(c.Conn)
	return c, nil
}

// tokenFor returns the source of the token for some addresses, or nil if there is no token. It fails
// if the token would travel unencrypted.
func (a *App) tokenFor(s Settings, addresses ...string) (client.TokenSource, error) {
	source, err := a.TokenSource()
	if err == nil && source != nil && s.TLS.Empty() {
		err = checkPlaintext(addresses...)
	}
	return source, err
}

// Authorize adds the token, if there is one, to a request for the HTTP API of a member of the
// region.
func (a *App) Authorize(r *http.Request) error {
	s, err := a.Settings()
	if err != nil {
		return err
	}
	source, err := a.tokenFor(s, r.URL.Host)
	if err != nil || source == nil {
		return err
	}
	token, err := source()
	if err == nil {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return err
}

// reportRetry tells the user why a call is taking long.
func (c *Client) reportRetry(err error) {
	if e, ok := fault.As(err); ok && !c.longRunning {
		c.Remark("%s; retrying until --timeout expires", e.Message)
	}
}

// checkServer checks the address of one server.
func checkServer(server string) error {
	if urlScheme.MatchString(server) {
		return fault.New(fault.Invalid, "server %q is not host:port", server).
			WithHint("specify the gRPC address without a scheme, such as %s; --ca enables TLS", DefaultServer)
	}
	if _, _, err := net.SplitHostPort(server); err != nil {
		return fault.New(fault.Invalid, "server %q is not host:port", server)
	}
	return nil
}

// ReadOptions returns the read options from the global flags, or nil if none is set.
func (a *App) ReadOptions() (*pb.ReadOptions, error) {
	f := &a.Flags
	if f.level == "" && f.MaxAge == 0 && f.Session == "" {
		return nil, nil
	}
	o := &pb.ReadOptions{Session: f.Session, Forward: !f.noForward}
	if f.MaxAge != 0 {
		o.MaxAge = durationpb.New(f.MaxAge)
	}
	if f.level != "" {
		v, ok := pb.Consistency_value["CONSISTENCY_"+strings.ToUpper(f.level)]
		if !ok || v == 0 {
			return nil, fault.Field("--level", "%q is not one of local, linearizable, bounded, session, home", f.level)
		}
		o.Consistency = pb.Consistency(v)
	}
	return o, nil
}

// Subscribing returns a copy of the App whose clients can hold subscriptions in the tenant and
// namespace of the command. cacheFile may be empty.
func (a *App) Subscribing(cacheFile string, onError func(error)) *App {
	other := *a
	other.adjust = func(config *client.Config) { config.CacheFile, config.OnError = cacheFile, onError }
	return &other
}

// AtServers returns a copy of the App that connects to other members of the same region, with the
// same token. The addresses must come from that region.
func (a *App) AtServers(servers ...string) *App {
	other := *a
	other.members = servers
	return &other
}
