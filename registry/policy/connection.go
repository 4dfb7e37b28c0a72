package policy

import (
	"cmp"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

const maxConnectionNames = 16

// ConnectionProtocol returns the protocol that a connection asks for, or UNSPECIFIED for that of the port.
func ConnectionProtocol(c *pb.BackendConnection) pb.Protocol {
	switch c.GetProtocol() {
	case "http":
		return pb.Protocol_PROTOCOL_HTTP
	case "http2":
		return pb.Protocol_PROTOCOL_HTTP2
	case "grpc":
		return pb.Protocol_PROTOCOL_GRPC
	}
	return pb.Protocol_PROTOCOL_UNSPECIFIED
}

// IsURIName reports whether an entry of a connection's `names` is a URI.
func IsURIName(name string) bool {
	_, err := netip.ParseAddr(name)
	return err != nil && strings.Contains(name, ":")
}

// normalRouteConnections checks the connections of the backends and mirrors of a route.
func normalRouteConnections(r *pb.Route) (err error) {
	for i, b := range r.GetBackends() {
		err = cmp.Or(err, normalConnection(valid.Indexed("route.backends", i)+".connection", &b.Connection))
	}
	for i, m := range r.GetMirrors() {
		err = cmp.Or(err, normalConnection(valid.Indexed("route.mirrors", i)+".connection", &m.Connection))
	}
	if m := r.GetMirror(); m != nil {
		err = cmp.Or(err, normalConnection("route.mirror.connection", &m.Connection))
	}
	return err
}

// normalConnection checks a connection, and removes it if it is empty.
func normalConnection(field string, at **pb.BackendConnection) error {
	c := *at
	switch {
	case proto.Size(c) == 0:
		*at = nil
		return nil
	case c.GetProtocol() != "" && ConnectionProtocol(c) == pb.Protocol_PROTOCOL_UNSPECIFIED:
		return fault.Field(field+".protocol", "%s must be http, http2 or grpc", valid.Quote(c.GetProtocol()))
	}
	if c.GetTimeout() != nil {
		if err := valid.Duration(field+".timeout", &c.Timeout, 0, time.Millisecond, time.Hour); err != nil {
			return err
		}
	}
	if c.GetTls() == nil {
		return nil
	}
	return normalConnectionTLS(field+".tls", c.GetTls())
}

func normalConnectionTLS(field string, t *pb.ConnectionTLS) (err error) {
	switch {
	case t.GetInsecureSkipVerify() && (t.GetCa() != "" || len(t.GetNames()) > 0):
		return fault.Field(field+".insecure_skip_verify", "accepts any certificate, so it cannot be combined with `ca` or `names`").
			WithHint("remove it to verify certificates")
	case t.GetSni() == "" && !t.GetInsecureSkipVerify():
		return fault.Field(field+".sni", "is missing").WithHint("specify a host name from the certificate of the instances")
	}
	if err := valid.OptionalLabel(field+".certificate", t.GetCertificate()); err != nil {
		return err
	}
	shared := &pb.BackendTLS{Ca: t.GetCa(), Sni: t.GetSni()}
	if err := NormalizeTLS(field, shared); err != nil {
		return err
	}
	t.Ca, t.Sni = shared.GetCa(), shared.GetSni()
	if n := len(t.GetNames()); n > maxConnectionNames {
		return fault.Field(field+".names", "has %d names, the limit is %d", n, maxConnectionNames)
	}
	for i, name := range t.GetNames() {
		if t.Names[i], err = connectionName(valid.Indexed(field+".names", i), name); err != nil {
			return err
		}
	}
	return nil
}

// connectionName checks a name that a certificate must have, and returns it in its canonical form.
func connectionName(field, name string) (string, error) {
	if err := valid.Line(field, name, valid.MaxHost); err != nil {
		return "", err
	}
	if IsURIName(name) {
		if u, err := url.Parse(name); err != nil || u.Host == "" || u.Scheme == "" {
			return "", fault.Field(field, "%s is not an absolute URI", valid.Quote(name)).WithHint("for example, spiffe://example.org/web")
		}
		return name, nil
	}
	parent, wildcard := strings.CutPrefix(name, "*.")
	if parent == "" {
		return "", fault.Field(field, "has no host name")
	}
	parent, err := tlsName(field, parent)
	if wildcard {
		parent = "*." + parent
	}
	return parent, err
}
