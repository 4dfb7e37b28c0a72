package router

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/proxy/message"
	"supercluster/internal/proxy/stats"
	"supercluster/xds/cidr"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// handler serves the requests of one version of a listener.
type handler struct {
	table    *Table
	settings *pb.GatewayListener
	// trusted are the peers that may state the client in clientHeader.
	trusted      networks
	clientHeader string
	// fixed, if set, handles all requests instead of the routes.
	fixed    action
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
	h := &handler{table: t, settings: s, clientHeader: ir.ClientHeaderOf(s), counts: counts, finished: finished}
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
	}
	return h, nil
}

// Serve implements message.Handler.
func (h *handler) Serve(r *message.Request) *message.Response {
	res := h.route(r)
	if res.Header.Get("date") == "" {
		res.Header.Add("date", date())
	}
	res.Header.Set("server", envoyconf.ServerName)
	if h.altSvc != "" && r.Protocol != "HTTP/3" {
		res.Header.Set("alt-svc", h.altSvc)
	}
	return res
}

func (h *handler) route(r *message.Request) *message.Response {
	r.OriginalAuthority, r.OriginalTarget = r.Authority, r.Target
	h.describeClient(r)
	switch {
	case r.Method == http.MethodConnect || r.Target == "*":
		return noRoute(r)
	case !h.normalize(r):
		return badRequest(r)
	case r.Upgrade != "" && r.Upgrade != "websocket":
		return r.Reply(http.StatusForbidden, "")
	}
	q := query{Request: r, listener: h}
	if q.path, _, _ = strings.Cut(r.Target, "?"); h.fixed != nil {
		return h.fixed.serve(q)
	}
	if h.table.unsupported.Load() {
		return unavailable.serve(q)
	}
	host := h.table.hostFor(r.Authority)
	if host == nil {
		return noRoute(r)
	}
	e := host.find(q)
	if e == nil {
		return noRoute(r)
	}
	r.Route = &e.info
	res := e.action.serve(q)
	for _, name := range host.removed {
		res.Header.Del(name)
	}
	if len(e.headers) > 0 && !r.IsGRPC() {
		for _, f := range e.headers {
			res.Header.Set(f.Name, f.Value)
		}
	}
	return res
}

func noRoute(r *message.Request) *message.Response { return r.Fail("NR", http.StatusNotFound, "") }

func badRequest(r *message.Request) *message.Response {
	res := r.Fail("DPE", http.StatusBadRequest, "")
	res.Disconnect = true
	return res
}

// Finish implements message.Handler.
func (h *handler) Finish(r *message.Request, res *message.Response) {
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
