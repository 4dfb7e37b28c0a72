package accesslog

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/message"
)

// Connection describes a forwarded connection that has ended.
type Connection struct {
	Conn *message.Conn
	// Failure is Envoy's response flag, or empty.
	ServerName, Service, Endpoint, Failure string
	Start                                  time.Time
	Received, Sent                         int64
	Attempts                               int
}

// Logs is the access logs of a listener. Its methods are valid on nil. After Close, entries still reach the
// destinations that other logs keep open, so a change of the listener loses no request in flight.
type Logs struct {
	set     *Set
	loggers []*logger
	once    sync.Once
}

type logger struct {
	*pb.BuiltinLog
	requests, connections *layout
	file, collector       *queue // either may be nil
}

// Open returns nil if there is nothing to log.
func (s *Set) Open(configs []*pb.BuiltinLog) (logs *Logs, err error) {
	for _, c := range configs {
		if proto.Size(c.GetLog()) == 0 {
			continue
		}
		l := &logger{BuiltinLog: c}
		logs = cmp.Or(logs, &Logs{set: s})
		logs.loggers = append(logs.loggers, l)
		if err := l.open(s); err != nil {
			logs.Close()
			return nil, err
		}
	}
	return logs, nil
}

func (l *logger) open(s *Set) (err error) {
	c := l.GetLog()
	if l.requests, err = newLayout(c, requestFields, "{method} {path} {status}"); err != nil {
		return err
	}
	if l.connections, err = newLayout(c, connectionFields, "{client} {service}"); err != nil {
		return err
	}
	if cluster := c.GetOtlp().GetService(); cluster != "" {
		if l.collector, err = s.acquire(destination{cluster: cluster, source: l.GetSource()}); err != nil || c.GetTo() == "" {
			return err
		}
	}
	l.file, err = s.acquire(destination{path: cmp.Or(c.GetTo(), stdout)})
	return err
}

// Close releases the destinations.
func (l *Logs) Close() {
	if l == nil {
		return
	}
	l.once.Do(func() {
		for _, g := range l.loggers {
			for _, q := range []*queue{g.file, g.collector} {
				if q != nil {
					l.set.release(q)
				}
			}
		}
	})
}

// Request logs a request that has finished. It keeps no reference to its arguments.
func (l *Logs) Request(r *message.Request, res *message.Response) {
	if l == nil || r.Route != nil && r.Route.Unlogged {
		return
	}
	c := Connection{Conn: r.Conn, Service: r.Service, Endpoint: r.Endpoint, Failure: r.Failure, Start: r.Start, Received: r.Received, Sent: r.Sent}
	if r.Conn != nil && r.Conn.TLS != nil {
		c.ServerName = r.Conn.TLS.ServerName
	}
	l.write(&c, r, cmp.Or(res, noResponse))
}

// Connection logs a forwarded connection.
func (l *Logs) Connection(c Connection) {
	if l != nil {
		l.write(&c, noRequest, noResponse)
	}
}

func (l *Logs) write(c *Connection, r *message.Request, res *message.Response) {
	e := entries.Get().(*entry)
	e.Connection, e.request, e.response, e.route, e.duration = *c, r, res, cmp.Or(r.Route, noRoute), time.Since(c.Start)
	for _, g := range l.loggers {
		if g.selects(e) {
			g.write(e)
		}
	}
	*e = entry{out: e.out, scratch: e.scratch}
	entries.Put(e)
}

func (l *logger) write(e *entry) {
	if e.tenant = cmp.Or(l.GetOnlyTenant(), l.GetTenant()); l.GetShared() {
		e.tenant = cmp.Or(e.route.Tenant, e.tenant)
	}
	layout := l.requests
	if e.request == noRequest {
		layout = l.connections
	}
	if l.file != nil {
		e.out = layout.appendLine(e.out[:0], e)
		l.file.add(e.out)
	}
	if l.collector != nil {
		e.out = layout.appendRecord(e.out[:0], e)
		l.collector.add(e.out)
	}
}

func (l *logger) selects(e *entry) bool {
	tenant, namespace, only := l.GetOnlyTenant(), l.GetOnlyNamespace(), l.GetLog().GetOnly()
	switch {
	case (tenant != "" || namespace != "") && (e.route.Tenant != tenant || e.route.Namespace != namespace):
		return false
	case only == nil || only.GetStatus() == 0 && only.GetSlower() == nil && only.Percent == nil:
		return true
	}
	return only.GetStatus() != 0 && e.failed(int(only.GetStatus())) ||
		only.GetSlower() != nil && e.duration >= only.GetSlower().AsDuration() ||
		only.GetPercent() > 0 && e.sampled(only.GetPercent())
}

var serverFailures = []codes.Code{codes.Unknown, codes.DeadlineExceeded, codes.Unimplemented, codes.Internal, codes.Unavailable, codes.DataLoss}

// ServerFailure reports whether a gRPC status is the fault of the service.
func ServerFailure(code codes.Code) bool { return slices.Contains(serverFailures, code) }

func (e *entry) failed(status int) bool {
	if e.request == noRequest {
		return e.Failure != ""
	}
	code, isCall := GRPCStatus(e.request, e.response)
	return e.response.Status >= status || isCall && ServerFailure(code)
}

// sampled decides by the request ID in the same way as Envoy, so that chained proxies log the same requests.
func (e *entry) sampled(percent float64) bool {
	const million, digits = 1_000_000, 8
	n := rand.Uint64()
	if id := e.request.Header.Get("x-request-id"); len(id) >= digits {
		if parsed, err := strconv.ParseUint(id[:digits], 16, 32); err == nil {
			n = parsed
		}
	}
	return float64(n%million) < percent*million/100
}
