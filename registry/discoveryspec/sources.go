package discoveryspec

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/netaddr"
	"supercluster/registry/secretspec"
	"supercluster/registry/valid"
)

// The limits of the settings of sources.
const (
	maxNamespaces = 64
	maxSelector   = 4096
	maxTags       = 16
	maxTag        = 256
	maxEndpoints  = 16
	maxNames      = 1000
	maxServers    = 4
	minInterval   = 100 * time.Millisecond
	maxInterval   = time.Hour
	dnsPort       = 53
)

func checkSource(m *pb.Discovery) error {
	switch Type(m) {
	case Kubernetes:
		return checkKubernetes("discovery.kubernetes", m.GetKubernetes())
	case Consul:
		return checkConsul("discovery.consul", m.GetConsul())
	case Etcd:
		return checkEtcd("discovery.etcd", m.GetEtcd())
	default:
		return checkDNS("discovery.dns", m.GetDns())
	}
}

func checkKubernetes(field string, k *pb.KubernetesDiscovery) error {
	if !k.GetInCluster() {
		if err := checkURL(field+".address", k.GetAddress(), "https://kubernetes.example.com:6443"); err != nil {
			return err
		}
	} else if k.GetAddress() != "" || k.GetTokenSecret() != "" || k.GetTls() != nil {
		return fault.Field(field+".in_cluster", "cannot be combined with `address`, `token_secret` or `tls`").
			WithHint("remove them to use the pod's service account, or remove `in_cluster`")
	}
	return cmp.Or(
		checkSecret(field+".token_secret", k.GetTokenSecret()), checkTLS(field+".tls", k.GetTls(), k.GetAddress()),
		checkList(field+".namespaces", k.GetNamespaces(), maxNamespaces, valid.MaxLabel), valid.Labels(field+".namespaces", k.GetNamespaces()),
		checkUnique(field+".namespaces", k.GetNamespaces()), valid.Line(field+".selector", k.GetSelector(), maxSelector))
}

func checkConsul(field string, c *pb.ConsulDiscovery) error {
	for i, pattern := range c.GetRegister() {
		if !valid.IsLabel(strings.ReplaceAll(pattern, "*", "x")) {
			return fault.Field(valid.Indexed(field+".register", i), "%s cannot match a service name", valid.Quote(pattern)).
				WithHint("use lowercase letters, digits, hyphens and `*`")
		}
	}
	return cmp.Or(
		checkURL(field+".address", c.GetAddress(), "http://consul.example.com:8500"),
		checkSecret(field+".token_secret", c.GetTokenSecret()), checkTLS(field+".tls", c.GetTls(), c.GetAddress()),
		valid.Line(field+".datacenter", c.GetDatacenter(), valid.MaxHost), valid.Line(field+".namespace", c.GetNamespace(), valid.MaxHost),
		checkList(field+".tags", c.GetTags(), maxTags, maxTag), checkList(field+".register", c.GetRegister(), maxPatterns, valid.MaxLabel))
}

func checkEtcd(field string, e *pb.EtcdDiscovery) error {
	const example = "http://etcd.example.com:2379"
	endpoints := e.GetEndpoints()
	if n := len(endpoints); n == 0 || n > maxEndpoints {
		return fault.Field(field+".endpoints", "has %d entries; it must have 1 to %d", n, maxEndpoints).WithHint("list URLs such as " + example)
	}
	for i, address := range endpoints {
		at := valid.Indexed(field+".endpoints", i)
		if err := checkURL(at, address, example); err != nil {
			return err
		}
		if isHTTPS(address) != isHTTPS(endpoints[0]) {
			return fault.Field(at, "must have the same scheme as the first endpoint")
		}
	}
	if (e.GetUsername() == "") != (e.GetPasswordSecret() == "") {
		return fault.Field(field, "must have both `username` and `password_secret`, or neither")
	}
	return cmp.Or(
		valid.Line(field+".prefix", e.GetPrefix(), valid.MaxConfigName), valid.Line(field+".username", e.GetUsername(), valid.MaxHost),
		checkSecret(field+".password_secret", e.GetPasswordSecret()), checkTLS(field+".tls", e.GetTls(), endpoints[0]))
}

func checkDNS(field string, d *pb.DNSDiscovery) error {
	if n := len(d.GetNames()); n == 0 || n > maxNames {
		return fault.Field(field+".names", "has %d entries; it must have 1 to %d", n, maxNames).WithHint("add one such as {name: web.example.com, port: 80}")
	}
	seen := map[[2]string][]uint32{}
	for i, n := range d.GetNames() {
		at := valid.Indexed(field+".names", i)
		if err := checkDNSName(at, n); err != nil {
			return err
		}
		key := [2]string{valid.CanonicalHost(n.GetName()), ServiceOf(n)}
		if slices.Contains(seen[key], n.GetPort()) {
			return fault.Field(at, "%s is listed twice", valid.Quote(n.GetName()))
		}
		seen[key] = append(seen[key], n.GetPort())
	}
	if n := len(d.GetServers()); n > maxServers {
		return fault.Field(field+".servers", "has %d entries; the limit is %d", n, maxServers)
	}
	for i, server := range d.GetServers() {
		if _, ok := DNSServer(server); !ok {
			return fault.Field(valid.Indexed(field+".servers", i), "%s is not IP or IP:PORT", valid.Quote(server)).WithHint("use an address such as 10.0.0.2:53")
		}
	}
	if d.GetInterval() == nil {
		return nil
	}
	return valid.Duration(field+".interval", &d.Interval, 0, minInterval, maxInterval)
}

