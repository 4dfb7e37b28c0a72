package router

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/stats"
	"supercluster/xds/cidr"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/routing"
)

// handler serves the requests of one version of a listener.
type handler struct {
	table    *Table
	settings *pb.GatewayListener
	slashes  routing.Slashes
	// trusted are the peers that may state the client in clientHeader.
	trusted      routing.Networks
	clientHeader string
	separate     separateHosts
	// outbound is set for the calls of a sidecar's own application.
	outbound bool
	// fixed, if set, handles all requests instead of the routes.
	fixed    action
	trace    filter.Filter
	altSvc   string
	counts   *stats.Listener
	finished func(*message.Request, *message.Response)
}

// Handler returns the handler of a listener. finished, if set, is called at the end of each request.
func (t *Table) Handler(l *pb.BuiltinListener, counts *stats.Listener, finished func(*message.Request, *message.Response)) (message.Handler, error) {
	if err := implemented.Check(l); err != nil {
		return nil, err
	}
	s := l.GetSettings()
	h := &handler{table: t, settings: s, clientHeader: ir.ClientHeaderOf(s), separate: newSeparateHosts(s.GetSeparateHosts()), counts: counts, finished: finished}
	h.slashes = routing.Slashes{Normalize: s.GetNormalizeSlashes(), Keep: s.GetKeepSlashes()}
	h.outbound = l.GetOutbound() != nil
	if h.clientHeader != "" {
		h.trusted = cidr.Networks(s.GetTrustedNetworks())
	}
	if s.GetHttp3() {
		h.altSvc = fmt.Sprintf(`h3=":%d"; ma=86400`, s.GetPort())
	}
	switch {
	case l.GetUnavailable() != "":
		h.fixed = answer{http.StatusServiceUnavailable, l.GetUnavailable()}
	case s.GetRedirectHttps():
		h.fixed = &redirect{status: http.StatusMovedPermanently, scheme: "https", port: portText(l.GetHttpsPort()), dropPort: true}
		h.fixed = withChallenges(l.GetChallenges(), h.fixed)
	}
	if l.GetTracing() != nil {
		if t.policies.Tracing == nil {
			return nil, errNoPolicies
		}
		h.trace = t.policies.Tracing(l.GetTracing())
	}
	if l.GetPolicies() != nil && h.fixed != nil {
		var scope filter.Scope
		defer scope.Release() // the policies of responses have no state to keep
		filters, err := t.build(l.GetPolicies(), &scope)
		if err != nil {
			return nil, err
		}
		h.fixed = behind(filters, h.fixed)
	}
	return h, nil
}

// Serve implements message.Handler.
func (h *handler) Serve(r *message.Request) (res *message.Response) {
	if a := h.route(r); h.trace == nil {
		res = a.serve(r)
	} else {
		res = h.trace(r, a.serve)
	}
	if responded := h.table.policies.Responded; responded != nil {
		responded(r, res)
	}
	h.table.sign(res)
	if h.altSvc != "" && r.Protocol != "HTTP/3" {
		res.Header.Set("alt-svc", h.altSvc)
	}
	return res
}

// KeepsHeaderCase implements http1.CaseKeeper.
func (h *handler) KeepsHeaderCase() bool { return h.settings.GetKeepHeaderCase() }

func (t *Table) sign(res *message.Response) *message.Response {
	if res.Signed {
		return res
	}
	if res.Signed = true; res.Header.Get("date") == "" {
		res.Header.Add("date", date())
	}
	res.OriginalServer = res.Header.Get("server")
	if !t.Sidecar {
		res.Header.Set("server", envoyconf.ServerName)
	}
	return res
}

// route normalizes a request, and returns what is to be done with it.
func (h *handler) route(r *message.Request) action {
	r.OriginalAuthority, r.OriginalTarget, r.Listener = r.Authority, r.Target, h.settings.GetName()
	if h.outbound {
		describeApplication(r)
	} else {
		h.describeClient(r)
	}
	switch {
	case r.Method == http.MethodConnect || r.Target == "*":
		return actionFunc(noRoute)
	case !h.normalize(r):
		return actionFunc(badRequest)
	case r.Upgrade != "" && r.Upgrade != message.WebSocket: // an extended CONNECT, which has no meaning without its protocol
		return answer{status: http.StatusForbidden}
	case h.separate.misdirected(r):
		return answer{status: http.StatusMisdirectedRequest}
	}
	if r.Path, _, _ = strings.Cut(r.Target, "?"); h.fixed != nil {
		return h.fixed
	}
	if err := h.table.unsupported.Load(); err != nil {
		return unusable{*err}
	}
	var few [4]*host
	hosts, instead := h.table.hostsOf(few[:0], r)
	if instead != nil {
		return instead
	}
	for n, host := range hosts {
		if host == nil {
			return unusable{errNoParent}
		}
		if e := host.find(r, n > 0); e != nil {
			r.Route, r.VirtualHost = &e.info, hosts[0].scope.Host
			if r.Offer != "" && !e.forwarding.allows(r.Offer) {
				r.Offer = ""
			}
			return e.action
		}
	}
	return actionFunc(noRoute)
}

// normalize gives a request the host and the target that routes see, and reports whether both are valid.
// OriginalTarget becomes what a backend receives without a rewrite.
func (h *handler) normalize(r *message.Request) bool {
	valid := forwardableHost
	if !r.Conn.Redirected { // otherwise the host selects nothing
		r.Authority, valid = routing.NormalizeAuthority(r.Authority), routing.ValidAuthority
	}
	r.OriginalAuthority = r.Authority
	if !valid(r.Authority) || !routing.ValidTarget(r.Target) {
		return false
	}
	routed, forwarded, ok := routing.NormalizeTarget(r.Target, h.slashes)
	if ok {
		r.Target, r.OriginalTarget = routed, forwarded
	}
	return ok
}

func noRoute(r *message.Request) *message.Response { return r.Fail("NR", http.StatusNotFound, "") }

func badRequest(r *message.Request) *message.Response {
	res := r.Fail("DPE", http.StatusBadRequest, "")
	res.Disconnect = true
	return res
}

// Finish implements message.Handler.
func (h *handler) Finish(r *message.Request, res *message.Response) {
	r.Finished(res)
	if r.Cause != nil || res.Status >= http.StatusBadGateway {
		h.report(r, res)
	}
	if took := time.Since(r.Start); res.Status != message.StatusGone {
		h.counts.Observe(res.Status, took)
		if r.Route != nil && r.Route.Counts != nil {
			r.Route.Counts.Observe(res.Status, took)
		}
	}
	if h.finished != nil {
		h.finished(r, res)
	}
}

type formattedDate struct {
	second int64
	text   string
}

var lastDate atomic.Pointer[formattedDate]

// date returns the value of the Date header.
func date() string {
	now, last := time.Now(), lastDate.Load()
	if last == nil || last.second != now.Unix() {
		last = &formattedDate{now.Unix(), now.UTC().Format(http.TimeFormat)}
		lastDate.Store(last)
	}
	return last.text
}
