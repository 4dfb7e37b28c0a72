package convert

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/consulname"
)

// Consul's defaults for probes.
const (
	minInterval    = time.Second
	defaultTimeout = 10 * time.Second
)

// CheckType returns Consul's name for the type of a probe, or an empty string if it is incomplete.
func CheckType(p *wire.CheckProbe) string {
	periodic, script := p.Interval > 0, len(p.Args)+len(p.ScriptArgs) > 0
	for _, t := range [...]struct {
		name string
		is   bool
	}{
		{"grpc", periodic && p.GRPC != ""},
		{"http", periodic && p.HTTP != ""},
		{"ttl", p.TTL > 0},
		{"tcp", periodic && p.TCP != ""},
		{"udp", periodic && p.UDP != ""},
		{"alias", p.AliasNode != "" || p.AliasService != ""},
		{"docker", periodic && script && p.DockerContainerID != ""},
		{"script", periodic && script},
		{"h2ping", periodic && p.H2PING != ""},
		{"os_service", periodic && p.OSService != ""},
	} {
		if t.is {
			return t.name
		}
	}
	return ""
}

// NativeCheck returns the check that runs a normalized definition, with Consul's defaults. node is the name
// of the node, and service that of the service, if there is one. Script, Docker and OS service checks are
// an error. The text of an error does not include the URL, which can contain a password.
func NativeCheck(d *wire.CheckDefinition, node, service string) (*pb.Check, error) {
	c := &pb.Check{Id: consulname.Check(d.CheckID)}
	f := checkFields{Timeout: durationText(d.Timeout), DeregisterAfter: d.DeregisterCriticalServiceAfter, OutputMaxSize: d.OutputMaxSize}
	switch kind := CheckType(&d.CheckProbe); kind {
	case "ttl":
		c.Type, c.Ttl = pb.CheckType_CHECK_TYPE_TTL, durationpb.New(time.Duration(d.TTL))
	case "alias":
		c.Type, c.Alias = pb.CheckType_CHECK_TYPE_ALIAS, alias(d, node)
	case "http", "tcp", "udp", "grpc", "h2ping":
		if err := setTarget(c, kind, &d.CheckProbe); err != nil {
			return nil, err
		}
		setSchedule(c, d)
	default:
		return nil, fmt.Errorf("%s checks run only on a host's agent, from its definition files", cmp.Or(kind, "such"))
	}
	if c.GetInterval().AsDuration() != time.Duration(d.Interval) {
		f.Interval = durationText(d.Interval)
	}
	c.Consul = &pb.ConsulCheck{Id: d.CheckID, Name: d.Name, Notes: d.Notes, Fields: encode(&f)}
	if service != "" && d.Name == DefaultCheckName(service) {
		c.Consul.Name = ""
	}
	return c, nil
}

func alias(d *wire.CheckDefinition, node string) *pb.CheckAlias {
	node = consulname.Node(cmp.Or(d.AliasNode, node))
	if d.AliasService == "" {
		return &pb.CheckAlias{Service: consulname.NodeService, Instance: node}
	}
	return &pb.CheckAlias{Instance: consulname.Instance(d.AliasService, node)}
}

func setSchedule(c *pb.Check, d *wire.CheckDefinition) {
	const limit = 1 << 16 // above the registry's limit, which reports the error
	c.Interval = durationpb.New(max(time.Duration(d.Interval), minInterval))
	c.Timeout = durationpb.New(defaultTimeout)
	if d.Timeout > 0 {
		c.Timeout = durationpb.New(max(time.Duration(d.Timeout), time.Millisecond))
	}
	c.Rise, c.Fall = uint32(min(max(d.SuccessBeforePassing, 1), limit)), uint32(min(max(d.FailuresBeforeCritical, 1), limit))
	if d.FailuresBeforeWarning > 0 && d.FailuresBeforeWarning < d.FailuresBeforeCritical {
		c.Warn = uint32(min(d.FailuresBeforeWarning, limit))
	}
}

