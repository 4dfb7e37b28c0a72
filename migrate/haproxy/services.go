package haproxy

import (
	"cmp"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// serviceKey identifies a service: a backend, or one of its servers, for one port and mode.
type serviceKey struct {
	backend *proxy
	only    *server
	port    uint32
	http    bool
	// host is the Host header of all requests, if servers take their SNI from it.
	host string
}

type service struct {
	name string
	// forwarded is set if a frontend sends traffic to the service.
	forwarded bool
}

func (c *converter) serviceOf(key serviceKey) *service {
	if s := c.services[key]; s != nil {
		return s
	}
	p, name, servers := key.backend, key.backend.name, key.backend.servers
	if l := p.settings["dispatch"]; l != nil && len(servers) == 0 {
		servers = []*server{c.parseServer(p, &line{Directive: l.Directive, words: []string{"server", "dispatch", l.word(1)}})}
	}
	if key.only != nil {
		name, servers = name+"-"+key.only.name, []*server{key.only}
	}
	if key.host != "" {
		name += "-" + key.host
	}
	if key.port != 0 {
		name = fmt.Sprint(name, "-", key.port)
	}
	c.spend(100 * (1 + len(servers)))
	out := &pb.Service{Name: c.result.Name("service", name)}
	c.services[key], p.used = &service{name: out.GetName()}, true
	if p.missing || c.exhausted() {
		return c.services[key]
	}
	if out.Protocol = pb.Protocol_PROTOCOL_HTTP; !key.http {
		out.Protocol = pb.Protocol_PROTOCOL_TCP
	}
	servers = c.withCheckPorts(p, c.connectTo(out, cmp.Or(key.host, p.constantHost()), servers))
	policy := c.resilienceOf(p, servers, key.http)
	out.FailClosed = policy.message.GetProxyCheck() != nil
	out.PrivateConnections = key.http && c.needsPrivateConnections(p, servers, out, policy.message.GetBounds().GetConnections() > 0)
	if key.http {
		out.IdleTimeout, out.KeepHeaderCase = idleTimeoutOf(servers), c.responseCase && out.GetProtocol() == pb.Protocol_PROTOCOL_HTTP
	}
	c.add(out, p.head)
	c.addInstances(out.GetName(), key, servers, policy.message.GetProxyCheck().GetPort())
	if policy.message.Name, policy.message.Target = out.GetName(), target(pb.TargetKind_TARGET_KIND_SERVICE, out.GetName()); len(policy.from) > 0 {
		c.add(policy.message, policy.from...)
	}
	return c.services[key]
}

// connectTo sets how the proxy connects to a service, and returns the servers that agree with it.
func (c *converter) connectTo(out *pb.Service, host string, servers []*server) (kept []*server) {
	var first *pb.Service
	for _, s := range servers {
		if s.err != nil {
			s.line.Manual("%s.", sentence(s.err))
			continue
		}
		own := &pb.Service{Tls: c.backendTLS(s, host)}
		for name, o := range s.options {
			o.line.Converted()
			if strings.HasPrefix(name, "send-proxy-v2") {
				own.ProxyProtocol = pb.ProxyProtocol_PROXY_PROTOCOL_V2
			}
		}
		if s.options.has("send-proxy") && own.GetProxyProtocol() == 0 {
			own.ProxyProtocol = pb.ProxyProtocol_PROXY_PROTOCOL_V1
		}
		if alpn := s.options["alpn"]; out.GetProtocol() != pb.Protocol_PROTOCOL_TCP {
			if protocol := s.options["proto"]; protocol.value == "h2" || alpn.value == "h2" && own.GetTls() != nil {
				own.Protocol = pb.Protocol_PROTOCOL_HTTP2
			} else if protocol.value == "fcgi" {
				protocol.line.Manual("The gateway does not speak FastCGI. Put an HTTP server in front of the application.")
			} else if strings.Contains(alpn.value, "h2") {
				alpn.line.Differs("The gateway uses HTTP/1.1. For HTTP/2 or gRPC, set `protocol: http2` in the service.")
			}
		}
		if first = cmp.Or(first, own); !proto.Equal(first, own) {
			s.line.Manual("The instances of a service share their TLS and protocol settings, so the server is left out. Move it to a service of its own.")
			continue
		}
		kept = append(kept, s)
	}
	if first != nil {
		checked := proto.CloneOf(first)
		if checked.Name = "check"; conversion.Check(checked) != nil {
			kept[0].line.Manual("The gateway rejects the TLS settings: %s. Correct the service's `tls`.",
				fault.TextOf(conversion.Check(checked)))
			first.Tls = &pb.BackendTLS{}
		}
		proto.Merge(out, first)
	}
	return kept
}

var systemCAs = lazy.Regexp(`^@system-ca$|(?:^|/)(?:ca-certificates\.crt|ca-bundle\.(?:crt|pem|trust\.crt)|tls-ca-bundle\.pem)$|^/etc/ssl/(?:cert\.pem|certs/?)$`)

// constantHost returns the Host header that a backend gives to all its requests, or "".
func (p *proxy) constantHost() (host string) {
	for _, l := range p.lists["http-request"] {
		if strings.EqualFold(l.word(2), "host") {
			if host = ""; l.word(1) == "set-header" && len(l.words) == 4 && !strings.ContainsAny(l.word(3), "%:") {
				host = l.word(3)
			}
		}
	}
	return host
}

// hostsForSNI returns the hosts of a state if they are few, and the servers of its backend send the Host header as their SNI.
func (s *state) hostsForSNI() []string {
	const most = 16
	hosts := namedHosts(s.match)
	if len(hosts) > most || changes(s.request, "host") || !slices.ContainsFunc(s.backend.servers, func(own *server) bool {
		return own.options.has("ssl") && parseSample(own.options["sni"].value).header() == "host"
	}) {
		return nil
	}
	return hosts
}

func (c *converter) backendTLS(s *server, host string) *pb.BackendTLS {
	o := s.options
	if !o.has("ssl") {
		return nil
	}
	out := &pb.BackendTLS{}
	if sni := parseSample(o["sni"].value); sni.name == "str" && len(sni.converters) == 0 {
		out.Sni = sni.arg(0)
	} else if sni.header() == "host" && host != "" && !slices.ContainsFunc(sni.converters, func(c call) bool { return c.name != "lower" && !c.dropsPort() }) {
		out.Sni = host
	} else if o.has("sni") {
		o["sni"].line.Manual("The server name of a service is constant. Set `tls.sni` in the service, with one service for each name.")
	} else {
		o["ssl"].line.Differs("The gateway sends a server name (SNI): see `tls` in the service.")
	}
	if o.has("crt") {
		out.Certificate, out.Key = c.keyPair(o["crt"].line, o["crt"].value)
	}
	if global := c.global["ssl-server-verify"]; o["verify"].value == "none" || !o.has("verify") && global != nil && global.word(1) == "none" {
		out.InsecureSkipVerify = true
		return out
	}
	if out.Name = cmp.Or(o["verifyhost"].value, out.GetSni()); out.GetName() == "" {
		out.Name = s.address.host
		s.line.Differs("The certificate must also be valid for %s. If it has another name, set `tls.name` in the service.", out.GetName())
	}
	if file := o["ca-file"]; o.has("ca-file") && !systemCAs().MatchString(file.value) {
		var err error
		if out.Ca, err = c.files.read(file.line, c.based("ca-base", file.value)); err != nil {
			file.line.Manual("%s. Until then the system's CAs are trusted.", sentence(err))
		}
	}
	return out
}

func (c *converter) addInstances(name string, key serviceKey, servers []*server, checkPort string) {
	weighted := slices.ContainsFunc(servers, func(s *server) bool { return s.options.number("weight", 1) > 1 })
	balance := key.backend.settings["balance"]
	inOrder := balance != nil && balance.word(1) == "first" && len(servers) > 0 && !servers[0].options.has("maxconn") || key.backend.pinned() != nil
	backups, seen := uint32(0), map[string]bool{}
	for i, s := range servers {
		s.line.Converted()
		if s.address.socket == "" && strings.Contains(s.line.word(2), "/") {
			s.line.Differs("The text after the port is ignored, as in HAProxy 2.6.")
		}
		out := &pb.Instance{Service: name, Id: instanceID().ReplaceAllString(s.name, "-"), Address: s.address.host, Port: uint32(s.address.port)}
		if s.address.relative {
			out.Port += key.port
		}
		if seen[out.GetId()] {
			out.Id = fmt.Sprint(out.GetId(), "-", i)
		}
		seen[out.GetId()] = true
		if out.Draining = s.options.has("disabled") || s.options.number("weight", 1) == 0; out.GetDraining() && key.only != nil {
			out.Draining = s.options.has("disabled")
		}
		if weighted {
			out.Weight = max(1, s.options.number("weight", 1))
		}
		if out.Backup = key.only == nil && (s.options.has("backup") || inOrder && i > 0); out.GetBackup() {
			if all := key.backend.settings["option allbackups"]; all != nil && !inOrder {
				all.Converted()
			} else if out.BackupOrder, backups = min(backups, 15), backups+1; backups > 16 {
				s.line.Differs("The backups from the 16th on share the traffic.")
			}
		}
		if checkPort != "" && s.address.socket == "" {
			out.Ports = map[string]uint32{checkPort: s.options.number("port", out.GetPort())}
		}
		if c.placeInstance(out, s) {
			c.add(out, s.line)
		}
	}
}

var instanceID = lazy.Regexp(`[^A-Za-z0-9._:@+~-]`)

// placeInstance completes the address of an instance. It reports false if the server is no instance.
func (c *converter) placeInstance(out *pb.Instance, s *server) bool {
	if s.address.socket != "" {
		out.Address = "unix:" + path.Clean(s.address.socket)
		c.result.Allow(path.Dir(s.address.socket))
		if l := c.global["chroot"]; l != nil {
			l.Differs("HAProxy looks for the sockets of servers inside this directory. Add it to the addresses of their instances.")
		}
		return true
	}
	if ip, err := netip.ParseAddr(out.GetAddress()); err == nil || out.GetAddress() == "" || out.GetAddress() == "*" {
		if err != nil || ip.IsUnspecified() {
			out.Address = "127.0.0.1"
			s.line.Differs("HAProxy connects to the address that the client used. The gateway connects to 127.0.0.1.")
		}
		return true
	}
	var nameservers []string
	custom := strings.HasPrefix(out.GetAddress(), "_")
	if resolvers := c.sections["resolvers "+s.options["resolvers"].value]; resolvers != nil {
		for _, l := range resolvers.lines {
			if a, err := parseAddress(l.word(2)); l.word(0) == "nameserver" && err == nil && len(nameservers) < 4 {
				nameservers, custom = append(nameservers, l.word(2)), custom || a.port != 53 && a.port != 0
			}
		}
		c.spend(len(resolvers.lines))
	}
	if !custom {
		s.line.Differs(noteResolution)
		return true
	}
	if c.result.Builtin {
		s.line.Manual("The proxy reads no SRV records and uses only the resolvers of its host, so the server is left out. List the instances, or add a discovery resource.")
		return false
	}
	s.line.Differs("A discovery resource follows the name. The SuperCluster servers send the queries, and the options of single instances do not apply.")
	name := &pb.DNSName{Name: out.GetAddress(), Service: out.GetService()}
	if !strings.HasPrefix(name.GetName(), "_") {
		name.Port = out.GetPort()
	}
	if c.discovered[out.GetService()] {
		s.line.Manual("Add this name to the service's discovery resource.")
		return false
	}
	c.discovered[out.GetService()] = true
	c.add(&pb.Discovery{Name: out.GetService(), Dns: &pb.DNSDiscovery{Names: []*pb.DNSName{name}, Servers: nameservers}}, s.line)
	return false
}
