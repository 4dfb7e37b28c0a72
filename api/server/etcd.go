package server

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/tap"

	"supercluster/api/authn"
	"supercluster/api/etcd"
	"supercluster/api/etcd/etcdauth"
	"supercluster/api/etcd/snapshotfile"
	"supercluster/api/portshare"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
)

const (
	// maxEtcdMessage is the size above which etcd leaves the rejection of a request to gRPC.
	maxEtcdMessage = etcd.MaxRequestBytes + 512<<10
	// maxEtcdStreams exceeds the default limit on watches, so that the calls that wait for locks leave room on
	// their connection for those that release them.
	maxEtcdStreams = 8192
)

// etcdListener is the state of the etcd listener. Its methods are not served on any other listener.
type etcdListener struct {
	methodTable
	api  *etcd.API
	auth *etcdauth.Authenticator
	// stopping is closed when the listener begins to stop, which is before the native listeners do.
	stopping chan struct{}
}

// createEtcd creates the etcd API and registers its services.
func (s *Server) createEtcd() (err error) {
	e := &s.etcd
	e.methodTable, e.stopping = newMethodTable(), make(chan struct{})
	store, _ := s.cfg.Region.(etcd.Region)
	if e.api, err = etcd.New(etcd.Config{
		Core: s.core, Region: store, Views: s.cfg.Views, Keys: s.keys, Stopping: e.stopping, Log: s.log,
		ExportUsers: func(ctx context.Context, file *snapshotfile.File) error { return e.auth.Export(ctx, file) },
	}); err != nil {
		return err
	}
	for _, svc := range e.api.Services() {
		s.registerIn(&e.methodTable, svc)
	}
	s.createEtcdAuth()
	health := &grpc_health_v1.Health_ServiceDesc
	s.registerIn(&e.methodTable, rpc.Service{
		Desc: health, Impl: healthService{s: s, table: &e.methodTable, stopping: e.stopping}, Methods: externalRows(health.ServiceName),
	})
	return nil
}

// RunEtcd serves the etcd API on a listener until ctx ends, and then lets its calls finish. It owns the
// listener. It may be called once, while Run runs.
func (s *Server) RunEtcd(ctx context.Context, l net.Listener) error {
	if _, ok := s.cfg.Region.(etcd.Region); !ok {
		return errors.Join(fault.New(fault.Unsupported, "this node does not serve keys and leases"), l.Close())
	}
	var config *tls.Config
	if s.cfg.TLS != nil {
		config = adjustedTLS(s.cfg.TLS, etcdTLS)
	}
	port := portshare.New(s.limitHTTP(l), config, handshakeTimeout)
	grpcServer, httpServer := s.etcd.newServer(s.etcdOptions()), portshare.Configure(s.newHTTPServer(s.newEtcdHandler()))
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return servingEnded(port.Run(groupCtx)) })
	group.Go(func() error { return servingEnded(grpcServer.Serve(port.GRPC())) })
	group.Go(func() error { return servingEnded(httpServer.Serve(port.HTTP())) })
	group.Go(func() error {
		<-groupCtx.Done()
		close(s.etcd.stopping)
		return drain(ctx, grpcServer, httpServer)
	})
	if err := group.Wait(); err != nil && ctx.Err() == nil {
		return err
	}
	return nil
}

func etcdTLS(c *tls.Config) {
	allowTLS12(c)
	c.NextProtos = portshare.Protocols()
}

func (s *Server) etcdOptions() []grpc.ServerOption {
	options := append(transportOptions(),
		grpc.MaxRecvMsgSize(maxEtcdMessage), grpc.MaxConcurrentStreams(maxEtcdStreams), grpc.ForceServerCodecV2(newCodec(nil)))
	if s.cfg.TLS == nil {
		return options
	}
	return append(options, grpc.Creds(authn.LimitUnauthenticated(portshare.Credentials())),
		grpc.InTapHandle(func(ctx context.Context, call *tap.Info) (context.Context, error) {
			if authn.ClientCertificate(ctx) != nil {
				return ctx, nil
			}
			return ctx, s.requireEtcdCredential(ctx, call.FullMethodName, call.Header)
		}))
}

// requireEtcdCredential rejects a call of a TLS client without a certificate, before its request is read,
// unless it has a token or its method is public. The error is for the client.
func (s *Server) requireEtcdCredential(ctx context.Context, method string, md metadata.MD) error {
	r := s.etcd.rows[method]
	if len(md[rpctypes.TokenFieldNameGRPC])+len(md[authn.Authorization]) > 0 || r != nil && r.Public {
		return nil
	}
	s.failures.Count(ctx, authn.ReasonMissing)
	if r != nil {
		s.auditCall(ctx, newCall(r, nil), authn.NoCredentialError())
	} else {
		s.auditRejection(ctx, newCall(&row{etcd: true}, nil), method, authn.NoCredentialError())
	}
	return rpctypes.ErrGRPCUserEmpty
}
