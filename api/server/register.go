package server

import (
	"context"
	"crypto/tls"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"supercluster/api/authn"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
)

// unaryMethod is a registered method as this process can call it without a connection.
type unaryMethod struct {
	row  *row
	impl any
	call grpc.MethodHandler
}

// methodTable holds the services of a listener. The keys of its maps are full method names.
type methodTable struct {
	services []service
	unaries  map[string]*unaryMethod
	// streams has the handlers without the chain.
	streams map[string]func(grpc.ServerStream) error
	rows    map[string]*row
}

func newMethodTable() methodTable {
	return methodTable{unaries: map[string]*unaryMethod{}, streams: map[string]func(grpc.ServerStream) error{}, rows: map[string]*row{}}
}

// RegisterService registers a service of another package, such as xDS, with its rows from
// externalServices. A method without a row is denied to every caller and makes Run fail.
func (s *Server) RegisterService(desc *grpc.ServiceDesc, impl any) {
	s.register(rpc.Service{Desc: desc, Impl: impl, Methods: externalRows(desc.ServiceName)})
}

// register adds a service to the native listeners.
func (s *Server) register(svc rpc.Service) { s.registerIn(&s.methodTable, svc) }

// registerIn puts every method of a service behind the chain.
func (s *Server) registerIn(t *methodTable, svc rpc.Service) {
	desc, impl := svc.Desc, svc.Impl
	wrapped := *desc
	wrapped.Methods = make([]grpc.MethodDesc, len(desc.Methods))
	for i, m := range desc.Methods {
		u := &unaryMethod{row: s.addRow(t, svc, m.MethodName), impl: impl, call: m.Handler}
		t.unaries[u.row.fullName] = u
		wrapped.Methods[i] = grpc.MethodDesc{
			MethodName: m.MethodName,
			Handler: func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
				return s.serveUnary(ctx, u, func(e *envelope) error { return decode(e) }, nil)
			},
		}
	}
	wrapped.Streams = make([]grpc.StreamDesc, len(desc.Streams))
	for i, d := range desc.Streams {
		r, inner := s.addRow(t, svc, d.StreamName), d.Handler
		r.stream = true
		t.streams[r.fullName] = func(stream grpc.ServerStream) error { return inner(impl, stream) }
		d.Handler = func(srv any, stream grpc.ServerStream) error {
			return s.serveStream(r, stream, nil, func(stream grpc.ServerStream) error { return inner(srv, stream) })
		}
		wrapped.Streams[i] = d
	}
	t.services = append(t.services, service{desc: &wrapped, impl: impl, http: svc.HTTP})
}

// service is a registered service, its methods behind the chain.
type service struct {
	desc *grpc.ServiceDesc
	impl any
	http rpc.Routes
}

// newGRPC makes the gRPC server of a run. It is not made before, because a gRPC server starts its workers at once.
func (s *Server) newGRPC() *grpc.Server { return s.newServer(s.serverOptions()) }

func (t *methodTable) newServer(options []grpc.ServerOption) *grpc.Server {
	g := grpc.NewServer(options...)
	for _, one := range t.services {
		g.RegisterService(one.desc, one.impl)
	}
	return g
}

// GetServiceInfo lists the registered services, for reflection.
func (t *methodTable) GetServiceInfo() map[string]grpc.ServiceInfo {
	all := make(map[string]grpc.ServiceInfo, len(t.services))
	for _, one := range t.services {
		info := grpc.ServiceInfo{Metadata: one.desc.Metadata}
		for _, m := range one.desc.Methods {
			info.Methods = append(info.Methods, grpc.MethodInfo{Name: m.MethodName})
		}
		for _, d := range one.desc.Streams {
			info.Methods = append(info.Methods, grpc.MethodInfo{
				Name: d.StreamName, IsClientStream: d.ClientStreams, IsServerStream: d.ServerStreams,
			})
		}
		all[one.desc.ServiceName] = info
	}
	return all
}

// addRow records and returns the row of a method. A method without a row gets the zero rule, which
// denies every caller.
func (s *Server) addRow(t *methodTable, svc rpc.Service, name string) *row {
	r := &row{fullName: "/" + svc.Desc.ServiceName + "/" + name, Method: rpc.Method{Name: name, MaxBytes: rpc.Small}}
	if i := slices.IndexFunc(svc.Methods, func(m rpc.Method) bool { return m.Name == name }); i >= 0 {
		r.Method = svc.Methods[i]
	} else {
		s.missing = append(s.missing, r.fullName)
	}
	r.revokes = r.fullName == pb.RBACService_RevokeToken_FullMethodName || r.fullName == pb.LoginService_Logout_FullMethodName
	r.early = isEarly(r.fullName)
	r.etcd = t == &s.etcd.methodTable
	r.spare = strings.HasPrefix(r.fullName, "/envoy.service.load_stats.")
	r.proxy, r.discovery = strings.HasPrefix(r.fullName, "/envoy.service."), strings.HasPrefix(r.fullName, "/envoy.service.discovery.")
	t.rows[r.fullName] = r
	s.metrics.add(r.fullName)
	return r
}

func (s *Server) checkTable() error {
	if len(s.missing) > 0 {
		return fault.New(fault.Internal, "registered methods have no authorization row: %v", s.missing)
	}
	return nil
}

// Bounds of a connection. One message is bounded again by its method's row.
const (
	maxMessage       = 4 << 20
	maxHeaderList    = 64 << 10
	maxStreams       = 1000
	streamWorkers    = 256
	handshakeTimeout = 10 * time.Second
	windowSize       = 1 << 20
)

// public reports whether a method may be called without credentials.
func (s *Server) public(fullMethod string) bool {
	r := s.rows[fullMethod]
	return r != nil && r.Public
}

// transportOptions returns the options that all gRPC listeners have.
func transportOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.MaxRecvMsgSize(maxMessage),
		grpc.MaxHeaderListSize(maxHeaderList),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.ConnectionTimeout(handshakeTimeout),
		// Workers keep their grown stacks from call to call; above their number each call has a goroutine of its own.
		grpc.NumStreamWorkers(streamWorkers),
		// Fixed windows: the estimator that they switch off sends a ping for each read.
		grpc.InitialWindowSize(windowSize),
		grpc.InitialConnWindowSize(windowSize),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 30 * time.Second, Timeout: 10 * time.Second}),
	}
}

func (s *Server) serverOptions() []grpc.ServerOption {
	opts := transportOptions()
	if s.cfg.TLS != nil {
		// Small first records help browsers. A gRPC client needs the whole message, and each record costs a system call.
		config := adjustedTLS(s.connections.TLS(s.cfg.TLS), func(c *tls.Config) { c.DynamicRecordSizingDisabled = true })
		opts = append(opts, authn.ServerOptions(s.connections.PaceHandshakes(credentials.NewTLS(config), handshakeTimeout), s.public, s.failures, s.auditTap)...)
	}
	opts = append(opts, s.cfg.ServerOptions...)
	if s.cfg.TLS != nil {
		opts = append(opts, grpc.ReadBufferSize(0)) // crypto/tls has a buffer for each connection already
	}
	return append(opts, grpc.ForceServerCodecV2(newCodec(s.cfg.Codec)))
}
