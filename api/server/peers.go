package server

import (
	"context"
	"time"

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

// HandleProxies calls [native.API.HandleProxies].
func (s *Server) HandleProxies(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleProxies(ctx, from, payload)
}

// HandleTraffic calls [native.API.HandleTraffic].
func (s *Server) HandleTraffic(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleTraffic(ctx, from, payload)
}

// HandleApplied calls [native.API.HandleApplied].
func (s *Server) HandleApplied(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleApplied(ctx, from, payload)
}

// HandleFirewall calls [native.API.HandleFirewall].
func (s *Server) HandleFirewall(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleFirewall(ctx, from, payload)
}

// HandlePreview calls [native.API.HandlePreview].
func (s *Server) HandlePreview(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandlePreview(ctx, from, payload)
}

// HandleCertificate calls [native.API.HandleCertificate].
func (s *Server) HandleCertificate(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleCertificate(ctx, from, payload)
}

// NoteBackup calls [native.API.NoteBackup].
func (s *Server) NoteBackup(at time.Time, size uint64, took time.Duration) {
	s.native.NoteBackup(at, size, took)
}

// EachProxy calls [native.API.EachProxy].
func (s *Server) EachProxy(ctx context.Context, visit func(*pb.Proxy)) (silent []string) {
	return s.native.EachProxy(ctx, visit)
}

// askPeers lets a service that is created before the native API call the other nodes through it.
func (s *Server) askPeers(ctx context.Context, method uint8, question []byte, take func(answer []byte) error) []string {
	return s.native.AskAllPeers(ctx, method, question, take)
}
