package config

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/syntax"
)

// Field is one key of the configuration.
type Field struct {
	// Key is the dotted name in the file, Flag the name of the flag. The name in the environment is EnvName(Key).
	Key  string
	Flag string
	// Doc is one sentence.
	Doc string
	// kind says how the value is written in a file.
	kind kind
	// set takes the value as text, one element for each item of a list; get gives it back.
	set func(s *Server, values []string) error
	get func(s *Server) []string
}

type kind uint8

const (
	kindText kind = iota
	kindNumber
	kindBool
	kindList
	kindMap // written as a mapping in a file, as name=value elsewhere
)

// Bool reports whether the key is true or false.
func (f Field) Bool() bool { return f.kind == kindBool }

// List reports whether the key takes several values.
func (f Field) List() bool { return f.kind == kindList || f.kind == kindMap }

// Default gives the default value as text.
func (f Field) Default() string {
	s := Default()
	return strings.Join(f.get(&s), ",")
}

// EnvPrefix begins the names of the environment variables that are read.
const EnvPrefix = "SUPERCLUSTER_"

// EnvName gives the name of the environment variable of a key.
func EnvName(key string) string {
	return EnvPrefix + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(key))
}

// Fields lists every key in the order in which it is printed.
func Fields() []Field {
	return slices.Concat(identityFields(), listenFields(), accessFields(), secretsFields(), meshFields(), xdsFields(), uiFields(),
		consulFields(), serviceFields(), auditFields(), timelineFields(), raftFields())
}

// Changed lists the keys in which two configurations differ.
func Changed(a, b Server) (keys []string) {
	for _, f := range Fields() {
		if !slices.Equal(f.get(&a), f.get(&b)) {
			keys = append(keys, f.Key)
		}
	}
	return keys
}

func identityFields() []Field {
	return []Field{
		text("region", "region", "Name of the region.", func(s *Server) *string { return &s.Region }),
		text("node", "node", "Name of this node, unique within the region.", func(s *Server) *string { return &s.Node }),
		file("data-dir", "data-dir", "Directory for this node's data; it cannot be shared.", func(s *Server) *string { return &s.DataDir }),
		{
			Key: "members", Flag: "member", kind: kindMap,
			Doc: "Founding nodes of the region, including this node, each with its Raft host:port. After the first start, they are used to discover the current members. Repeat the flag for each node: NAME=HOST:PORT.",
			set: setMembers, get: getMembers,
		},
		text("role", "role", "Role that this node joins with: voter, standby or replica. A standby replicates all data but does not vote until it replaces a dead voter. A replica serves clients and proxies like a standby, but never replaces a voter.", func(s *Server) *string { return &s.Role }),
		duration("standby.after", "standby-after", "How long a voter must be dead before this standby replaces it, at least 5s; 0s disables replacement.", func(s *Server) *time.Duration { return &s.Standby.After }),
		text("upgrade.finish", "upgrade-finish", "When the feature level is raised: auto (as soon as every node supports it) or manual (by an operator; until then, nodes can be downgraded).", func(s *Server) *string { return &s.Upgrade.Finish }),
	}
}

