package router

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/forward"
	"supercluster/proxy/internal/inbound"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/stats"
	"supercluster/proxy/internal/upstream"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
	"supercluster/xds/routing"
)

// The values of resources.FailureHeader. Only with the first is it certain that the application has not received the request.
const failedToConnect, failedInFlight = "connect", "reset"

// toApplication repeats a request that the application cannot have processed. The caller's proxy has the timeouts.
var toApplication = forward.Policy{Retries: 1, Backoff: time.Millisecond}

// inboundHandler serves the requests that arrive at one version of a sidecar's listener.
type inboundHandler struct {
	handler
	ports *inbound.Ports
}

// Inbound returns the ports of a sidecar's listener, and their handler. log is as in inbound.Env.
func (t *Table) Inbound(l *pb.BuiltinListener, counts *stats.Listener, log func([]byte)) (*inbound.Ports, message.Handler, error) {
	ports, err := inbound.New(l.GetInbound(), inbound.Env{Stats: t.stats, Log: log, Serve: t.application})
	return ports, &inboundHandler{handler{table: t, settings: l.GetSettings(), counts: counts}, ports}, err
}

// application implements inbound.Env.Serve.
func (t *Table) application(p *pb.BuiltinInboundPort, access *pb.BuiltinCallerAccess, scope *filter.Scope) (_ filter.Next, err error) {
	if p.GetUnavailable() != "" {
		return answer{http.StatusServiceUnavailable, p.GetUnavailable()}.serve, nil
	}
	var filters []filter.Filter
	if access.GetRequests() != nil {
		filters, err = t.build(&pb.BuiltinPolicies{Access: access.GetRequests()}, scope)
	}
	if access.GetAppendPeer() {
		filters = slices.Insert(filters, 0, appendPeer)
	}
	return filter.Chain(filters, func(r *message.Request) *message.Response { return t.sendToApplication(r, p) }), err
}

// appendPeer tells an authorization service the address of a caller with a certificate, who can send any x-forwarded-for.
func appendPeer(r *message.Request, next filter.Next) *message.Response {
	if caller := r.Conn.Caller.(*inbound.Caller); caller.ID != "" {
		appendHop(r, caller.Address)
	}
	return next(r)
}

func appendHop(r *message.Request, address string) {
	if hops := joinLines(r.Header, forwardedFor); hops != "" {
		address = hops + "," + address
	}
	r.Header.Set(forwardedFor, address)
}

func (t *Table) sendToApplication(r *message.Request, p *pb.BuiltinInboundPort) *message.Response {
	name := p.GetCluster()
	if p.GetGrpcCluster() != "" && (r.IsGRPC() || strings.HasPrefix(r.Header.Get("content-type"), "application/grpc;")) {
		name = p.GetGrpcCluster()
	}
	if p.GetTransparent() && r.Header.Get(forwardedFor) == "" { // the address that it would have seen without a sidecar
		r.Header.Set(forwardedFor, r.Conn.Caller.(*inbound.Caller).Address)
	}
	cluster := t.clusters.Get(name)
	if cluster == nil {
		return unreached(r.FailBecause(upstream.ErrNoCluster, "NC", http.StatusServiceUnavailable, ""))
	}
	r.SetIdleTimeout(0)
	if err := switchIfOffered(r, cluster); err != nil {
		return r.Aborted(err)
	}
	res := forward.Send(r, forward.Destination{Cluster: cluster}, &toApplication)
	switch flag := r.Failure[strings.LastIndexByte(r.Failure, ',')+1:]; {
	case !res.Local:
		res.Header.Del(resources.FailureHeader)
	case flag == "UF":
		return unreached(res)
	case flag == "UC" || flag == "UR":
		res.Header.Add(resources.FailureHeader, failedInFlight)
	}
	return res
}

// unreached makes the caller try another instance. One that connects through a TCP proxy does so only with a new connection.
func unreached(res *message.Response) *message.Response {
	res.Header.Add(resources.FailureHeader, failedToConnect)
	res.Disconnect, res.Leave = true, true
	return res
}

// Serve implements message.Handler.
func (h *inboundHandler) Serve(r *message.Request) *message.Response {
	res := h.respond(r)
	if res.Header.Get("date") == "" {
		res.Header.Add("date", date())
	}
	return res
}

