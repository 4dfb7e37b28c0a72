package config

import (
	"maps"
	"slices"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"

	"supercluster/proxy/internal/upstream"
	"supercluster/xds/resources"
)

// warmTimeout bounds the wait for clusters. After 5 s, a server would send their routes as 503 responses.
const warmTimeout = 4 * time.Second

// clusterUpdate is a response whose clusters are not all warm.
type clusterUpdate struct {
	*update
	deadline time.Time
	staged   []stagedCluster
	warming  map[string]bool
}

// stagedCluster is a cluster that has not been applied.
type stagedCluster struct {
	resource           *resource
	message            *clusterv3.Cluster
	secrets, endpoints []key
}

func (s *state) stageClusters(u *update) {
	s.clusterUpdate = &clusterUpdate{update: u, deadline: time.Now().Add(warmTimeout), warming: map[string]bool{}}
	for _, r := range u.GetResources() {
		c := stagedCluster{resource: r, message: &clusterv3.Cluster{}}
		if err := r.GetResource().UnmarshalTo(c.message); err != nil {
			s.reject(u, r, err)
			continue
		}
		eds, secrets := upstream.Needs(c.message)
		if c.secrets = keysOf(resources.Secret, secrets...); eds {
			c.endpoints = keysOf(resources.Endpoint, r.GetName())
		}
		u.held = append(u.held, c.secrets...)
		s.clusterUpdate.staged = append(s.clusterUpdate.staged, c)
	}
	s.acquire(u.held)
	for _, name := range u.GetRemovedResources() {
		s.to.Clusters.Remove(name)
		s.forget(key{resources.Cluster, name})
	}
}

func (s *state) advanceClusters() {
	u := s.clusterUpdate
	if u == nil {
		return
	}
	late := time.Now().After(u.deadline)
	u.staged = slices.DeleteFunc(u.staged, func(c stagedCluster) bool {
		// The previous version keeps serving until the secrets of the new one have arrived.
		due := late || s.subs[resources.Cluster].have[c.resource.GetName()] == nil || !s.awaits(c.secrets)
		if due {
			s.putCluster(u, c)
		}
		return due
	})
	maps.DeleteFunc(u.warming, func(name string, _ bool) bool { return s.to.Clusters.Warm(name) })
	if late || len(u.staged)+len(u.warming) == 0 {
		s.answer(u.update)
		s.clusterUpdate = nil
	}
}

func (s *state) putCluster(u *clusterUpdate, c stagedCluster) {
	if !s.subs[resources.Cluster].has(c.resource) {
		if err := s.to.Clusters.Put(c.message); err != nil {
			s.reject(u.update, c.resource, err)
			return
		}
	}
	s.keep(resources.Cluster, c.resource)
	s.refer(key{resources.Cluster, c.resource.GetName()}, slices.Concat(c.secrets, c.endpoints))
	u.warming[c.resource.GetName()] = true
}
