package server

import (
	"errors"
	"io"
	"net/http"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// subscribePath is the path of Subscribe.
const subscribePath = "/api/v1/subscribe"

// subscribeHTTP serves Subscribe as newline-delimited JSON. It reads the body only after the caller
// has been admitted.
func (s *Server) subscribeHTTP(w http.ResponseWriter, r *http.Request, h *httpCall) {
	s.serveLines(w, r, h, pb.SubscriptionService_Subscribe_FullMethodName, func(req proto.Message) error {
		if query, err := parseQuery(r.URL.RawQuery); err != nil || len(query) > 0 {
			return fault.New(fault.Invalid, "%s takes no query parameters", subscribePath).WithHint("send all fields in the JSON body")
		}
		return decodeBody(r.Body, req)
	})
}

// decodeBody reads a JSON request as the gateway does.
func decodeBody(body io.Reader, req proto.Message) error {
	var (
		explained decodeError
		tooLarge  *http.MaxBytesError
	)
	switch err := jsonForm.NewDecoder(body).Decode(req); {
	case err == nil || errors.Is(err, io.EOF):
		return nil
	case errors.As(err, &explained):
		return explained.fault
	case errors.As(err, &tooLarge):
		return fault.New(fault.TooLarge, "the request body exceeds %s", fault.Size(maxBody))
	default:
		return fault.Wrap(fault.Invalid, err, "cannot decode the request: %v", err)
	}
}