func checkDNSName(field string, n *pb.DNSName) error {
	if !valid.IsResolvable(valid.CanonicalHost(n.GetName())) {
		return fault.Field(field+".name", "%s is not a DNS name", valid.Quote(n.GetName())).
			WithHint("use a name such as web.example.com or _http._tcp.example.com, without a scheme or port")
	}
	if n.GetPort() != 0 {
		if err := valid.Port(field+".port", n.GetPort()); err != nil {
			return err
		}
	}
	return valid.OptionalLabel(field+".service", n.GetService())
}

// ServiceOf returns the name of the service that a DNS name stands for.
func ServiceOf(n *pb.DNSName) string {
	first, _, _ := strings.Cut(valid.CanonicalHost(n.GetName()), ".")
	return cmp.Or(n.GetService(), strings.TrimPrefix(first, "_"))
}

// DNSServer parses the address of a DNS server, which is IP or IP:PORT.
func DNSServer(s string) (netip.AddrPort, bool) {
	if addr, err := netip.ParseAddr(s); err == nil {
		return netip.AddrPortFrom(addr, dnsPort), true
	}
	to, err := netip.ParseAddrPort(s)
	return to, err == nil && to.Port() != 0
}

// checkURL never repeats the URL in an error, since it may contain a password.
func checkURL(field, text, example string) error {
	if u, err := url.Parse(text); err == nil && (u.User != nil || u.RawQuery != "") {
		return fault.Field(field, "must not contain credentials or a query").WithHint("store credentials with `supercluster secret put`, and name that secret")
	}
	if why, ok := fault.As(valid.WebhookURL(field, text)); ok {
		return why.WithHint("use a URL such as %s", example)
	}
	return nil
}

func isHTTPS(address string) bool { return strings.HasPrefix(strings.ToLower(address), "https:") }

func checkTLS(field string, t *pb.DiscoveryTLS, address string) error {
	switch {
	case t == nil:
		return nil
	case !isHTTPS(address):
		return fault.Field(field, "requires an https address").WithHint("remove it, or change the address")
	}
	return cmp.Or(
		valid.CA(field+".ca", &t.Ca), valid.Line(field+".server_name", t.GetServerName(), valid.MaxHost),
		checkSecret(field+".client_secret", t.GetClientSecret()))
}

// checkSecret never repeats the reference in an error, since it may be the credential itself.
func checkSecret(field, reference string) error {
	if name, _ := secretspec.SplitReference(reference); reference != "" && (len(reference) > valid.MaxConfigName || secretspec.Name(field, name) != nil) {
		return fault.Field(field, "must name a secret, as NAME or NAME#FIELD").WithHint("store the credential with `supercluster secret put`")
	}
	return nil
}

func checkUnique(field string, list []string) error {
	for i, s := range list {
		if slices.Contains(list[:i], s) {
			return fault.Field(valid.Indexed(field, i), "%s is listed twice", valid.Quote(s))
		}
	}
	return nil
}

// Secrets returns the names of the secrets that a resource uses.
func Secrets(m *pb.Discovery) (names []string) {
	k, c, e := m.GetKubernetes(), m.GetConsul(), m.GetEtcd()
	for _, reference := range []string{
		k.GetTokenSecret(), k.GetTls().GetClientSecret(), c.GetTokenSecret(), c.GetTls().GetClientSecret(), e.GetPasswordSecret(), e.GetTls().GetClientSecret(),
	} {
		if name, _ := secretspec.SplitReference(reference); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// LoopbackField returns the field of a valid resource that evidently leads to the loopback interface,
// or "". Host names are checked when they are resolved.
func LoopbackField(m *pb.Discovery) string {
	switch {
	case valid.NamesLoopback(m.GetKubernetes().GetAddress()):
		return "discovery.kubernetes.address"
	case valid.NamesLoopback(m.GetConsul().GetAddress()):
		return "discovery.consul.address"
	case slices.ContainsFunc(m.GetEtcd().GetEndpoints(), valid.NamesLoopback):
		return "discovery.etcd.endpoints"
	}
	for _, server := range m.GetDns().GetServers() {
		if to, _ := DNSServer(server); netaddr.ReachesLoopback(to.Addr()) {
			return "discovery.dns.servers"
		}
	}
	return ""
}
