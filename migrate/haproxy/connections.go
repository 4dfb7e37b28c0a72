package haproxy

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

// closesConnections reports whether a section never reuses a connection to a server, and gives the
// option its verdict.
func (p *proxy) closesConnections() bool {
	l := p.settings["connection mode"]
	if l == nil {
		return false
	}
	if l.word(1) == "http-keep-alive" {
		l.NotNeeded("The gateway keeps connections alive.")
		return false
	}
	l.Differs("The gateway keeps connections alive and reuses them for the same client connection, instead of closing them after each response.")
	return true
}

// needsPrivateConnections reports whether clients must not share the connections to a backend.
// HAProxy stops sharing a connection when it sees NTLM. Envoy cannot, so connections are shared only
// if the configuration asks for that, or for a limit that depends on it.
func (c *converter) needsPrivateConnections(p *proxy, servers []*server, s *pb.Service, bounded bool) bool {
	c.result.EnvoyDefault(conversion.NoteNoContent)
	c.result.Default("A request with a body above 1 MiB is not retried, even if its instance is down. `forward_body: buffer` in a transform raises that limit for retries.")
	mode, reuse := "safe", p.settings["http-reuse"]
	if reuse != nil {
		mode = reuse.word(1)
		reuse.Converted()
	}
	required := p.closesConnections() || c.frontendCloses || mode == "never" || slices.ContainsFunc(servers, func(s *server) bool {
		return s.options["pool-max-conn"].value == "0" || s.options["max-reuse"].value == "0"
	})
	if !required && (mode != "safe" || bounded || s.GetProtocol() != pb.Protocol_PROTOCOL_HTTP) {
		c.result.Default("Clients share the connections to a service without `private_connections`, even after a login with NTLM or Negotiate. Set that field for such a service.")
		return false
	}
	if mode == "never" && len(servers) > 1 {
		reuse.Differs(noteEachRequest)
	}
	if bounded {
		servers[0].options["maxconn"].line.Differs("Clients do not share connections, so each client connection can open one beyond the limit.")
	}
	return true
}
