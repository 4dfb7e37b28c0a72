package server

import (
	"context"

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

// EachProxy calls [native.API.EachProxy].
func (s *Server) EachProxy(ctx context.Context, visit func(*pb.Proxy)) (silent []string) {
	return s.native.EachProxy(ctx, visit)
}

// askPeers lets a service that is created before the native API call the other nodes through it.
func (s *Server) askPeers(ctx context.Context, method uint8, question []byte, take func(answer []byte) error) []string {
	return s.native.AskAllPeers(ctx, method, question, take)
}