func listenFields() []Field {
	return []Field{
		text("listen.http", "http", "Listen address for the HTTP/JSON API, metrics, /healthz and /readyz.", func(s *Server) *string { return &s.Listen.HTTP }),
		text("listen.grpc", "grpc", "Listen address for gRPC: native API, xDS, health and reflection.", func(s *Server) *string { return &s.Listen.GRPC }),
		text("listen.dns", "dns", "Listen address for DNS over UDP and TCP.", func(s *Server) *string { return &s.Listen.DNS }),
		text("listen.raft", "raft", "Listen address for Raft and node-to-node RPCs; if empty, this node's address in members.", func(s *Server) *string { return &s.Listen.Raft }),
		text("listen.federation", "federation", "Listen address for federation over UDP; opened only if the region has an identity.", func(s *Server) *string { return &s.Listen.Federation }),
		text("listen.probe", "probe", "Listen address for reachability probes, which receive a short fixed response.", func(s *Server) *string { return &s.Listen.Probe }),
		text("listen.admin", "admin", "Listen address for pprof; must be a loopback address.", func(s *Server) *string { return &s.Listen.Admin }),
		text("listen.vault", "vault", "Listen address for Vault's HTTP API; if empty, that API is disabled.", func(s *Server) *string { return &s.Listen.Vault }),
		text("listen.etcd", "etcd", "Listen address for the etcd v3 API, over gRPC and JSON; if empty, that API is disabled.", func(s *Server) *string { return &s.Listen.Etcd }),
		text("advertise.http", "advertise-http", "host:port at which clients reach the HTTP API; if empty, listen.http.", func(s *Server) *string { return &s.Advertise.HTTP }),
		text("advertise.grpc", "advertise-grpc", "host:port at which clients and proxies reach gRPC; if empty, listen.grpc.", func(s *Server) *string { return &s.Advertise.GRPC }),
		text("advertise.federation", "advertise-federation", "host:port (UDP) at which other regions reach the federation listener; if empty, listen.federation.", func(s *Server) *string { return &s.Advertise.Federation }),
		text("advertise.probe", "advertise-probe", "host:port at which other regions reach the probe listener; if empty, listen.probe, with the host of advertise.federation if listen.probe is a wildcard address.", func(s *Server) *string { return &s.Advertise.Probe }),
		text("advertise.etcd", "advertise-etcd", "host:port at which clients reach the etcd API, for its member list; if empty, listen.etcd, with the host of advertise.http if listen.etcd is a wildcard address.", func(s *Server) *string { return &s.Advertise.Etcd }),
	}
}

func accessFields() []Field {
	return []Field{
		file("identity.dir", "identity-dir", "Directory with the region's identity, as created by supercluster region init; an alternative to the four file keys.", func(s *Server) *string { return &s.Identity.Dir }),
		file("identity.region", "identity-region", "File with the region's ID (region.yaml).", func(s *Server) *string { return &s.Identity.Region }),
		file("identity.feed-key", "identity-feed-key", "PEM file with the private key that signs the region's feed; mode 0600.", func(s *Server) *string { return &s.Identity.FeedKey }),
		file("identity.ca-key", "identity-ca-key", "PEM file with the private key of the region's CA; mode 0600.", func(s *Server) *string { return &s.Identity.CAKey }),
		file("identity.ca-cert", "identity-ca-cert", "PEM file with the certificate of the region's CA.", func(s *Server) *string { return &s.Identity.CACert }),
		file("tls.cert", "tls-cert", "PEM file with the certificate chain of this node.", func(s *Server) *string { return &s.TLS.Cert }),
		file("tls.key", "tls-key", "PEM file with the private key of this node.", func(s *Server) *string { return &s.TLS.Key }),
		file("tls.client-ca", "tls-client-ca", "PEM file with the CA that verifies clients and other nodes.", func(s *Server) *string { return &s.TLS.ClientCA }),
		file("backup.credentials", "backup-credentials", "File with the S3 endpoint and credentials for backup schedules, used instead of the AWS_* variables; read on every use.", func(s *Server) *string { return &s.Backup.Credentials }),
		boolean("backup.paused", "backup-paused", "Do not run backup schedules, for example in a copy of a region that is restored for a drill.", func(s *Server) *bool { return &s.Backup.Paused }),
		boolean("webhooks.paused", "webhooks-paused", "Do not deliver the events of webhooks, order ACME certificates or rotate secrets with PostgreSQL or a webhook, for example in a copy of a region that is restored for a drill.", func(s *Server) *bool { return &s.Webhooks.Paused }),
		boolean("discovery.in-cluster", "discovery-in-cluster", "Allow discovery resources with kubernetes.in_cluster, which use the service account of this server's pod. Only region-wide credentials can write them.", func(s *Server) *bool { return &s.Discovery.InCluster }),
		boolean("discovery.paused", "discovery-paused", "Do not run discovery providers, for example in a copy of a region that is restored for a drill.", func(s *Server) *bool { return &s.Discovery.Paused }),
		list("http.hosts", "http-host", "Additional host names accepted in HTTP requests, such as a load balancer's. IP addresses, localhost, this machine's name and the advertise.* hosts are always accepted.", func(s *Server) *[]string { return &s.HTTP.Hosts }),
		list("ofrep.origins", "ofrep-origin", "Origins of web pages that may evaluate feature flags at /ofrep, such as https://shop.example.org. They cannot call the rest of the API.", func(s *Server) *[]string { return &s.OFREP.Origins }),
		list("operators", "operator", "Certificate names (SANs) with full read and write access.", func(s *Server) *[]string { return &s.Operators }),
		list("readers", "reader", "Certificate names with full read access.", func(s *Server) *[]string { return &s.Readers }),
		list("proxies", "proxy", "Certificate names that receive configuration over xDS: NAME=TENANT or NAME=TENANT/NAMESPACE; NAME alone grants every tenant.", func(s *Server) *[]string { return &s.Proxies }),
		list("authenticators", "authenticator", "Certificate names for supercluster auth, which watches consumers and registers itself: NAME=TENANT; NAME alone grants every tenant.", func(s *Server) *[]string { return &s.Authenticators }),
	}
}

