package server

import (
	"context"
	"errors"
	"net"
	"net/http"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"supercluster/api/authn"
	"supercluster/api/etcd"
	"supercluster/api/etcdauth"
	"supercluster/api/keyspace"
	"supercluster/internal/fault"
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
		Core: s.core, Region: store, Views: s.cfg.Views, Keys: s.keys, Stopping: e.stopping, Log: s.log, Meter: s.cfg.Meter,
	}); err != nil {
		return err
	}
	for _, svc := range e.api.Services() {
		s.registerIn(&e.methodTable, svc)
	}
	s.createEtcdAuth()
	return nil
}

// RunEtcd serves the etcd API on a listener until ctx ends, and then lets its calls finish. It owns the
// listener. It may be called once, while Run runs.
func (s *Server) RunEtcd(ctx context.Context, l net.Listener) error {
	if _, ok := s.cfg.Region.(keyspace.Region); !ok {
		return errors.Join(fault.New(fault.Unsupported, "this node does not serve keys and leases"), l.Close())
	}
	options := append(transportOptions(), grpc.ForceServerCodecV2(newCodec(nil)))
	if s.cfg.TLS != nil {
		options = append(options, authn.ServerOptions(s.cfg.TLS, func(string) bool { return true }, s.failures, s.auditTap)...)
	}
	grpcServer := s.etcd.newServer(options)
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error {
		return servingEnded(grpcServer.Serve(limitConnections(l, s.cfg.Limits.Connections, s.log)))
	})
	group.Go(func() error {
		<-groupCtx.Done()
		close(s.etcd.stopping)
		return drain(ctx, grpcServer, s.newHTTPServer(http.NotFoundHandler()))
	})
	if err := group.Wait(); err != nil && ctx.Err() == nil {
		return err
	}
	return nil
}
