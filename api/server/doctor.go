package server

import "context"

// HandleSurvey serves noderpc.Survey.
func (s *Server) HandleSurvey(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleSurvey(ctx, from, payload)
}
