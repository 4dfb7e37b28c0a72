package server

import (
	"net/http"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// rejectEarly checks authorization and quota before the gateway decodes the body. The chain checks
// again and charges the quota, so a request that cannot be decoded is not charged.
func (s *Server) rejectEarly() runtime.Middleware {
	rows := s.rowsByRoute()
	return func(next runtime.HandlerFunc) runtime.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request, params map[string]string) {
			h, err := httpCallFrom(r.Context())
			if row := rows[routeOf(r)]; err == nil && row != nil {
				err = s.mayCall(r, params, row, h)
			}
			if err == nil {
				err = rejectUnusedBody(r)
			}
			if err != nil {
				writeError(w, r, err, w.Header().Get("X-Request-Id"))
				return
			}
			next(w, r, params)
		}
	}
}

// mayCall reports whether a call would be admitted. It charges only denied calls.
func (s *Server) mayCall(req *http.Request, params map[string]string, r *row, h *httpCall) error {
	ctx, c := req.Context(), newCall(r, h)
	err := s.authenticate(ctx, c)
	if err == nil {
		err = withAlternatives(s.core.MayAdmit(&c.Caller, &r.Rule), &c.Caller, &r.Rule)
	}
	if err == nil {
		return nil
	}
	c.audited.target = urlTarget(req, params)
	ctx, span := s.startSpan(ctx, c)
	return s.finish(ctx, c, span, err)
}

// routeOf gives the method and path of the API that a request came to, as the proto files write them.
func routeOf(r *http.Request) string {
	pattern, _ := runtime.HTTPPattern(r.Context())
	return r.Method + " " + strings.ReplaceAll(pattern.String(), "=*}", "}")
}

// rowsByRoute finds the rows of what can be called over HTTP.
func (s *Server) rowsByRoute() map[string]*row {
	rows := map[string]*row{}
	for full, row := range s.rows {
		name := protoreflect.FullName(strings.ReplaceAll(full[1:], "/", "."))
		method, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
		if err != nil {
			continue // a service without a description has no HTTP form either
		}
		rule, _ := proto.GetExtension(method.Options(), annotations.E_Http).(*annotations.HttpRule)
		for verb, path := range map[string]string{
			http.MethodGet: rule.GetGet(), http.MethodPut: rule.GetPut(), http.MethodPost: rule.GetPost(), http.MethodDelete: rule.GetDelete(),
		} {
			if path != "" {
				rows[verb+" "+path] = row
			}
		}
	}
	return rows
}