func setTarget(c *pb.Check, kind string, p *wire.CheckProbe) error {
	var target string
	var secure bool
	switch kind {
	case "http":
		return setRequest(c, p)
	case "tcp":
		c.Type, target, secure = pb.CheckType_CHECK_TYPE_TCP, p.TCP, p.TCPUseTLS
		if secure {
			c.Type = pb.CheckType_CHECK_TYPE_TLS
		}
	case "udp":
		c.Type, target, c.Udp = pb.CheckType_CHECK_TYPE_UDP, p.UDP, &pb.UDPProbe{OneWay: true}
	case "grpc":
		c.Type, secure = pb.CheckType_CHECK_TYPE_GRPC, p.GRPCUseTLS
		target, c.Path, _ = strings.Cut(p.GRPC, "/")
	default:
		c.Type, target, secure = pb.CheckType_CHECK_TYPE_H2PING, p.H2PING, p.H2PingUseTLS == nil || *p.H2PingUseTLS
	}
	host, port, err := net.SplitHostPort(target)
	if err != nil {
		return fmt.Errorf("the target of a %s check must be HOST:PORT, not %q", kind, target)
	}
	if secure {
		c.Tls = verification(p, "")
	}
	return setAddress(c, host, port)
}

// setAddress sets where a probe connects. As in Go's dialer, an empty or unspecified host is the local one.
func setAddress(c *pb.Check, host, port string) error {
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 {
		return fmt.Errorf("%q is not a valid port", port)
	}
	if ip := net.ParseIP(host); host == "" || ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	if c.Address, c.Port = nativeAddress(host), uint32(number); c.Address == NoAddress {
		return fmt.Errorf("%q is not an IP address or a host name", host)
	}
	return nil
}

// verification returns the TLS settings of a probe. name is the default for the server name.
func verification(p *wire.CheckProbe, name string) *pb.BackendTLS {
	name = strings.ToLower(cmp.Or(p.TLSServerName, name))
	if !p.TLSSkipVerify {
		return &pb.BackendTLS{Name: name}
	}
	if net.ParseIP(name) != nil {
		name = ""
	}
	return &pb.BackendTLS{InsecureSkipVerify: true, Sni: name}
}

func setRequest(c *pb.Check, p *wire.CheckProbe) error {
	u, err := url.Parse(p.HTTP)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return errors.New("HTTP must be a URL that starts with http:// or https://")
	}
	port := "80"
	c.Type = pb.CheckType_CHECK_TYPE_HTTP
	if u.Scheme == "https" {
		c.Type, c.Tls, port = pb.CheckType_CHECK_TYPE_HTTPS, verification(p, strings.TrimSuffix(u.Hostname(), ".")), "443"
	}
	if err := setAddress(c, u.Hostname(), cmp.Or(u.Port(), port)); err != nil {
		return err
	}
	c.Path, c.Method, c.Body, c.FollowRedirects = strings.ReplaceAll(u.RequestURI(), " ", "%20"), unless(p.Method, http.MethodGet), p.Body, !p.DisableRedirects
	c.Host = c.GetAddress()
	if u.Port() != "" {
		c.Host = net.JoinHostPort(c.GetAddress(), u.Port())
	} else if strings.Contains(c.Host, ":") {
		c.Host = "[" + c.Host + "]"
	}
	for _, name := range slices.Sorted(maps.Keys(p.Header)) {
		for _, value := range p.Header[name] {
			if strings.EqualFold(name, "Host") {
				c.Host = strings.ToLower(value)
			} else {
				c.Headers = append(c.Headers, &pb.CheckHeader{Name: name, Value: value})
			}
		}
	}
	if u.User != nil && !slices.ContainsFunc(c.Headers, func(h *pb.CheckHeader) bool { return strings.EqualFold(h.GetName(), "Authorization") }) {
		password, _ := u.User.Password()
		credential := base64.StdEncoding.EncodeToString([]byte(u.User.Username() + ":" + password))
		c.Headers = append(c.Headers, &pb.CheckHeader{Name: "Authorization", Value: "Basic " + credential})
	}
	return nil
}
