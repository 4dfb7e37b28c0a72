package server

import (
	"context"

	"supercluster/api/core"
	"supercluster/api/etcd/etcdauth"
	"supercluster/api/internal/inventory"
	"supercluster/internal/base/election"
	"supercluster/registry"
	"supercluster/registry/access"
)

// createEtcdAuth creates the authenticator of the etcd listener, and registers its Auth service.
func (s *Server) createEtcdAuth() {
	s.etcd.auth = etcdauth.New(etcdauth.Config{
		ElectionTimeout: election.Of(s.cfg.Region).Duration(),
		Core:            s.core, Native: s.principal, HeaderFor: s.etcd.api.LatestFor, Failures: s.failures,
		CheckUser: s.cfg.CheckEtcdUser,
	})
	s.inventories[inventory.Etcd] = s.etcd.auth.Inventory()
	s.registerIn(&s.etcd.methodTable, s.etcd.auth.Service())
}

// etcdCaller authenticates a call on the etcd listener, and returns the namespace that its credential selects.
func (s *Server) etcdCaller(ctx context.Context) (access.Principal, registry.NamespaceKey, error) {
	caller, err := s.etcd.auth.Authenticate(ctx)
	return caller.Principal, caller.Namespace, err
}

// streamPrincipal authenticates the caller of an open stream again.
func (s *Server) streamPrincipal(ctx context.Context) (access.Principal, error) {
	if h, ok := ctx.Value(httpCallKey{}).(*httpCall); ok && h.again != nil {
		return h.again()
	}
	if s.etcd.rows[core.CallFrom(ctx).Method] == nil {
		return s.principal(ctx)
	}
	p, _, err := s.etcdCaller(ctx) // the stream stays in its namespace, where the guard repeats its decisions
	return p, err
}