func serviceFields() []Field {
	return []Field{
		text("dns.domain", "dns-domain", "Domain that the DNS server is authoritative for.", func(s *Server) *string { return &s.DNS.Domain }),
		list("dns.aliases", "dns-alias", "Additional domains that serve the same names.", func(s *Server) *[]string { return &s.DNS.Aliases }),
		list("dns.tenants", "dns-tenant", "Additional tenants whose services every DNS client can resolve, as SERVICE.service.TENANT.tenant under dns.domain.", func(s *Server) *[]string { return &s.DNS.Tenants }),
		duration("dns.ttl", "dns-ttl", "TTL of DNS responses, at most 1h; 0s disables client caching.", func(s *Server) *time.Duration { return &s.DNS.TTL }),
		number("dns.rate", "dns-rate", "Maximum UDP responses per second to one source; -1 disables the limit, and 0 selects the default.", func(s *Server) *int { return &s.DNS.Rate }),
		list("dns.trusted", "dns-trusted", "Addresses and networks of resolvers and load balancers that are exempt from dns.rate, and get UDP responses as large as they ask for.", func(s *Server) *[]string { return &s.DNS.Trusted }),
		boolean("dns.consul", "dns-consul", "Serve Consul's DNS names under dns.consul-domain, and PTR records; supercluster dev enables this by default.", func(s *Server) *bool { return &s.DNS.Consul }),
		text("dns.consul-domain", "dns-consul-domain", "Domain of Consul's DNS names. It can also be dns.domain or an alias, whose names then keep their answers.", func(s *Server) *string { return &s.DNS.ConsulDomain }),
		boolean("health.allow-link-local", "health-allow-link-local", "Allow health checks, webhooks, discovery providers, ACME and secret rotation to connect to link-local and metadata addresses.", func(s *Server) *bool { return &s.Health.AllowLinkLocal }),
		boolean("federation.copies", "federation-copies", "Send each change twice to regions with a round-trip time of 20 ms or more, so that a lost packet does not cost a round trip.", func(s *Server) *bool { return &s.Federation.Copies }),
		boolean("federation.host-group", "federation-host-group",
			"Allow this server to host a replica of the group that stores namespaces with survive: region; supercluster dev enables this.",
			func(s *Server) *bool { return &s.Federation.HostGroup }),
		boolean("federation.relayed-snapshots", "federation-relayed-snapshots",
			"Accept the snapshot of another region's channel from a relay, which could forge it; false waits for a direct link.",
			func(s *Server) *bool { return &s.Federation.RelayedSnapshots }),
		number("limits.read-rate", "limits-read-rate", "Maximum reads per second for each principal.", func(s *Server) *int { return &s.Limits.ReadRate }),
		number("limits.write-rate", "limits-write-rate", "Maximum writes per second for each principal.", func(s *Server) *int { return &s.Limits.WriteRate }),
		number("limits.open-rate", "limits-open-rate", "Maximum new streams per second for each principal.", func(s *Server) *int { return &s.Limits.OpenRate }),
		number("limits.watches", "limits-watches", "Maximum concurrent watches for each principal.", func(s *Server) *int { return &s.Limits.Watches }),
		text("log.level", "log-level", "Log level: debug, info, warn or error.", func(s *Server) *string { return &s.Log.Level }),
		text("log.format", "log-format", "Log format: text or json.", func(s *Server) *string { return &s.Log.Format }),
		text("otlp.endpoint", "otlp-endpoint", "URL of an OTLP/gRPC collector for traces (http:// or https://); if empty, the OTEL_* variables apply, as they do to metrics and logs.", func(s *Server) *string { return &s.OTLP.Endpoint }),
		text("otlp.sample", "otlp-sample", "Fraction of new traces to sample, from 0 to 1; a caller's sampling decision is respected. If empty, OTEL_TRACES_SAMPLER applies, which samples all traces by default.", func(s *Server) *string { return &s.OTLP.Sample }),
	}
}

