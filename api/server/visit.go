package server

import (
	"cmp"
	"context"
	"net/http"

	"supercluster/api/consul/endpoint"
	"supercluster/federation/failover"
	"supercluster/registry"
)

// This file admits the clients of other regions to the data of a group.

// decrypts implements visitor.Guard.Decrypts.
func (s *Server) decrypts(ctx context.Context, in registry.NamespaceKey) bool {
	other, err := s.serverFor(in)
	return err == nil && other.cfg.SecretParts.Ring != nil && other.cfg.SecretParts.Ring.Status(ctx).Sealed == nil
}

// visitKey has the headers of the response to a Consul request with failover.Header.
type visitKey struct{}

func withVisit(ctx context.Context, x httpExchange) context.Context {
	if len(x.r.Header[failoverHeader]) == 0 {
		return ctx
	}
	return context.WithValue(ctx, visitKey{}, x.w.Header())
}

// guardVisit limits the agent of another region to the keys and sessions that a group stores for both regions.
func (h *consulHandler) guardVisit(
	c *call, e *endpoint.Endpoint, r *endpoint.Request, handle func(context.Context) error,
) func(context.Context) error {
	response, visits := r.HTTP.Context().Value(visitKey{}).(http.Header)
	if !visits {
		return handle
	}
	return func(ctx context.Context) error {
		visit, err := h.s.visitors.Begin(r.HTTP.Header.Get(failoverHeader), false, &c.Principal)
		if err != nil {
			return err
		}
		if err := visit.CheckConsul(e.Path, r.Namespace); err != nil {
			return err
		}
		if r.HTTP.Method == http.MethodGet && len(r.HTTP.Header[namespaceHeader]) > 0 {
			response.Set(failover.GroupHeader, visit.GroupState(ctx, r.Namespace.Tenant+"/"+r.Namespace.Namespace))
			return nil
		}
		err = handle(ctx)
		if r.HTTP.Method == http.MethodGet { // the namespace can leave the group while a query blocks
			err = cmp.Or(visit.CheckConsul(e.Path, r.Namespace), err)
		}
		return err
	}
}
