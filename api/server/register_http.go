package server

import (
	"errors"
	"io"
	"net/http"
	"strconv"

	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/messagejson"
)

// serveRegistration serves a plain registration without the gateway's search through all routes and its copies of the
// messages. It returns false for every other request, which is left to the gateway.
func (h *httpHandler) serveRegistration(w http.ResponseWriter, r *http.Request, call *httpCall) bool {
	if r.Method != http.MethodPost || r.URL.Path != "/api/v1/instances" || r.URL.RawQuery != "" ||
		len(r.Header["If-None-Match"])+len(r.Header["If-Match"])+len(r.Header["Grpc-Timeout"]) > 0 {
		return false
	}
	buffer := responseBuffers.Get().(*[]byte)
	defer releaseResponse(buffer)
	resp, err := h.register(r, call)
	if err == nil {
		*buffer, err = messagejson.Append((*buffer)[:0], resp.(proto.Message))
	}
	if err != nil {
		writeError(w, r, decodeFault(err), call.requestID)
		return true
	}
	w.Header()["Content-Type"] = []string{"application/json"}
	w.Header()["Content-Length"] = []string{strconv.Itoa(len(*buffer))}
	_, _ = w.Write(*buffer) // fails only if the client has disconnected
	return true
}

func (h *httpHandler) register(r *http.Request, call *httpCall) (any, error) {
	method := h.s.unaries[pb.RegistryService_RegisterInstance_FullMethodName]
	if err := h.s.mayCall(r, nil, method.row, call); err != nil {
		return nil, err
	}
	var in pb.RegisterInstanceRequest
	if err := jsonForm.NewDecoder(r.Body).Decode(&in); err != nil && !errors.Is(err, io.EOF) {
		return nil, grpcstatus.Error(codes.InvalidArgument, err.Error())
	}
	return h.s.serveUnary(r.Context(), method, func(e *envelope) error {
		req := e.msg.(*pb.RegisterInstanceRequest)
		e.size, req.Instance, req.Options = proto.Size(&in), in.GetInstance(), in.GetOptions()
		return nil
	}, call)
}
