package config

import "time"

// Consul configures the Consul API.
type Consul struct {
	Enabled         bool
	BlockingQueries int
	DeadNodeTimeout time.Duration
}

func consulFields() []Field {
	return []Field{
		boolean("consul.enabled", "consul-enabled", "Serve Consul's HTTP API at /v1/ on the HTTP listener.", func(s *Server) *bool { return &s.Consul.Enabled }),
		number("consul.blocking-queries", "consul-blocking-queries", "Maximum concurrent blocking queries of the Consul API for each principal.", func(s *Server) *int { return &s.Consul.BlockingQueries }),
		duration("consul.dead-node-timeout", "consul-dead-node-timeout", "How long the node of a dead Consul agent stays in the catalog, at least 1m; 0s keeps it.", func(s *Server) *time.Duration { return &s.Consul.DeadNodeTimeout }),
	}
}
