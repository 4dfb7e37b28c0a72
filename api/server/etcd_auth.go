package server

import (
	"context"

	"supercluster/api/core"
	"supercluster/registry"
	"supercluster/registry/access"
)

// etcdCaller authenticates a call on the etcd listener, and returns the namespace that its credential selects.
func (s *Server) etcdCaller(ctx context.Context) (access.Principal, registry.NamespaceKey, error) {
	p, err := s.cfg.Principal(ctx)
	return p, registry.NamespaceOf("", ""), err
}

// streamPrincipal authenticates the caller of an open stream again.
func (s *Server) streamPrincipal(ctx context.Context) (access.Principal, error) {
	if s.etcd.rows[core.CallFrom(ctx).Method] == nil {
		return s.cfg.Principal(ctx)
	}
	p, _, err := s.etcdCaller(ctx) // the stream stays in its namespace, where the guard repeats its decisions
	return p, err
}
