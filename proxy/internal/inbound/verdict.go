package inbound

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/stats"
	"supercluster/registry/intention"
	"supercluster/xds/sidecar"
)

// Verdict is one outcome of the calls on a connection. It counts and logs them.
type Verdict struct {
	count              sidecar.Count
	service, namespace string
	caller             *Caller
	calls              *stats.Calls
	log                func([]byte)
	// route leads from a request back to the verdict.
	route message.RouteInfo
}

func (l *Ports) newVerdict(c *Caller, p *Port, count sidecar.Count) *Verdict {
	v := &Verdict{count: count, service: p.GetService(), namespace: p.GetNamespace(), caller: c, log: l.env.Log}
	v.calls, v.route.Verdict = l.env.Stats.Calls(count), v
	c.conn.OnClose(v.calls.Release)
	return v
}

// Allowed reports whether the calls reach the application.
func (v *Verdict) Allowed() bool { return v.count.Outcome != sidecar.Denied }

// BeginRequest counts a request as open. FinishRequest must follow.
func (v *Verdict) BeginRequest(r *message.Request) {
	r.Route = &v.route
	v.calls.Begin(r.Start)
	if v.Allowed() {
		v.caller.active.Add(1)
	}
	if v.count.Outcome != sidecar.Allowed {
		ended := v.watch(line{Method: r.Method, Path: r.Path}, r.Start, "Downstream", "DownstreamEnd")
		r.OnFinish(func(*message.Response) { ended() })
	}
}

// FinishRequest counts a request that has ended, unless it was rejected before it had a verdict.
func FinishRequest(r *message.Request, res *message.Response) {
	if r.Route == nil {
		return
	}
	v := r.Route.Verdict.(*Verdict)
	if v.Allowed() {
		v.caller.active.Add(-1)
	}
	failed := res.Status >= http.StatusInternalServerError || res.Status == message.StatusGone
	v.calls.End(r.Start, failed || v.count.Protocol == pb.Protocol_PROTOCOL_GRPC && failedCall(r, res))
}

// failedCall reports whether a gRPC call has a status that OpenTelemetry treats as an error of the server.
func failedCall(r *message.Request, res *message.Response) bool {
	code := codes.Code(r.TrailerCode)
	if text := res.Header.Get("grpc-status"); text != "" {
		n, _ := strconv.ParseUint(text, 10, 8)
		code = codes.Code(n)
	}
	switch code {
	case codes.Unknown, codes.DeadlineExceeded, codes.Unimplemented, codes.Internal, codes.Unavailable, codes.DataLoss:
		return true
	default:
		return false
	}
}

// BeginConnection counts a TCP connection as open, until the result is called.
func (v *Verdict) BeginConnection(start time.Time) (end func()) {
	v.calls.Begin(start)
	ended := func() {}
	switch v.count.Outcome {
	case sidecar.Denied:
		ended = v.watch(line{Reason: "denied:" + v.count.Rule}, start, "Tcp", "TcpConnectionEnd")
	case sidecar.Audited:
		ended = v.watch(line{}, start, "Tcp", "TcpConnectionEnd")
	case sidecar.Allowed:
	}
	return func() {
		v.calls.End(start, false)
		ended()
	}
}

// Refuse counts a connection that is closed because it has no valid certificate. p is nil if it has selected no port.
func (l *Ports) Refuse(conn *message.Conn, p *Port, start time.Time, reason string) {
	if p == nil && len(l.all) == 0 {
		return
	}
	if p == nil {
		p = l.all[0]
	}
	count := sidecar.Count{Protocol: p.GetProtocol()}
	count.Outcome, count.Rule = sidecar.CountOf(intention.Decision{Cause: intention.ByMode})
	v := l.newVerdict(&Caller{conn: conn}, p, count)
	v.calls.Begin(start)
	v.calls.End(start, false)
	v.write(line{Event: "DownstreamEnd", Reason: reason}, start)
}

// line has the fields that an Envoy sidecar logs, in the same order.
type line struct {
	Address     string `json:"address"`
	Caller      string `json:"caller,omitempty"`
	Destination string `json:"destination"`
	Event       string `json:"event"`
	Intention   string `json:"intention"`
	Mesh        string `json:"mesh"`
	Method      string `json:"method,omitempty"`
	Namespace   string `json:"namespace"`
	Path        string `json:"path,omitempty"`
	Reason      string `json:"reason,omitempty"`
	Time        string `json:"time"`
}

// watch logs a call when the result is called, and once before that if it stays open.
func (v *Verdict) watch(l line, start time.Time, kind, lastEvent string) (ended func()) {
	open := l
	open.Event, l.Event = kind+"Periodic", lastEvent
	timer := time.AfterFunc(sidecar.OpenInterval, func() { v.write(open, start) })
	return func() {
		timer.Stop()
		v.write(l, start)
	}
}

func (v *Verdict) write(l line, start time.Time) {
	l.Address, l.Caller, l.Destination, l.Namespace = v.caller.conn.Peer.String(), v.count.Caller, v.service, v.namespace
	l.Intention, l.Mesh, l.Time = v.count.Rule, v.count.Outcome.String(), start.UTC().Format("2006-01-02T15:04:05.000Z")
	text, _ := json.Marshal(l) // it has only strings
	v.log(append(text, '\n'))
}
