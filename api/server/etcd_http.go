package server

import (
	"context"
	"errors"
	"io"
	"math"
	"net/http"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"supercluster/api/authn"
	"supercluster/api/etcd"
	"supercluster/api/etcd/gateway"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
)

// etcdHandler serves the JSON gateway and the probes of the etcd listener.
type etcdHandler struct {
	s      *Server
	routes gateway.Routes
	probes *etcd.Probes
	// headers holds the rules by which headers become metadata. As in etcd, they include the prefix Grpc-Metadata-.
	headers *runtime.ServeMux
}

func (s *Server) newEtcdHandler() http.Handler {
	h := &etcdHandler{
		s: s, routes: gateway.Routes{}, headers: runtime.NewServeMux(runtime.WithLegacyHeaderMatching()),
		probes: s.etcd.api.Probes(func() bool { return len(s.notReady()) == 0 }),
	}
	for method := range s.etcd.rows {
		h.routes.Add(method)
	}
	return &entry{
		s: s, protocol: protocolEtcd, inspect: h.inspect, exempt: h.serveWithoutMethod, serve: h.serve,
		reject: func(x httpExchange, err error) { rejectEtcd(x.w, status.ToGRPC(err)) }, // with its reason, for which etcd has no error
	}
}

// inspect leaves the token to serve, which turns the headers into metadata.
func (h *etcdHandler) inspect(r *http.Request) inspection {
	in := inspection{url: r.URL, header: r.Header}
	if len(r.Header.Values("Origin")) > 0 { // browsers send it with every POST, and this port serves no pages
		in.foreign = fault.New(fault.Denied, "web pages may not call the etcd API")
	} else if r.TLS == nil { // with TLS, the certificate already rules out a foreign host name
		_, in.foreign = h.s.guard.Check(r)
	}
	return in
}

// serveWithoutMethod answers the probes, and requests that match no route.
func (h *etcdHandler) serveWithoutMethod(x httpExchange) (served bool) {
	if h.probes.Serves(x.r.URL.Path) {
		h.probes.ServeHTTP(x.w, x.r)
		return true
	}
	_, found := h.routes.Find(x.w, x.r)
	return !found
}

func rejectEtcd(w http.ResponseWriter, err error) {
	w.Header().Set("Connection", "close") // the response does not wait for the body
	gateway.WriteError(w, err)
}

func (h *etcdHandler) serve(ctx context.Context, x httpExchange) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w, r, call := x.w, x.r, x.call
	route, _ := h.routes.Find(w, r)
	ctx, err := runtime.AnnotateIncomingContext(ctx, h.headers, r, route.Method)
	if err == nil && authn.Unauthenticated(r.TLS) {
		md, _ := metadata.FromIncomingContext(ctx)
		err = h.s.requireEtcdCredential(ctx, route.Method, md)
	}
	if err != nil {
		rejectEtcd(w, err)
		return
	}
	row := h.s.etcd.rows[route.Method]
	if route.Streams() { // its handler bounds each write
		stream := &etcdStream{Call: gateway.NewCall(x.conn, r, route, row.MaxBytes), ctx: ctx}
		err := h.s.serveStream(row, stream, call, h.s.etcd.streams[route.Method])
		if err != nil && call.identified {
			stream.Discard()
		}
		stream.End(err, h.s.cfg.Limits.SendTimeout)
		return
	}
	unary, size := gateway.NewCall(w, r, route, row.MaxBytes), 0
	resp, err := h.s.serveUnary(ctx, h.s.etcd.unaries[route.Method], func(e *envelope) error {
		err := receiveJSON(unary, e)
		size = e.size
		return err
	}, call)
	if err != nil && call.identified {
		unary.Discard()
	}
	// A method with a lower limit stops reading before it is known whether the message is this large.
	if size > maxEtcdMessage && row.MaxBytes >= etcd.MaxRequestBytes && errors.Is(err, rpctypes.ErrGRPCRequestTooLarge) {
		err = errEtcdMessageSize
	}
	message, _ := resp.(proto.Message)
	unary.Respond(message, err)
}

// errEtcdMessageSize is gRPC's rejection of a message, which etcd's gateway passes on.
var errEtcdMessageSize = grpcstatus.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d)", maxEtcdMessage)

// receiveJSON reads the next message of a call. Like the codec, it leaves a bad one to the chain.
func receiveJSON(call *gateway.Call, e *envelope) error {
	m := e.msg.(proto.Message)
	switch err := call.Receive(m); {
	case errors.Is(err, io.EOF):
		return err
	case errors.Is(err, gateway.ErrTooLarge):
		e.size = math.MaxInt32
	default:
		e.size, e.err = proto.Size(m), err
	}
	return nil
}

// etcdStream is a stream of the JSON gateway as a grpc.ServerStream.
type etcdStream struct {
	*gateway.Call
	ctx context.Context
}

func (s *etcdStream) Context() context.Context   { return s.ctx }
func (s *etcdStream) SendMsg(m any) error        { return s.Send(m.(proto.Message)) }
func (s *etcdStream) RecvMsg(m any) error        { return receiveJSON(s.Call, m.(*envelope)) }
func (*etcdStream) SetHeader(metadata.MD) error  { return nil }
func (*etcdStream) SendHeader(metadata.MD) error { return nil }
func (*etcdStream) SetTrailer(metadata.MD)       {}
