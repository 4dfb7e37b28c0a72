package config

// XDS bounds the streams over which this node configures proxies and gRPC clients.
type XDS struct {
	// MaxStreams is 0 if the limit follows from the file limit of the process.
	MaxStreams    int
	NewStreamRate int
	Rebalance     bool
}

func xdsFields() []Field {
	return []Field{
		number("xds.max-streams", "xds-max-streams", "Maximum concurrent xDS streams on this node; further ones are rejected with a retryable error. 0 selects 20000, or as many as the open-file limit allows.", func(s *Server) *int { return &s.XDS.MaxStreams }),
		number("xds.new-stream-rate", "xds-new-stream-rate", "Maximum new xDS streams per second on this node; further ones wait for their turn.", func(s *Server) *int { return &s.XDS.NewStreamRate }),
		boolean("xds.rebalance", "xds-rebalance", "Move Envoys to other nodes gradually when this node has clearly more than its share of them, for example after a restart.", func(s *Server) *bool { return &s.XDS.Rebalance }),
	}
}

func (c *checker) xds() {
	x := c.server.XDS
	if x.MaxStreams < 0 {
		c.problem("xds.max-streams", "must be at least 0, got %d", x.MaxStreams)
	}
	if x.NewStreamRate < 1 {
		c.problem("xds.new-stream-rate", "must be at least 1, got %d", x.NewStreamRate)
	}
}
