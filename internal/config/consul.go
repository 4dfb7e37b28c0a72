package config

// Consul configures the Consul API.
type Consul struct {
	Enabled         bool
	BlockingQueries int
}

func consulFields() []Field {
	return []Field{
		boolean("consul.enabled", "consul-enabled", "Serve Consul's HTTP API at /v1/ on the HTTP listener.", func(s *Server) *bool { return &s.Consul.Enabled }),
		number("consul.blocking-queries", "consul-blocking-queries", "Maximum concurrent blocking queries of the Consul API for each principal.", func(s *Server) *int { return &s.Consul.BlockingQueries }),
	}
}
