package server

import (
	"context"

	"supercluster/api/keyspace"
)

// RunWithoutListeners is Run for the server of a group, which serves only forwarded calls and the keys of its hosts.
func (s *Server) RunWithoutListeners(ctx context.Context) {
	defer s.logins.Close()
	<-ctx.Done()
	close(s.stopping)
}

// Keys returns the keys, leases and locks of this server's store.
func (s *Server) Keys() *keyspace.Keys { return s.keys }
