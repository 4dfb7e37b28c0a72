package server

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"github.com/grpc-ecosystem/grpc-gateway/v2/utilities"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"supercluster/api/compress"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/lookupjson"
	"supercluster/registry/valid"
)

const (
	lookupPath = "/api/v1/lookup/"
	// lookupCompressed is the size from which a lookup is compressed. Compressing a smaller one would cost
	// more than the rest of the request.
	lookupCompressed = 16 << 10
	// responsePooled is the size of the largest buffer that is reused.
	responsePooled = 256 << 10
)

var (
	responseBuffers = sync.Pool{New: func() any { return new([]byte) }}
	lookupInPath    = utilities.NewDoubleArray([][]string{{"service"}})
)

// newLookup returns the method Lookup with a handler that responds from the cache.
func (s *Server) newLookup() *unaryMethod {
	cache := lookupjson.New(s.core.Reads, s.native.Lookup)
	return &unaryMethod{
		row: s.rows[pb.RegistryService_Lookup_FullMethodName],
		call: func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			req := new(pb.LookupRequest)
			if err := decode(req); err != nil {
				return nil, err
			}
			return cache.Lookup(ctx, req)
		},
	}
}

// serveLookup serves a well-formed lookup. It returns false for every other request, which is left
// to the gateway.
func (h *httpHandler) serveLookup(w http.ResponseWriter, plain *compress.Writer, r *http.Request, call *httpCall) bool {
	in, ok := lookupRequest(r)
	if !ok {
		return false
	}
	resp, err := h.s.serveUnary(r.Context(), h.lookup, func(e *envelope) error {
		e.size = proto.Size(in)
		proto.Merge(e.msg.(proto.Message), in)
		return nil
	}, call)
	if err != nil {
		writeError(w, r, decodeFault(err), call.requestID)
		return true
	}
	found, ok := resp.(*lookupjson.Response)
	if !ok {
		return false
	}
	header := w.Header()
	shown := setPosition(header, found.Header)
	for _, source := range found.Sources {
		shown.add(source)
	}
	shown.set(header)
	buffer := responseBuffers.Get().(*[]byte)
	*buffer = found.AppendJSON((*buffer)[:0])
	header["Content-Type"] = []string{"application/json"}
	header["Content-Length"] = []string{strconv.Itoa(len(*buffer))}
	if len(*buffer) < lookupCompressed {
		plain.Skip()
	}
	_, _ = w.Write(*buffer) // fails only if the client has disconnected
	releaseResponse(buffer)
	return true
}

func releaseResponse(buffer *[]byte) {
	if cap(*buffer) <= responsePooled {
		responseBuffers.Put(buffer)
	}
}

// lookupRequest decodes an unconditional lookup that is answered in this region.
func lookupRequest(r *http.Request) (*pb.LookupRequest, bool) {
	service, ok := strings.CutPrefix(r.URL.Path, lookupPath)
	if !ok || r.Method != http.MethodGet || r.ContentLength != 0 || valid.Label("", service) != nil ||
		len(r.Header["If-None-Match"])+len(r.Header["If-Match"]) > 0 {
		return nil, false
	}
	req := &pb.LookupRequest{Service: service}
	if r.URL.RawQuery != "" {
		if r.ParseForm() != nil || r.Form.Has("service") || runtime.PopulateQueryParameters(req, r.Form, lookupInPath) != nil {
			r.Form = nil // so that the gateway finds the error again
			return nil, false
		}
	}
	return req, req.GetRead().GetConsistency() != pb.Consistency_CONSISTENCY_HOME
}