// one is the value of a key that takes exactly one.
func one(values []string) (string, error) {
	if len(values) != 1 {
		return "", fmt.Errorf("accepts one value, got %d", len(values))
	}
	return values[0], nil
}

func text(key, flag, doc string, at func(*Server) *string) Field {
	return Field{
		Key: key, Flag: flag, Doc: doc, kind: kindText,
		set: func(s *Server, values []string) (err error) { *at(s), err = one(values); return err },
		get: func(s *Server) []string { return []string{*at(s)} },
	}
}

func list(key, flag, doc string, at func(*Server) *[]string) Field {
	return Field{
		Key: key, Flag: flag, Doc: doc, kind: kindList,
		set: func(s *Server, values []string) error { *at(s) = slices.Clone(values); return nil },
		get: func(s *Server) []string { return *at(s) },
	}
}

func number(key, flag, doc string, at func(*Server) *int) Field {
	return Field{
		Key: key, Flag: flag, Doc: doc, kind: kindNumber,
		set: func(s *Server, values []string) error {
			v, err := one(values)
			if err != nil {
				return err
			}
			if *at(s), err = strconv.Atoi(v); err != nil {
				return fmt.Errorf("%q is not an integer", v)
			}
			return nil
		},
		get: func(s *Server) []string { return []string{strconv.Itoa(*at(s))} },
	}
}

func boolean(key, flag, doc string, at func(*Server) *bool) Field {
	return Field{
		Key: key, Flag: flag, Doc: doc, kind: kindBool,
		set: func(s *Server, values []string) error {
			v, err := one(values)
			if err != nil {
				return err
			}
			value, ok := syntax.Bool(v)
			if !ok {
				return fmt.Errorf("%q is not true or false", v)
			}
			*at(s) = value
			return nil
		},
		get: func(s *Server) []string { return []string{strconv.FormatBool(*at(s))} },
	}
}

func duration(key, flag, doc string, at func(*Server) *time.Duration) Field {
	return Field{
		Key: key, Flag: flag, Doc: doc, kind: kindText,
		set: func(s *Server, values []string) error {
			v, err := one(values)
			if err != nil {
				return err
			}
			if *at(s), err = parseDuration(v); err != nil {
				return fmt.Errorf("%q is not a duration such as 5s", v)
			}
			return nil
		},
		get: func(s *Server) []string { return []string{at(s).String()} },
	}
}

func setMembers(s *Server, values []string) error {
	members := make(map[string]string, len(values))
	for _, v := range values {
		name, address, ok := strings.Cut(v, "=")
		if !ok || name == "" {
			return fmt.Errorf("%q is not NAME=HOST:PORT", v)
		}
		if _, twice := members[name]; twice {
			return fmt.Errorf("specifies %q twice", name)
		}
		members[name] = address
	}
	s.Members = members
	return nil
}

func getMembers(s *Server) []string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(s.Members)) {
		all = append(all, name+"="+s.Members[name])
	}
	return all
}
