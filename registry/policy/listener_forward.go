package policy

import (
	"cmp"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// ForwardBackends returns the backends of a forward entry, whether it has `service` or `backends`.
func ForwardBackends(f *pb.Forward) []*pb.Backend {
	if len(f.GetBackends()) > 0 {
		return f.GetBackends()
	}
	return []*pb.Backend{{Service: f.GetService(), Port: f.GetPort()}}
}

// ForwardedServices returns the backends of a listener that name a service.
func ForwardedServices(l *pb.GatewayListener) (all []*pb.Backend) {
	for _, f := range l.GetForward() {
		all = append(all, ForwardBackends(f)...)
	}
	return slices.DeleteFunc(all, func(b *pb.Backend) bool { return b.GetService() == "" })
}

// ServesHTTP reports whether a listener handles requests. With https, it can also pass the connections of some hosts through.
func ServesHTTP(l *pb.GatewayListener) bool {
	return len(l.GetForward()) == 0 || l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS
}

func onlyPassesHosts(l *pb.GatewayListener) bool {
	return !slices.ContainsFunc(l.GetForward(), func(f *pb.Forward) bool { return !f.GetPassthrough() || len(f.GetHosts()) == 0 })
}

// normalForward checks where one forward entry of a listener leads.
func normalForward(field string, l *pb.GatewayListener, f *pb.Forward) error {
	switch {
	case f.GetPassthrough() && l.GetProtocol() != pb.ListenerProtocol_LISTENER_PROTOCOL_TLS && !ServesHTTP(l):
		return fault.Field(field+".passthrough", "is only valid for protocol tls or https").WithHint("remove it")
	case f.GetPassthrough() && (l.GetClients() != nil || l.GetMinTlsVersion() != ""):
		return fault.Field(field+".passthrough", "would bypass `clients` and `min_tls_version` of the listener").WithHint("use a separate listener")
	case l.GetHttp3():
		return fault.Field(field+".passthrough", "does not apply to HTTP/3").WithHint("remove `http3`")
	case len(f.GetBackends()) == 0:
		return destination(field, f.GetService(), "", f.GetPort())
	case len(f.GetBackends()) > maxBackends:
		return fault.Field(field+".backends", "has %d services, the limit is %d", len(f.GetBackends()), maxBackends)
	}
	if err := oneOf(field, named{"backends", true}, named{"service", f.GetService() != ""}, named{"port", f.GetPort() != ""}); err != nil {
		return err
	}
	var sum uint32
	for i, b := range f.GetBackends() {
		if err := normalForwardBackend(valid.Indexed(field+".backends", i), l, b); err != nil {
			return err
		}
		sum += WeightOf(b)
	}
	if sum == 0 {
		return fault.Field(field+".backends", "the weights sum to 0, so no backend would receive connections").WithHint("set at least one weight above 0")
	}
	return nil
}

func normalForwardBackend(field string, l *pb.GatewayListener, b *pb.Backend) error {
	for _, f := range []named{
		{"region", b.GetRegion() != ""},
		{"request_headers", b.GetRequestHeaders() != nil},
		{"response_headers", b.GetResponseHeaders() != nil},
		{"connection.protocol", b.GetConnection().GetProtocol() != ""},
		{"connection.timeout", b.GetConnection().GetTimeout() != nil},
	} {
		if f.there {
			return fault.Field(field+"."+f.name, "is only valid for the backends of a route").WithHint("remove it")
		}
	}
	switch {
	case b.GetWeight() > maxShare:
		return fault.Field(field+".weight", "%d exceeds the maximum of %d", b.GetWeight(), maxShare)
	case b.GetConnection().GetTls() != nil && l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP:
		return fault.Field(field+".connection.tls", "is not valid for protocol udp")
	}
	return cmp.Or(normalConnection(field+".connection", &b.Connection), normalShare(field, b))
}
