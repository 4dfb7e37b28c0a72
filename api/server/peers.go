package server

import (
	"context"
	"iter"

	pb "supercluster/api/gen/supercluster/v1"
)

// HandleSurvey serves noderpc.Survey.
func (s *Server) HandleSurvey(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleSurvey(ctx, from, payload)
}

// HandleTrafficHistory serves noderpc.TrafficHistory.
func (s *Server) HandleTrafficHistory(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleTrafficHistory(ctx, from, payload)
}

// AllProxies calls [native.API.AllProxies].
func (s *Server) AllProxies(ctx context.Context) iter.Seq[*pb.Proxy] { return s.native.AllProxies(ctx) }

// askPeers lets a service that is created before the native API call the other nodes through it.
func (s *Server) askPeers(ctx context.Context, method uint8, question []byte, take func(answer []byte) error) []string {
	return s.native.AskAllPeers(ctx, method, question, take)
}
