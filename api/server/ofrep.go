package server

import (
	"net/http"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/ofrep"
	"supercluster/registry/access"
)

// newOFREP returns the handler of /ofrep, whose calls pass through the chain like those of the
// gateway.
func (s *Server) newOFREP() http.Handler {
	return &ofrep.Handler{Flags: pb.NewFlagServiceClient(inProcess{s: s}), Admit: s.admitOFREP, Challenge: challenge}
}

func (s *Server) admitOFREP(r *http.Request, method string) (access.Principal, error) {
	h, err := httpCallFrom(r.Context())
	if err != nil {
		return access.Principal{}, err
	}
	// The query and If-None-Match belong to OFREP. They are not options of the method.
	h.query, h.header = "", h.header.Clone()
	h.header.Del("If-None-Match")
	if err := s.mayCall(r, nil, s.rows[method], h); err != nil {
		return access.Principal{}, err
	}
	return s.principal(r.Context())
}
