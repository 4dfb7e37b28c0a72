package config

import "time"

// Mesh configures the workload certificates that this node issues.
type Mesh struct{ LeafTTL time.Duration }

func meshFields() []Field {
	return []Field{
		duration("mesh.leaf-ttl", "mesh-leaf-ttl", "Lifetime of workload certificates, from 2s to 168h. They are renewed at half-life, so the mesh outlasts an outage of all servers by at least half of it.", func(s *Server) *time.Duration { return &s.Mesh.LeafTTL }),
	}
}

func (c *checker) mesh() {
	if ttl := c.server.Mesh.LeafTTL; ttl < 2*time.Second || ttl > 7*24*time.Hour {
		c.problem("mesh.leaf-ttl", "%s is not between 2s and 168h", ttl)
	}
}
