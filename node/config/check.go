package config

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

var webOrigin = regexp.MustCompile(`^https?://([A-Za-z0-9._-]+|\[[0-9A-Fa-f:]+\])(:[1-9][0-9]{0,4})?/?$`)

// nodeName is a DNS label, so that names of regions and nodes can stand in DNS and certificates.
var nodeName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)

// Check completes what has a default that depends on other keys and reports everything that is wrong, by key.
func (s *Server) Check() error {
	c := &checker{server: s}
	c.identity()
	c.addresses()
	c.keys()
	c.tls()
	c.secrets()
	c.mesh()
	c.xds()
	c.scoped("proxies", "proxy", c.server.Proxies)
	c.scoped("authenticators", "authenticator", c.server.Authenticators)
	c.rest()
	c.audit()
	c.timeline()
	c.raft()
	c.ui()
	if len(c.problems) == 0 {
		return nil
	}
	return fault.List(fault.Invalid, c.problems)
}

type checker struct {
	server   *Server
	problems []string
}

func (c *checker) problem(key, format string, args ...any) {
	c.problems = append(c.problems, key+": "+fmt.Sprintf(format, args...))
}

func (c *checker) identity() {
	s := c.server
	for _, f := range []struct{ key, value string }{{"region", s.Region}, {"node", s.Node}} {
		if f.value == "" {
			c.problem(f.key, "is required")
		} else if !nodeName.MatchString(f.value) {
			c.problem(f.key, "%q is not a valid DNS label (a-z, 0-9, -, at most 63 bytes)", f.value)
		} else if f.key == "region" && registry.RegionName(f.key, f.value) != nil {
			c.problem(f.key, "%q is reserved in DNS names: choose another name", f.value)
		}
	}
	if s.DataDir == "" {
		c.problem("data-dir", "is required (specify a directory for this node's data)")
	}
	if s.Node == "" {
		return
	}
	if len(s.Members) == 0 {
		c.problem("members", "is required (list every node of the region, including this node, with its Raft address, such as {%s: 127.0.0.1:8300})", s.Node)
		return
	}
	if _, ok := s.Members[s.Node]; !ok {
		c.problem("members", "does not include this node, %q", s.Node)
	}
	used := map[string]string{}
	for _, m := range getMembers(s) {
		name, address, _ := strings.Cut(m, "=")
		if !nodeName.MatchString(name) {
			c.problem("members", "%q is not a valid DNS label (a-z, 0-9, -, at most 63 bytes)", name)
		}
		c.address("members."+name, address, false)
		if other := used[address]; other != "" {
			c.problem("members", "%s and %s have the same address %s", other, name, address)
		}
		used[address] = name
	}
}

func (c *checker) addresses() {
	s := c.server
	s.complete()
	used := map[string]string{}
	for _, l := range s.Listeners() {
		if l.Key == "listen.raft" && l.Addr == "" {
			continue // members is missing, which was reported
		}
		c.address(l.Key, l.Addr, true)
		if other := used[l.Network+l.Addr]; other != "" {
			c.problem(l.Key, "%s is already used by %s", l.Addr, other)
		}
		if !strings.HasSuffix(l.Addr, ":0") {
			used[l.Network+l.Addr] = l.Key
		}
	}
	if !Loopback(s.Listen.Admin) && s.Listen.Admin != "" {
		c.problem("listen.admin", "%s is not a loopback address: the admin listener must not be reachable from other machines", s.Listen.Admin)
	}
	type setting struct{ key, value string }
	advertised := []setting{{"advertise.http", s.Advertise.HTTP}, {"advertise.grpc", s.Advertise.GRPC}, {"advertise.federation", s.Advertise.Federation}}
	if s.Advertise.Etcd != "" {
		advertised = append(advertised, setting{"advertise.etcd", s.Advertise.Etcd})
		if s.Listen.Etcd == "" {
			c.problem("advertise.etcd", "requires listen.etcd")
		}
	}
	for _, a := range advertised {
		host, _, err := net.SplitHostPort(a.value)
		if ip, bad := netip.ParseAddr(host); err == nil && (host == "" || bad == nil && ip.IsUnspecified()) {
			c.problem(a.key, "%s is not an address that clients can connect to: specify the address at which this node is reachable", a.value)
			continue
		}
		c.address(a.key, a.value, false)
	}
	if s.Advertise.Probe != "" {
		c.address("advertise.probe", s.Advertise.Probe, false)
	}
}

