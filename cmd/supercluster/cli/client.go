package cli

import (
	"net"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/fault"
	"supercluster/internal/tlsfiles"
)

const (
	defaultServer = "127.0.0.1:8502"
	// connectTime is how long a server has to accept a connection. A short --timeout is divided
	// among the servers instead.
	connectTime = 2 * time.Second

	tlsHint = "specify the server's CA with --ca, and a client certificate that it accepts with --cert and --key"
)

// connectionHints name the flags that fix connection errors.
var connectionHints = client.Hints{
	TLS:          tlsHint,
	Plaintext:    "if it requires TLS, " + tlsHint,
	Unreachable:  "start a server with `supercluster dev`, or specify another with --server or SUPERCLUSTER_SERVER",
	Unresponsive: "check whether its process is hung or a firewall is dropping packets; --server accepts a comma-separated list of servers",
	Timeout:      "increase --timeout",
	Unsupported:  "upgrade the server, or use a command that its version supports, such as `config get`",
}

// Client is the connection of one command to a region, with a stub for each common service.
type Client struct {
	conn *client.Client
	// serverCount is the number of configured servers.
	serverCount int
	// writes is conn for calls that may be forwarded to another region.
	writes forwardReporter
	// tenant and namespace are the scope of requests. The empty string means the default.
	tenant, namespace string

	tenants    pb.TenantServiceClient
	registry   pb.RegistryServiceClient
	configs    pb.ConfigServiceClient
	resources  pb.ResourceServiceClient
	cluster    pb.ClusterServiceClient
	rollouts   pb.RolloutServiceClient
	proxies    pb.ProxyServiceClient
	firewall   pb.FirewallServiceClient
	federation pb.FederationServiceClient

	// read holds --level, --max-age and --session. It is nil if none of them is set.
	read *pb.ReadOptions
	// request identifies the write of the command.
	request writeID
	// atOnce writes policies without a rollout.
	atOnce bool

	// remark prints a line on the standard error.
	remark func(format string, args ...any)
	// longRunning is set once --timeout does not end the command.
	longRunning bool
}

// dial creates the client that the flags, the environment and the context describe. It does not
// connect before the first call.
func (a *App) dial() (*Client, error) {
	s, err := a.settings()
	if err != nil {
		return nil, err
	}
	c := &Client{serverCount: len(s.servers), tenant: s.tenant, namespace: s.namespace, remark: a.remark}
	if c.read, err = a.readOptions(); err != nil {
		return nil, err
	}
	config := client.Config{
		Servers: s.servers, UserAgent: "supercluster-cli/" + a.Version, NoForward: a.flags.noForward,
		ConnectTimeout: min(connectTime, a.flags.timeout/time.Duration(len(s.servers)+1)),
		OnRetry:        c.reportRetry, Hints: connectionHints,
	}
	if !s.tls.Empty() {
		if config.TLS, err = tlsfiles.ClientConfig(s.tls, time.Now()); err != nil {
			return nil, err
		}
	}
	for _, server := range s.servers {
		if err := checkServer(server); err != nil {
			return nil, err
		}
	}
	if c.conn, err = client.New(config); err != nil {
		return nil, err
	}
	w := forwardReporter{Client: c.conn, noForward: a.flags.noForward, say: a.remark, request: &c.request}
	c.writes = w
	c.tenants, c.registry, c.configs = pb.NewTenantServiceClient(w), pb.NewRegistryServiceClient(w), pb.NewConfigServiceClient(w)
	c.resources, c.rollouts = pb.NewResourceServiceClient(w), pb.NewRolloutServiceClient(w)
	c.cluster, c.proxies = pb.NewClusterServiceClient(c.conn), pb.NewProxyServiceClient(c.conn)
	c.federation, c.firewall = pb.NewFederationServiceClient(c.conn), pb.NewFirewallServiceClient(c.conn)
	return c, nil
}

// reportRetry tells the user why a call is taking long.
func (c *Client) reportRetry(err error) {
	if e, ok := fault.As(err); ok && !c.longRunning {
		c.remark("%s; retrying until --timeout expires", e.Message)
	}
}

// checkServer checks the address of one server.
func checkServer(server string) error {
	if urlScheme.MatchString(server) {
		return fault.New(fault.Invalid, "server %q is not host:port", server).
			WithHint("specify the gRPC address without a scheme, such as %s; --ca enables TLS", defaultServer)
	}
	if _, _, err := net.SplitHostPort(server); err != nil {
		return fault.New(fault.Invalid, "server %q is not host:port", server)
	}
	return nil
}

// readOptions is what the flags say about reads; nil: nothing.
func (a *App) readOptions() (*pb.ReadOptions, error) {
	f := &a.flags
	if f.level == "" && f.maxAge == 0 && f.session == "" {
		return nil, nil
	}
	o := &pb.ReadOptions{Session: f.session, Forward: !f.noForward}
	if f.maxAge != 0 {
		o.MaxAge = durationpb.New(f.maxAge)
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
