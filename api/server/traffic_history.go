package server

import "context"

// HandleTrafficHistory serves noderpc.TrafficHistory.
func (s *Server) HandleTrafficHistory(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleTrafficHistory(ctx, from, payload)
}
