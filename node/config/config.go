package config

import (
	"cmp"
	"net"
	"net/netip"
	"time"

	"supercluster/internal/base/election"
)

// Server is the configuration of one server.
type Server struct {
	Region  string
	Node    string
	DataDir string
	// Members maps nodes to the host:port of their Raft ports: the founders, later where to ask.
	Members   map[string]string
	Role      string
	Standby   Standby
	Upgrade   Upgrade
	Listen    Listen
	Advertise Advertise
	Identity  Identity
	TLS       TLS
	Secrets   Secrets
	Mesh      Mesh
	XDS       XDS
	Backup    Backup
	Webhooks  Webhooks
	Discovery Discovery
	Audit     Audit
	Timeline  Timeline
	HTTP      HTTP
	OFREP     OFREP
	UI        UI
	Consul    Consul
	// Operators, Readers, Authenticators and Proxies are names in client certificates (SANs), by what their owners may do.
	Operators      []string
	Readers        []string
	Authenticators []string
	Proxies        []string
	DNS            DNS
	Health         Health
	Federation     Federation
	Limits         Limits
	Log            Log
	OTLP           OTLP

	RaftElectionTimeout time.Duration
}

// Standby says when a standby takes the place of a dead voter.
type Standby struct{ After time.Duration }

// Upgrade says who raises the feature level.
type Upgrade struct{ Finish string }

// Listen holds the addresses listened on, host:port.
type Listen struct {
	HTTP, GRPC, DNS, Raft, Federation, Probe, Admin string
	// Vault is empty if the Vault API is disabled.
	Vault string
	// Etcd is empty if the etcd API is disabled.
	Etcd string
}

// Advertise holds the addresses under which other programs reach the server, when they differ from Listen.
type Advertise struct{ HTTP, GRPC, Federation, Probe, Etcd string }

// Identity names the files of the region's identity: a folder that holds all four, or each of them.
type Identity struct{ Dir, Region, FeedKey, CAKey, CACert string }

// Empty reports whether no file is named.
func (i Identity) Empty() bool { return i == Identity{} }

// TLS names PEM files.
type TLS struct{ Cert, Key, ClientCA string }

// Empty reports whether no file is named.
func (t TLS) Empty() bool { return t == TLS{} }

// Backup says how this node runs backup schedules.
type Backup struct {
	Credentials string
	Paused      bool
}

// Webhooks says whether this node delivers the events of webhooks.
type Webhooks struct{ Paused bool }

// Discovery says how this node runs discovery providers.
type Discovery struct{ InCluster, Paused bool }

// HTTP says how the HTTP API is called.
type HTTP struct{ Hosts []string }

// OFREP configures the evaluation of flags by OpenFeature SDKs.
type OFREP struct{ Origins []string }

// DNS says how names are answered.
type DNS struct {
	Domain  string
	Aliases []string
	TTL     time.Duration
	Rate    int
	// Tenants are served in addition to the default tenant.
	Tenants []string
	// Trusted lists the addresses and networks of resolvers.
	Trusted []string
	// Consul enables Consul's names under ConsulDomain.
	Consul       bool
	ConsulDomain string
}

// Health says what checks may do.
type Health struct{ AllowLinkLocal bool }

// Federation says how this node replicates with other regions, and whether it may host a replica of their group.
type Federation struct{ Copies, HostGroup, RelayedSnapshots bool }

// Limits bound what one principal may ask of this node.
type Limits struct {
	ReadRate, WriteRate, OpenRate int
	Watches                       int
}

// Log says what is logged and how.
type Log struct{ Level, Format string }

// OTLP says where traces go.
type OTLP struct{ Endpoint, Sample string }

// Default gives the configuration that nobody changed.
func Default() Server {
	return Server{
		Region:  "dc1",
		Role:    "voter",
		Standby: Standby{After: 10 * time.Minute},
		Upgrade: Upgrade{Finish: "auto"},
		Listen: Listen{
			HTTP: "127.0.0.1:8500", GRPC: "127.0.0.1:8502", DNS: "127.0.0.1:8600", Federation: "127.0.0.1:8302",
			Probe: "127.0.0.1:8303", Admin: "127.0.0.1:8505",
		},
		DNS:        DNS{Domain: "sc.internal", Rate: 5000, Trusted: []string{"127.0.0.0/8", "::1"}, ConsulDomain: "consul"},
		Federation: Federation{Copies: true, RelayedSnapshots: true},
		Limits:     Limits{ReadRate: 500_000, WriteRate: 200_000, OpenRate: 5_000, Watches: 4096},
		Mesh:       Mesh{LeafTTL: time.Hour},
		XDS:        XDS{NewStreamRate: 1000, Rebalance: true},
		Audit:      defaultAudit(),
		Timeline:   Timeline{Enabled: true, Retention: 24 * time.Hour, MaxSize: 512 << 20},
		UI:         UI{Enabled: true},
		Consul:     Consul{Enabled: true, BlockingQueries: 16_384, DeadNodeTimeout: 72 * time.Hour},
		Log:        Log{Level: "info", Format: "text"},

		RaftElectionTimeout: election.Default,
	}
}

// Effective is the configuration with what a start uses where a key is empty.
func (s Server) Effective() Server {
	s.complete()
	s.Advertise.Probe = s.ProbeAddress()
	return s
}

// complete gives the addresses that are empty those of other keys.
func (s *Server) complete() {
	s.Listen.Raft = cmp.Or(s.Listen.Raft, s.Members[s.Node])
	s.Advertise.HTTP = cmp.Or(s.Advertise.HTTP, s.Listen.HTTP)
	s.Advertise.GRPC = cmp.Or(s.Advertise.GRPC, s.Listen.GRPC)
	s.Advertise.Federation = cmp.Or(s.Advertise.Federation, s.Listen.Federation)
}

// ProbeAddress is where other regions probe the server; empty when no key names it.
func (s *Server) ProbeAddress() string {
	given := cmp.Or(s.Advertise.Probe, s.Listen.Probe)
	host, port, err := net.SplitHostPort(given)
	if ip, bad := netip.ParseAddr(host); err != nil || host != "" && (bad != nil || !ip.IsUnspecified()) {
		return given
	}
	// It listens everywhere: others reach it where they reach the federation port.
	host, _, err = net.SplitHostPort(cmp.Or(s.Advertise.Federation, s.Listen.Federation))
	if err != nil {
		return ""
	}
	return net.JoinHostPort(host, port)
}
