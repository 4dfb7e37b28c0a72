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
	"supercluster/api/core"
	"supercluster/api/etcd"
	"supercluster/api/etcd/gateway"
	"supercluster/api/origin"
	"supercluster/api/status"
	"supercluster/internal/fault"
	"supercluster/registry/access"
)

// etcdHandler serves the JSON gateway and the probes of the etcd listener.
type etcdHandler struct {
	s      *Server
	guard  *origin.Guard
	routes gateway.Routes
	probes *etcd.Probes
	// headers holds the rules by which headers become metadata.
	headers *runtime.ServeMux
}

func (s *Server) newEtcdHandler() http.Handler {
	h := &etcdHandler{
		s: s, guard: s.newGuard(), routes: gateway.Routes{}, headers: runtime.NewServeMux(),
		probes: s.etcd.api.Probes(func() bool { return len(s.notReady()) == 0 }),
	}
	for method := range s.etcd.rows {
		h.routes.Add(method)
	}
	return h
}

func (h *etcdHandler) ServeHTTP(conn http.ResponseWriter, r *http.Request) {
	call := &httpCall{requestID: cleanRequestID(r.Header.Get(requestIDHeader)), header: r.Header, etcd: true}
	if call.requestID == "" {
		call.requestID = core.MintRequestID()
	}
	header := conn.Header()
	header.Set("X-Request-Id", call.requestID)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	w := newDeadlineWriter(conn, h.s.cfg.Limits.RequestTimeout)
	ctx, cancel := context.WithCancel(h.s.withCredentials(context.WithValue(r.Context(), httpCallKey{}, call), conn, r, nil))
	defer cancel()
	if h.probes.Serves(r.URL.Path) {
		h.probes.ServeHTTP(w, r)
		return
	}
	route, ok := h.routes.Find(w, r)
	if !ok {
		return
	}
	ctx, err := h.accept(ctx, r, route.Method, call.requestID)
	if err != nil {
		header.Set("Connection", "close") // the response does not wait for the body
		gateway.WriteError(w, err)
		return
	}
	row := h.s.etcd.rows[route.Method]
	if route.Streams() { // its handler bounds each write
		stream := &etcdStream{Call: gateway.NewCall(conn, r, route, row.MaxBytes), ctx: ctx}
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

// accept makes the checks that need no body, and returns the context of the call. Its error is for the client.
func (h *etcdHandler) accept(ctx context.Context, r *http.Request, method, requestID string) (context.Context, error) {
	err := authn.CheckURL(r.URL)
	switch {
	case err != nil:
		h.s.failures.Count(ctx, authn.ReasonURL)
	case len(r.Header.Values("Origin")) > 0: // browsers send it with every POST, and this port serves no pages
		err = fault.New(fault.Denied, "web pages may not call the etcd API")
	case r.TLS == nil: // with TLS, the certificate already rules out a foreign host name
		_, err = h.guard.Check(r)
	}
	if err != nil {
		h.s.auditHTTP(ctx, r, requestID, access.Principal{}, err)
		return nil, status.ToGRPC(err) // with its reason, for which etcd has no error
	}
	ctx, err = runtime.AnnotateIncomingContext(ctx, h.headers, r, method)
	if err != nil || !authn.Unauthenticated(r.TLS) {
		return ctx, err
	}
	md, _ := metadata.FromIncomingContext(ctx)
	return ctx, h.s.requireEtcdCredential(ctx, method, md)
}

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