// address checks a host:port; port 0 means any free one and only a listener may have it.
func (c *checker) address(key, value string, listen bool) {
	host, port, err := net.SplitHostPort(value)
	if err != nil {
		c.problem(key, "%q is not host:port", value)
		return
	}
	if host == "" && !listen {
		c.problem(key, "%q has no host", value)
	}
	if n, err := strconv.Atoi(port); err != nil || n < 0 || n > 65535 || n == 0 && !listen {
		c.problem(key, "port %s is not between 1 and 65535", port)
	}
}

// keys checks that the identity is named in one way, and whole.
func (c *checker) keys() {
	i := c.server.Identity
	if i.Empty() {
		return
	}
	for _, f := range []struct{ key, value string }{
		{"identity.region", i.Region},
		{"identity.feed-key", i.FeedKey},
		{"identity.ca-key", i.CAKey},
		{"identity.ca-cert", i.CACert},
	} {
		switch {
		case i.Dir != "" && f.value != "":
			c.problem(f.key, "cannot be used with identity.dir: specify either the directory or the four files")
		case i.Dir == "" && f.value == "":
			c.problem(f.key, "is required (identity.region, identity.feed-key, identity.ca-key and identity.ca-cert must be set together)")
		}
	}
}

func (c *checker) tls() {
	t := c.server.TLS
	if t.Empty() {
		for _, l := range c.server.Listeners() {
			_, _, err := net.SplitHostPort(l.Addr) // what is no address was reported
			if l.NeedsTLS && !Loopback(l.Addr) && err == nil {
				c.problem(l.Key, "%s is reachable from other machines, which requires tls.cert, tls.key and tls.client-ca (otherwise use a loopback address)", l.Addr)
			}
		}
		return
	}
	for _, f := range []struct{ key, value string }{{"tls.cert", t.Cert}, {"tls.key", t.Key}, {"tls.client-ca", t.ClientCA}} {
		if f.value == "" {
			c.problem(f.key, "is required (tls.cert, tls.key and tls.client-ca must be set together)")
		}
	}
}

// scoped checks the tenants that the entries of a list are for.
func (c *checker) scoped(key, owner string, entries []string) {
	seen := map[string]string{}
	for _, text := range entries {
		e := access.ParseEntry(text, true)
		bad := strings.HasSuffix(text, "=") || strings.HasSuffix(text, "/") && e.Tenant != ""
		for _, name := range []string{e.Tenant, e.Namespace} {
			bad = bad || name != "" && !nodeName.MatchString(name)
		}
		if bad {
			c.problem(key, "%q is not NAME, NAME=TENANT or NAME=TENANT/NAMESPACE", text)
		}
		if other, twice := seen[e.Name]; twice && other != text {
			c.problem(key, "%q and %q use the same name: issue a separate certificate for the %s of each tenant, or omit the tenant", other, text, owner)
		}
		seen[e.Name] = text
	}
}

// Warnings lists what works and is better written otherwise.
func (s *Server) Warnings() (all []string) {
	if strings.HasPrefix(s.DataDir, "~") {
		all = append(all, fmt.Sprintf("data-dir: the data is in %s under the server's working directory: use ./%[1]s, or move the data to the home directory", s.DataDir))
	}
	var open []string
	for _, text := range s.Proxies {
		if access.ParseEntry(text, true).Tenant == "" {
			open = append(open, text)
		}
	}
	if len(open) > 0 {
		all = append(all, fmt.Sprintf("proxies: %s can request the services of every tenant: use %s=TENANT, such as %[2]s=%s",
			strings.Join(open, ", "), open[0], registry.DefaultTenant))
	}
	return all
}

