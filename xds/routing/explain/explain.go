// Package explain predicts what an edge proxy does with a request: it applies the settings of a gateway's listener, and
// then the routes. Where the engines differ, it follows the built-in proxy.
//
// All functions are safe for concurrent use.
package explain

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/valid"
	"supercluster/xds/ir"
	"supercluster/xds/routing"
)

// Scope is the configuration that applies to a request.
type Scope struct {
	View *registry.View
	// Gateway is nil for a proxy without one.
	Gateway *pb.Gateway
	// Routes are those of Namespace that the proxy serves, sorted by name.
	Namespace registry.NamespaceKey
	Routes    iter.Seq[*pb.Route]
}

// Decision is what a proxy does with a request.
type Decision struct {
	// Listener is the one whose settings were applied, or nil. With redirect_https, there are no Matches.
	Listener *pb.GatewayListener
	// Matches starts with the selected route.
	Matches []ir.Match
	// Result is the location of a redirect, or the path and query that the service receives after a change.
	Result   string
	Warnings []string
	// Rejection is set for a malformed request, which gets status 400.
	Rejection error
}

// Decide returns the decision for a request. If that names no listener, the routes of all listeners apply, with the
// settings of the first listener that serves the selected route. A warning names the listeners whose settings matter.
func (s Scope) Decide(q ir.Request) Decision {
	listeners := httpListeners(s.Gateway, q.Listener)
	if len(listeners) == 0 {
		d := s.decideOn(nil, q)
		if s.Gateway != nil {
			d.Warnings = append(d.Warnings, "no route applies on this listener or gateway: routes require the protocol http or https")
		}
		return d
	}
	var possible []Decision
	known := map[settings]Decision{}
	for _, l := range listeners {
		d, ok := known[settingsOf(l)]
		if !ok {
			d = s.decideOn(l, q)
			known[settingsOf(l)] = d
		}
		d.Listener = l
		if only := d.route().GetListeners(); len(only) == 0 || slices.Contains(only, l.GetName()) {
			possible = append(possible, d)
		}
	}
	if len(possible) == 0 {
		return known[settingsOf(listeners[0])]
	}
	return firstOf(possible)
}

// firstOf returns the first decision, with a warning if others differ.
func firstOf(all []Decision) Decision {
	d := all[0]
	var others []string
	for _, o := range all[1:] {
		if o.route() != d.route() || o.Result != d.Result || (o.Rejection == nil) != (d.Rejection == nil) ||
			!slices.Equal(o.Warnings, d.Warnings) {
			others = append(others, o.Listener.GetName())
		}
	}
	if len(others) > 0 {
		const text = "this result is for listener %s, and differs on %s: select one with --listener"
		warning := fmt.Sprintf(text, d.Listener.GetName(), strings.Join(others, ", "))
		d.Warnings = append(d.Warnings, warning)
		if rejection, ok := errors.AsType[*fault.Error](d.Rejection); ok {
			d.Rejection = rejection.WithHint("%s; %s", rejection.Hint, warning)
		}
	}
	return d
}

func (d Decision) route() *pb.Route {
	if len(d.Matches) == 0 {
		return nil
	}
	return d.Matches[0].Rule
}

func (s Scope) decideOn(l *pb.GatewayListener, q ir.Request) Decision {
	on := settingsOf(l)
	forwarded, err := forwardedTarget(q, on.slashes)
	if err != nil {
		return Decision{Listener: l, Rejection: err}
	}
	if l.GetRedirectHttps() {
		return Decision{Listener: l, Result: "https://" + ir.PlainHost(q.Host) + httpsPort(s.Gateway) + forwarded}
	}
	q = on.apply(q)
	d := Decision{Listener: l, Matches: ir.Matching(q, s.Routes), Warnings: ir.PathWarnings(s.View, s.Namespace, q, s.Routes)}
	if r := d.route(); r != nil {
		d.Result = d.Matches[0].Result(q)
		if d.Result == "" && forwarded != q.Path && (r.GetService() != "" || len(r.GetBackends()) > 0) {
			d.Result = forwarded
		}
	}
	return d
}

// HostAsSent returns the Host header that clients send for a host with an optional port. They encode non-ASCII names in Punycode.
func HostAsSent(host string) string {
	name, _, _ := strings.Cut(host, ":")
	if !strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }) {
		return host
	}
	return valid.CanonicalHost(name) + host[len(name):]
}

// forwardedTarget returns what a service receives without a rewrite, or why the request is malformed.
func forwardedTarget(q ir.Request, slashes routing.Slashes) (string, error) {
	const stricter = "the built-in proxy rejects it with status 400, and Envoy may too"
	if !routing.ValidAuthority(routing.NormalizeAuthority(q.Host)) {
		return "", fault.Field("host", "%s is not a valid Host header: %s", valid.Quote(q.Host), stricter).
			WithHint("for example, shop.example or shop.example:8080")
	}
	if !routing.ValidTarget(q.Path) {
		return "", fault.Field("path", "%s contains `#`, a space or a control character: proxies reject it with status 400",
			valid.Quote(q.Path)).WithHint("percent-encode the character, as in %%20")
	}
	_, forwarded, ok := routing.NormalizeTarget(q.Path, slashes)
	if !ok {
		return "", fault.Field("path", "%s contains %%00 or an incomplete escape: %s", valid.Quote(q.Path), stricter).
			WithHint("write a percent sign as %%25")
	}
	return forwarded, nil
}

// RedirectsToHTTPS reports whether a listener of a gateway redirects every request, regardless of the routes of its host.
// Without a name, it reports whether all listeners do.
func RedirectsToHTTPS(g *pb.Gateway, listener string) bool {
	listeners := httpListeners(g, listener)
	return len(listeners) > 0 && !slices.ContainsFunc(listeners, func(l *pb.GatewayListener) bool { return !l.GetRedirectHttps() })
}
