package server

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"supercluster/api/internal/messagejson"
	"supercluster/api/refusal"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// jsonForm is how messages look over HTTP: the names of the proto files, defaults shown, unknown fields refused.
var jsonForm = jsonText{&runtime.JSONPb{MarshalOptions: messagejson.Options}}

// parseStrictly sets the parser of query parameters, which the gateway keeps once for the whole process: `dev` runs the
// servers of several regions in one.
var parseStrictly = sync.OnceFunc(func() { runtime.NewServeMux(runtime.SetQueryParameterParser(strictQuery{})) })

// newGateway makes the handler of /api/v1: it decodes, calls this process's own chain, and encodes.
func (s *Server) newGateway() (http.Handler, error) {
	parseStrictly()
	mux := runtime.NewServeMux(
		runtime.WithMiddlewares(trimLeaseID, s.rejectEarly()),
		runtime.WithMarshalerOption(runtime.MIMEWildcard, jsonForm),
		runtime.WithErrorHandler(gatewayError),
		runtime.WithRoutingErrorHandler(routingError),
		runtime.WithForwardResponseOption(setETag),
		runtime.WithForwardResponseOption(setReadHeaders),
		runtime.WithForwardResponseOption(protectHTTPSecret),
		runtime.WithWriteContentLength(),
		// Names of config entries may hold any character; %2F is a slash in a name like any other.
		runtime.WithUnescapingMode(runtime.UnescapingModeAllCharacters),
		// A form that posts, and a header that changes the method, are ways in for foreign pages.
		runtime.WithDisablePathLengthFallback(),
		runtime.WithDisableHTTPMethodOverride(),
		runtime.WithIncomingHeaderMatcher(func(string) (string, bool) { return "", false }),
		runtime.WithOutgoingHeaderMatcher(func(string) (string, bool) { return "", false }),
	)
	for _, svc := range s.services {
		if svc.http == nil {
			continue
		}
		if err := svc.http(context.Background(), mux, inProcess{s: s}); err != nil {
			return nil, fault.Wrap(fault.Internal, err, "cannot create the HTTP gateway")
		}
	}
	return mux, nil
}

// trimLeaseID applies trimInteger to the only integer in a path of the API.
func trimLeaseID(next runtime.HandlerFunc) runtime.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request, params map[string]string) {
		if id, ok := params["id"]; ok && strings.HasPrefix(r.URL.Path, "/api/v1/leases/") {
			params["id"] = trimInteger(id)
		}
		next(w, r, params)
	}
}

func setETag(_ context.Context, w http.ResponseWriter, msg proto.Message) error {
	if tag := etag(msg); tag != "" {
		w.Header().Set("ETag", tag)
	}
	return nil
}

// gatewayError answers what the chain or the gateway's own decoding refused.
func gatewayError(ctx context.Context, _ *runtime.ServeMux, _ runtime.Marshaler, w http.ResponseWriter, r *http.Request, err error) {
	id := ""
	if h, herr := httpCallFrom(ctx); herr == nil {
		id = h.requestID
	}
	writeError(w, r, decodeFault(err), id)
}

// decodeFault names what is wrong with a body that does not decode.
func decodeFault(err error) error {
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) {
		return bodyTooLarge()
	}
	st, ok := grpcstatus.FromError(err)
	if !ok || len(st.Details()) > 0 {
		return err
	}
	text := st.Message()
	if strings.Contains(text, "request body too large") {
		return bodyTooLarge()
	}
	if strings.Contains(text, "i/o timeout") {
		return fault.New(fault.Deadline, "timed out reading the request")
	}
	if e, ok := parseDecodeError(text); ok {
		return e
	}
	if f, ok := fault.As(status.FromGRPC(err)); ok && f.Kind == fault.Invalid {
		// protojson varies its spacing on purpose; a message for people should not.
		text = strings.ReplaceAll(strings.TrimPrefix(text, "proto:\u00a0"), "\u00a0", " ")
		return fault.Wrap(fault.Invalid, err, "%s", strings.TrimPrefix(text, "proto: ")).
			WithHint(refusal.TypesHint)
	}
	return err
}

func bodyTooLarge() error {
	return fault.New(fault.TooLarge, "the request body must not exceed %s", fault.Size(maxBody)).
		WithHint("a value must not exceed %s", fault.Size(registry.MaxConfigValue))
}

// routingError answers paths and methods that the API does not have.
func routingError(ctx context.Context, _ *runtime.ServeMux, _ runtime.Marshaler, w http.ResponseWriter, r *http.Request, code int) {
	id := ""
	if h, err := httpCallFrom(ctx); err == nil {
		id = h.requestID
	}
	switch code {
	case http.StatusMethodNotAllowed:
		body := status.NewBody(fault.New(fault.Unsupported, "method %s is not allowed for %s", r.Method, r.URL.Path).
			WithHint("the API is described at /openapi.yaml"), id)
		writeJSON(w, code, body)
	case http.StatusBadRequest:
		writeError(w, r, fault.New(fault.Invalid, "cannot parse the path %q", r.URL.Path), id)
	default:
		writeError(w, r, status.UnknownPath(r.URL.Path).
			WithHint("the API is described at /openapi.yaml"), id)
	}
}
