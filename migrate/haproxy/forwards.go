package haproxy

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"go4.org/netipx"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
)

// domainPattern matches an expression for a name, for the names under it, or for both.
var domainPattern = lazy.Regexp(`^(?:\^|\^\(\.[+*]\\\.\)\?|\(\^\|\\\.\)|(?:\^?\.[+*])?\\\.)((?:[\w-]+\\\.)*[\w-]+)\$$`)

// serverNameTerms converts the tests of a TLS handshake.
func (w *walk) serverNameTerms(k criterion) ([]match, bool, error) {
	var secure uint64
	for _, l := range w.listeners {
		if l.secure {
			secure |= l.bit
		}
	}
	switch k.sample.name {
	case "req.ssl_hello_type":
		k.differs("The gateway does not test this: a connection without TLS is treated like one without a server name.")
		return when(true), !w.http && slices.Equal(k.values, []string{"1"}), nil
	case "req.ssl_sni":
		if secure = ^secure; w.http {
			return nil, true, nil
		}
	case "ssl_fc_sni":
	default:
		return nil, false, nil
	}
	switch {
	case w.http:
		k.differs("The Host header is tested instead of the server name.")
	case k.method == "end" || k.method == "dom":
		for _, value := range k.values {
			w.domains = append(w.domains, strings.ToLower(strings.TrimPrefix(value, ".")))
			if k.method == "dom" || !strings.HasPrefix(value, ".") {
				k.differs("Only the name itself and the names under it match.")
			}
		}
	case k.method == "reg" && !slices.ContainsFunc(k.values, func(value string) bool { return !domainPattern().MatchString(value) }):
		for _, value := range k.values {
			w.domains = append(w.domains, strings.ToLower(strings.ReplaceAll(domainPattern().FindStringSubmatch(value)[1], `\`, "")))
		}
	case k.method != "" && k.method != "str":
		return nil, true, errors.New("a listener selects a service by a whole server name or by its domain; list the names")
	}
	if !k.fold {
		k.differs("The gateway ignores the case of the name.")
	}
	terms, err := k.hostField(k.values)
	for i := range terms {
		terms[i].listeners = secure
	}
	return terms, true, err
}

var errHandshake = errors.New("a listener cannot tell TLS from other protocols, only one server name from another; test req.ssl_sni, or use separate ports")

// guardHandshakes makes a test for a TLS handshake fail to convert where it alone decides what becomes
// of a connection. Elsewhere the importer takes it for true.
func (p *proxy) guardHandshakes(key string, rules []*rule) {
	named := func(name string) func(o operand) bool {
		return func(o operand) bool {
			return slices.ContainsFunc(o.acl.tests, func(t *test) bool { return t.sample.name == name })
		}
	}
	hello, serverName := named("req.ssl_hello_type"), named("req.ssl_sni")
	laterRefusal := false
	for i, r := range slices.Backward(rules) {
		decides := true
		switch fallback := p.settings["default_backend"]; {
		case key == "use_backend":
			decides = i < len(rules)-1 || p.isBackend() || fallback != nil && fallback.word(1) != r.line.word(1)
		case r.line.word(2) == "accept":
			decides = laterRefusal
		}
		if laterRefusal = laterRefusal || r.role == refusing; r.condition == nil || !decides {
			continue
		}
		for _, operands := range r.condition.alternatives {
			if slices.ContainsFunc(operands, func(o operand) bool { return !o.negated && serverName(o) }) {
				continue
			}
			for j, o := range operands {
				if hello(o) {
					operands[j].acl = &acl{[]*test{{lines: []*line{r.line}, err: errHandshake}}}
				}
			}
		}
	}
}

// outcome returns the service for a server name on a listener, and the clients that reach it. others
// are the routes that send other clients elsewhere.
func (w *walk) outcome(l *listener, name string) (to *service, allowed *netipx.IPSet, others []*route) {
	var reached []*route
	var sets []*netipx.IPSet
	left := allClients
	for _, r := range w.routes {
		f := r.match.field(hostKey)
		if w.spend(1); r.match.listeners&l.bit == 0 || f.is != nil && !f.is.has(name) || slices.ContainsFunc(f.not, func(t *text) bool { return t.has(name) }) {
			continue
		}
		own := w.commonClients(left, r.match.clients)
		if r.service != nil && !own.Equal(noClients) {
			reached, sets, to = append(reached, r), append(sets, own), r.service
		}
		if r.match.clients == nil {
			break
		}
		left = w.commonClients(left, complement(own))
	}
	allowed = buildSet(func(b *netipx.IPSetBuilder) {
		for i, r := range reached {
			if r.service == to {
				b.AddSet(sets[i])
			} else {
				others = append(others, r)
			}
		}
	})
	return to, allowed, others
}

// restrict closes a listener for all but some clients.
func (w *walk) restrict(l *listener, allowed *netipx.IPSet) {
	l.allowed = w.commonClients(l.allowed, allowed)
	in, out := networks(l.allowed), networks(complement(l.allowed))
	if l.AllowClients, l.DenyClients = nil, out; len(in) > 0 && len(in) < len(out) {
		l.AllowClients, l.DenyClients = in, nil
	}
	if len(l.GetAllowClients())+len(l.GetDenyClients()) > maxNetworks {
		l.line.Manual("A listener has at most %d networks, so it closes all connections. Move the list to a firewall.", maxNetworks)
		l.AllowClients, l.DenyClients = nil, networks(allClients)
	}
}

// addForwards turns the routes of a TCP frontend into the forwards of its listeners.
func (w *walk) addForwards() {
	names := slices.Clone(w.domains)
	for _, domain := range w.domains {
		names = append(names, "*."+domain)
	}
	for _, r := range w.routes {
		f := r.match.field(hostKey)
		for _, t := range append(f.in(), f.not...) {
			names = append(names, t.exact...)
		}
		w.filters = append(w.filters, r.from...)
	}
	names = append(distinct(names), "")
	for _, l := range w.listeners {
		w.forwardListener(l, names)
		switch {
		case l.secure:
			l.Protocol = pb.ListenerProtocol_LISTENER_PROTOCOL_TLS
		case len(l.GetForward()) > 1 || len(l.GetForward()[0].GetHosts()) > 0:
			l.Protocol = pb.ListenerProtocol_LISTENER_PROTOCOL_PASSTHROUGH
		default:
			l.Protocol = pb.ListenerProtocol_LISTENER_PROTOCOL_TCP
		}
	}
}

func (w *walk) forwardListener(l *listener, names []string) {
	fallback, _, _ := w.outcome(l, "")
	open := map[*service]*pb.Forward{}
	for _, name := range names {
		if w.exhausted() {
			break
		}
		to, allowed, others := w.outcome(l, name)
		for _, r := range others {
			r.from[len(r.from)-1].Manual("A TCP listener cannot select a service by the client's address, so it refuses these clients. Give them their own port.")
		}
		if to != nil {
			if l.allowed != nil && !l.allowed.Equal(allowed) {
				l.line.Manual("A listener admits the same clients for all server names, so it admits only those that all allow. Use access policies for the services.")
			}
			w.restrict(l, allowed)
		}
		_, domain, _ := strings.Cut(strings.TrimPrefix(name, "*."), ".")
		if wider, _, _ := w.outcome(l, "*."+domain); name != "" && to == wider && to == fallback || name == "" && to == nil && len(l.GetForward()) > 0 {
			continue
		}
		to = cmp.Or(to, w.nowhere())
		if f := open[to]; name != "" && f != nil && len(f.GetHosts()) < 100 {
			f.Hosts = append(f.Hosts, name)
			continue
		}
		open[to] = &pb.Forward{Service: to.name, Hosts: strings.Fields(name)}
		l.Forward = append(l.Forward, open[to])
	}
	if len(l.GetForward()) == 0 {
		l.Forward = []*pb.Forward{{Service: w.nowhere().name}}
	}
}

// nowhere returns a service without instances, to which connections are forwarded to close them.
func (c *converter) nowhere() *service {
	if c.services[serviceKey{}] == nil {
		c.services[serviceKey{}] = &service{name: c.result.Name("service", "closed")}
	}
	return c.services[serviceKey{}]
}