func (c *checker) rest() {
	s := c.server
	for _, f := range []struct {
		key, value string
		allowed    []string
	}{
		{"role", s.Role, []string{"voter", "standby", "replica"}},
		{"upgrade.finish", s.Upgrade.Finish, []string{"auto", "manual"}},
		{"log.level", s.Log.Level, []string{"debug", "info", "warn", "error"}},
		{"log.format", s.Log.Format, []string{"text", "json"}},
	} {
		if !slices.Contains(f.allowed, f.value) {
			c.problem(f.key, "%q is not one of %s", f.value, strings.Join(f.allowed, ", "))
		}
	}
	if after := s.Standby.After; after != 0 && after < 5*time.Second {
		c.problem("standby.after", "%v is less than 5s, so a node could be replaced during a restart; 0s disables replacement", after)
	}
	if after := s.Standby.After; s.Role == "replica" && after != 0 && after != Default().Standby.After {
		c.problem("standby.after", "does not apply to a replica, which never replaces a voter; remove it, or set role: standby")
	}
	if s.DNS.TTL < 0 || s.DNS.TTL > time.Hour {
		c.problem("dns.ttl", "%v is not between 0s and 1h", s.DNS.TTL)
	}
	if _, err := s.DNS.TrustedNetworks(); err != nil {
		c.problem("dns.trusted", "%v", err)
	}
	if share, err := strconv.ParseFloat(s.OTLP.Sample, 64); s.OTLP.Sample != "" && (err != nil || !(share >= 0 && share <= 1)) {
		c.problem("otlp.sample", "%q is not a number from 0 to 1", s.OTLP.Sample)
	}
	for _, origin := range s.OFREP.Origins {
		if !webOrigin.MatchString(origin) {
			c.problem("ofrep.origins", "%q is not an origin such as https://shop.example.org or http://localhost:3000; paths and wildcards are not supported", origin)
		}
	}
	for _, host := range s.HTTP.Hosts {
		if host == "" || strings.ContainsAny(host, "/* ") {
			c.problem("http.hosts", "%q is not a valid host name such as registry.example.org", host)
		}
	}
	c.dnsDomains()
	for _, f := range []struct {
		key   string
		value int
	}{
		{"limits.read-rate", s.Limits.ReadRate},
		{"limits.write-rate", s.Limits.WriteRate},
		{"limits.open-rate", s.Limits.OpenRate},
		{"limits.watches", s.Limits.Watches},
		{"consul.blocking-queries", s.Consul.BlockingQueries},
	} {
		if f.value < 1 {
			c.problem(f.key, "must be at least 1, got %d", f.value)
		}
	}
	if d := s.Consul.DeadNodeTimeout; d != 0 && d < time.Minute {
		c.problem("consul.dead-node-timeout", "must be 0s or at least 1m, got %v", d)
	}
	if e := s.OTLP.Endpoint; e != "" {
		if u, err := url.Parse(e); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			c.problem("otlp.endpoint", "%q is not a valid URL such as http://127.0.0.1:4317", e)
		}
	}
}

// Listener is one address that a server listens on.
type Listener struct {
	Key, Flag, Network, Addr string
	// NeedsTLS: outside loopback it needs certificates.
	NeedsTLS bool
}

// Listeners lists the addresses that are opened.
func (s *Server) Listeners() []Listener {
	all := []Listener{
		{"listen.http", "http", "tcp", s.Listen.HTTP, true},
		{"listen.grpc", "grpc", "tcp", s.Listen.GRPC, true},
		{"listen.dns", "dns", "tcp", s.Listen.DNS, false},
		{"listen.raft", "raft", "tcp", s.Listen.Raft, true},
		{"listen.federation", "federation", "udp", s.Listen.Federation, false},
		{"listen.probe", "probe", "tcp", s.Listen.Probe, false},
		{"listen.admin", "admin", "tcp", s.Listen.Admin, false},
	}
	if s.Listen.Vault != "" {
		all = append(all, Listener{"listen.vault", "vault", "tcp", s.Listen.Vault, true})
	}
	if s.Listen.Etcd != "" {
		all = append(all, Listener{"listen.etcd", "etcd", "tcp", s.Listen.Etcd, true})
	}
	return all
}

// Loopback reports whether an address to listen on is reachable from this machine only.
func Loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback()
}
