package consul

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"uuid"

	"supercluster/agent"
	"supercluster/agent/consul/files"
	"supercluster/agent/consul/local"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/agentapi"
	"supercluster/api/consul/agents"
	"supercluster/client"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/internal/base/lazy"
	"supercluster/internal/base/syntax"
)

const (
	// Off is the address of a listener that is disabled.
	Off = "off"

	defaultTTL      = 15 * time.Second
	defaultCacheMiB = 64
	nodeIDFile      = "node-id" // as in Consul's data directory
)

// maxNodeName is the length of the longest node name, in bytes.
const maxNodeName = 255

var (
	uuidForm = lazy.Regexp(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	// nodeForm excludes names that would change the meaning of a URL or a header.
	nodeForm = lazy.Regexp(`^[\pL\pN_][\pL\pN_.:@+-]*$`)
)

// settings are the flags, the agent's configuration file and Consul's files, combined in that order of precedence.
type settings struct {
	agent.Consul
	files                  *files.Config
	domains                []string
	fallback, dnsAuthority upstream.Credential
	// sources are those of the definitions.
	sources map[string]string
}

func loadSettings(load func() (agent.Consul, error)) (*settings, error) {
	given, err := load()
	if err != nil {
		return nil, err
	}
	f, err := files.Read(given.ConfigFiles, given.ConfigDirs)
	if err != nil {
		return nil, err
	}
	hostname, _ := os.Hostname() // validate reports an empty name
	s := &settings{files: f, domains: []string{cmp.Or(f.Domain, "consul.")}}
	if f.AltDomain != "" {
		s.domains = append(s.domains, f.AltDomain)
	}
	if given.UseClientAddr == nil || !*given.UseClientAddr {
		keepOnLoopback(f)
	}
	s.Consul = given.Or(agent.Consul{
		Node: cmp.Or(f.NodeName, hostname), Advertise: cmp.Or(f.Advertise, f.Bind), DataDir: f.DataDir, NodeMeta: f.NodeMeta, NodeTTL: defaultTTL,
		HTTP: listenAddress(cmp.Or(f.HTTPAddress, f.Client), cmp.Or(f.HTTPPort, 8500)), DNS: listenAddress(cmp.Or(f.DNSAddress, f.Client), cmp.Or(f.DNSPort, 8600)),
		Recursors: f.Recursors, LeaveOnTerminate: cmp.Or(f.LeaveOnTerminate, new(true)), ShareCredentials: new(false), CacheMiB: defaultCacheMiB,
		LocalScriptChecks: new(f.ScriptsEnabled()),
	})
	if given.Advertise == "" {
		if s.Advertise, err = f.Address(s.Advertise); err != nil {
			return nil, err
		}
	}
	if err := s.validate(); err != nil {
		return nil, err
	}
	if err := s.loadTokens(); err != nil {
		return nil, err
	}
	return s, nil
}

// listenAddress joins each of some hosts, which are separated by spaces, with a port.
func listenAddress(hosts string, port int) string {
	if port < 0 {
		return Off
	}
	addresses := strings.Fields(cmp.Or(hosts, "127.0.0.1"))
	for i, host := range addresses {
		addresses[i] = net.JoinHostPort(host, strconv.Itoa(port))
	}
	return strings.Join(addresses, " ")
}

func (s *settings) validate() error {
	for _, l := range [][2]string{{"--http", s.HTTP}, {"--dns", s.DNS}} {
		for address := range strings.SplitSeq(l[1], " ") {
			if _, err := netip.ParseAddrPort(address); l[1] != Off && err != nil {
				return fault.Field(l[0], "%q is not an IP address with a port, such as 127.0.0.1:8500, or %s", address, Off)
			}
		}
	}
	first, _, _ := failover.ByRegion(s.HTTPServers)
	for _, entry := range s.HTTPServers {
		region, address := failover.Split(entry)
		if region != "" && first == "" {
			return fault.Field("--http-server", "if any server names its region, the first must too: list it as REGION=ADDRESS")
		}
		if _, port, err := net.SplitHostPort(address); err != nil || port == "" || strings.Contains(address, "/") {
			return fault.Field("--http-server", "%q is not host:port", address)
		}
		if slices.Contains(strings.Fields(s.HTTP), strings.Replace(address, "localhost", "127.0.0.1", 1)) {
			return fault.Field("--http-server", "%s is the address of this agent", address)
		}
	}
	for _, address := range s.Recursors {
		if _, _, err := splitRecursor(address); err != nil {
			return err
		}
	}
	switch ip, err := netip.ParseAddr(s.Advertise); {
	case len(s.Node) > maxNodeName || !nodeForm().MatchString(s.Node):
		return fault.Field("--node", "%q is not a node name; use letters, digits, hyphens and dots", s.Node)
	case s.Advertise != "" && (err != nil || ip.IsUnspecified()):
		return fault.Field("--advertise", "%q is not an IP address at which other hosts can reach this one", s.Advertise)
	case s.NodeTTL < agents.MinTTL || s.NodeTTL > agents.MaxTTL:
		return fault.Field("--node-ttl", "must be between %v and %v", agents.MinTTL, agents.MaxTTL)
	case s.CacheMiB < 1 || s.CacheMiB > 1<<14:
		return fault.Field("--cache-mib", "must be between 1 and %d", 1<<14)
	case s.files.NodeID != "" && !uuidForm().MatchString(strings.ToLower(s.files.NodeID)):
		return fault.Field("node_id", "%q is not a UUID", s.files.NodeID)
	}
	if err := agentapi.ValidateMeta(s.NodeMeta, false); err != nil {
		return fault.Field("node_meta", "%v", err)
	}
	return nil
}

func (s *settings) loadTokens() (err error) {
	if s.fallback.Token, err = readToken("--default-token-file", s.DefaultTokenFile, s.files.DefaultToken); err != nil {
		return err
	}
	if s.fallback.Own = *s.ShareCredentials; s.fallback.Own && s.fallback.Token != "" {
		return fault.Field("--share-credentials", "cannot be combined with a default token")
	}
	if s.fallback.Own && s.exposed() {
		return fault.Field("--share-credentials", "would give the agent's credential to other hosts, because the API listens on %s", s.HTTP).
			WithHint("use --default-token-file with a token for those clients")
	}
	s.dnsAuthority.Token, err = readToken("--dns-token-file", s.DNSTokenFile, s.files.DNSToken)
	return err
}

// readToken returns the token in a file, or otherwise if there is no file. Errors omit the path, which
// may be a token by mistake.
func readToken(flag, path, otherwise string) (string, error) {
	if path == "" {
		return otherwise, nil
	}
	text, err := inputfile.Read(path)
	if e, ok := err.(*os.PathError); ok { //nolint:errorlint // Read does not wrap it
		err = e.Err
	}
	if err == nil {
		text, err = syntax.Text(text)
	}
	token := strings.TrimSpace(string(text))
	if err == nil {
		err = client.CheckToken(token)
	}
	if err != nil {
		return "", fault.Field(flag, "cannot read the token: %v", err)
	}
	return token, nil
}

// fixed returns the settings that only a restart changes, by their names.
func (s *settings) fixed() map[string]any {
	return map[string]any{
		"node": s.Node, "node_id": s.files.NodeID, "advertise": s.Advertise, "data_dir": s.DataDir, "node_ttl": s.NodeTTL, "http": s.HTTP, "dns": s.DNS,
		"http_servers": strings.Join(s.HTTPServers, ","), "recursors": strings.Join(s.Recursors, ","), "domain": strings.Join(s.domains, ","),
		"cache_mib": s.CacheMiB, "datacenter": s.files.Datacenter,
	}
}

// nodeID returns the configured ID, the saved one, or a new one that it saves.
func nodeID(configured string, dir *local.Directory) (string, error) {
	if configured != "" {
		return strings.ToLower(configured), nil
	}
	saved, err := dir.Read(nodeIDFile)
	switch id := strings.ToLower(strings.TrimSpace(string(saved))); {
	case err != nil, uuidForm().MatchString(id):
		return id, err
	case id != "":
		return "", fault.New(fault.Invalid, "%s does not contain a UUID", dir.Path(nodeIDFile)).WithHint("delete it to get a new ID")
	}
	id := uuid.NewV4().String()
	return id, dir.Write(nodeIDFile, []byte(id))
}

// routeTo returns the address from which this host reaches one of the servers. It sends no packet to them.
func routeTo(servers []string) (string, error) {
	var last error
	for _, server := range servers {
		conn, err := net.DialTimeout("udp", server, 2*time.Second)
		if last = err; err == nil {
			defer conn.Close()
			return conn.LocalAddr().(*net.UDPAddr).IP.String(), nil
		}
	}
	return "", fault.New(fault.Unavailable, "cannot determine the address of this host: %v", last).WithHint("specify --advertise")
}

// taggedAddresses returns those that Consul gives a node, together with the configured ones.
func taggedAddresses(address string, configured map[string]string) map[string]string {
	tagged := map[string]string{}
	for name, value := range map[string]string{"lan": address, "wan": cmp.Or(configured["wan"], address)} {
		if tagged[name] = value; strings.Contains(value, ":") {
			tagged[name+"_ipv6"] = value
		} else {
			tagged[name+"_ipv4"] = value
		}
	}
	maps.Copy(tagged, configured)
	return tagged
}