func (h *inboundHandler) respond(r *message.Request) *message.Response {
	r.Client, r.Listener = r.Conn.Remote, h.settings.GetName()
	caller, _ := r.Conn.Caller.(*inbound.Caller)
	grant := h.ports.Grant(caller)
	switch {
	case grant == nil:
		return unreached(answer{http.StatusServiceUnavailable, "the instance no longer has this port\n"}.serve(r))
	case r.Method == http.MethodConnect || r.Target == "*":
		return noRoute(r)
	case !normalizeCall(r, grant.Port):
		return badRequest(r)
	case r.Upgrade != "" && r.Upgrade != message.WebSocket && !grant.Port.Tunnels(r.Upgrade):
		return r.Reply(http.StatusForbidden, "")
	case r.Offer != "" && !grant.Port.Tunnels(r.Offer):
		r.Offer = ""
	}
	describeCaller(r, caller)
	verdict := grant.Decide(r)
	verdict.BeginRequest(r)
	switch {
	case !verdict.Allowed():
		res := r.Reply(http.StatusForbidden, "RBAC: access denied")
		res.Leave = caller.ID == "" && grant.Port.Strict() // it was opened before
		res.Disconnect = res.Leave
		return res
	case strings.ContainsFunc(r.Method, func(c rune) bool { return (c < 'A' || c > 'Z') && c != '_' && c != '-' }):
		return r.Reply(http.StatusBadRequest, "invalid method\n") // see resources.InvalidMethods
	}
	return grant.Serve(r)
}

// normalizeCall gives a request the path that intentions see and the application receives, and reports whether it is valid.
func normalizeCall(r *message.Request, p *inbound.Port) bool {
	if !p.GetTransparent() { // otherwise a signature may cover the host
		r.Authority = routing.NormalizeAuthority(r.Authority)
	}
	if !p.GetKeepHeaderCase() {
		r.Spellings = nil
	}
	if !forwardableHost(r.Authority) || !routing.ValidTarget(r.Target) {
		return false
	}
	target, _, ok := routing.NormalizeTarget(r.Target, routing.Slashes{})
	if sent, _, _ := strings.Cut(r.Target, "?"); target != r.Target && strings.Contains(sent, ";") {
		target, _ = ir.NormalizedPath(sent) // unlike an edge, a sidecar leaves /..;/ as it is
		target += r.Target[len(sent):]
	}
	r.Target, r.OriginalTarget, r.OriginalAuthority = target, target, r.Authority
	r.Path, _, _ = strings.Cut(target, "?")
	return ok
}

// forwardableHost is routing.ValidAuthority where the host selects nothing. Some clients send fd00::1:8080, or an escaped path.
func forwardableHost(authority string) bool {
	return authority != "" && httpguts.ValidHostHeader(authority)
}

// describeCaller replaces the headers that the application would attribute to a proxy.
func describeCaller(r *message.Request, caller *inbound.Caller) {
	forbidden := forbiddenInMesh
	if caller.ID == "" {
		forbidden = forbiddenInPlaintext
	}
	r.Header = slices.DeleteFunc(r.Header, forbidden)
	if r.MayHaveTrailers() {
		r.DropTrailers(forbidden)
	}
	if caller.ID == "" {
		appendHop(r, caller.Address)
		r.Header.Add(forwardedProto, "http")
		r.Header.Add(externalAddress, caller.Address)
	} else {
		r.Header.Add(forwardedCert, caller.Identity)
	}
	if r.Header.Get(forwardedProto) == "" {
		r.Header.Set(forwardedProto, "https")
	}
	if r.Header.Get(requestID) == "" {
		r.Header.Set(requestID, newRequestID())
	}
}

// envoyControls are the headers with which a caller could change the retries and timeouts of an Envoy behind the sidecar.
var envoyControls = []string{
	"internal", "retry-on", "retry-grpc-on", "max-retries", "retriable-status-codes", "retriable-header-names", "hedge-on-per-try-timeout",
	"upstream-rq-timeout-ms", "upstream-rq-per-try-timeout-ms", "upstream-rq-timeout-alt-response", "expected-rq-timeout-ms",
	"upstream-alt-stat-name", "force-trace", "ip-tags", "original-url",
}

func forbiddenInMesh(f message.Field) bool {
	if control, ok := strings.CutPrefix(f.Name, "x-envoy-"); ok {
		return slices.Contains(envoyControls, control)
	}
	return len(f.Name) == len(forwardedCert) && hyphenated(f.Name) == forwardedCert
}

func forbiddenInPlaintext(f message.Field) bool {
	if !strings.HasPrefix(f.Name, "x") {
		return false
	}
	name := hyphenated(f.Name)
	return name == forwardedCert || name == forwardedProto || strings.HasPrefix(name, "x-envoy-")
}

// hyphenated returns a header name as CGI, WSGI and PHP applications compare it.
func hyphenated(name string) string { return strings.ReplaceAll(name, "_", "-") }

// KeepsHeaderCase implements http1.CaseKeeper.
func (h *inboundHandler) KeepsHeaderCase() bool { return h.ports.KeepsHeaderCase() }

// Finish implements message.Handler.
func (h *inboundHandler) Finish(r *message.Request, res *message.Response) {
	inbound.FinishRequest(r, res)
	h.handler.Finish(r, res)
}
