package router

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"supercluster/proxy/internal/message"
	"supercluster/registry/policy/template"
	"supercluster/xds/routing"
)

// describeApplication is describeClient for a sidecar's own application. That may pass on the headers of a request that it serves.
func describeApplication(r *message.Request) {
	var hasProto, hasID bool
	r.Client = r.Conn.Remote
	r.Header = slices.DeleteFunc(r.Header, func(f message.Field) bool {
		switch f.Name {
		case forwardedProto:
			hasProto = true
		case requestID:
			hasID = hasID || f.Value != ""
			return f.Value == ""
		case forwardedFor:
			r.Client = r.Conn.Remote
			if addr := parseAddr(f.Value[strings.LastIndexByte(f.Value, ',')+1:]); addr.IsValid() {
				r.Client = netip.AddrPortFrom(addr, 0)
			}
		}
		return isOfProxies(f.Name)
	})
	if r.MayHaveTrailers() {
		r.DropTrailers(func(f message.Field) bool { return isOfProxies(f.Name) || !httpguts.ValidTrailerHeader(f.Name) })
	}
	if !hasProto {
		r.Header.Add(forwardedProto, "http")
	}
	if !hasID {
		r.Header.Add(requestID, newRequestID())
	}
}

// isOfProxies reports whether only a proxy may set a header.
func isOfProxies(name string) bool {
	return name == forwardedCert || strings.HasPrefix(name, "x-envoy-") || strings.HasPrefix(name, template.ScratchHeaderPrefix)
}

// hostsOf is hostsFor for a request. It returns an action if the request cannot have a host.
func (t *Table) hostsOf(all []*host, r *message.Request) ([]*host, action) {
	if r.Conn.Redirected {
		if h := t.hostAt(r.Conn.Local); h != nil {
			return append(all, h), nil
		}
		return nil, actionFunc(noService)
	}
	hosts := t.hostsFor(all, r.Authority)
	if len(hosts) == 0 || hosts[0].loading == nil {
		return hosts, nil
	}
	loading := hosts[0].loading
	if err := t.Demand.await(r.Context(), loading.Resource(routing.HostName(r.Authority)), loading.Timeout); err != nil {
		return nil, notLoaded{err}
	}
	return t.hostsFor(all, r.Authority), nil
}

// hostAt returns the host whose domain is an address, or else its IP address with any port. It allocates nothing.
func (t *Table) hostAt(at netip.AddrPort) *host {
	var buffer [64]byte
	domain := at.AppendTo(buffer[:0])
	t.mu.RLock()
	defer t.mu.RUnlock()
	if h := t.exact[string(domain)]; h != nil {
		return h
	}
	for domain[len(domain)-1] != ':' {
		domain = domain[:len(domain)-1]
	}
	return t.exact[string(append(domain, '*'))]
}

// noService makes the application open a new connection, for which the listener decides again.
func noService(r *message.Request) *message.Response {
	res := answer{http.StatusServiceUnavailable, "no service at this address\n"}.serve(r)
	res.Disconnect = true
	return res
}
