// Package gateway is the JSON form of the etcd API: its paths, messages, errors and streams over HTTP/1.1.
//
// It only encodes and decodes. Package server authenticates the calls and runs them, and reads the body
// of a request only after that. A Call is used by one request. Its Send and Receive may run concurrently.
package gateway

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"supercluster/internal/base/textfile"
)

// maxExplanation bounds the text of a decoding error, which may quote a value.
const maxExplanation = 200

// Route is a method that has a JSON form.
type Route struct {
	// Method is the full gRPC method name.
	Method string
	desc   protoreflect.MethodDescriptor
}

// Streams reports whether the method has a stream of responses.
func (r Route) Streams() bool { return r.desc.IsStreamingServer() }

// Routes maps paths to methods.
type Routes map[string]Route

// Add adds the paths that etcd's protos give a method, if any.
func (routes Routes) Add(method string) {
	found, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(method[1:], "/", ".")))
	desc, ok := found.(protoreflect.MethodDescriptor)
	if !ok {
		return
	}
	rule, _ := proto.GetExtension(desc.Options(), annotations.E_Http).(*annotations.HttpRule)
	for _, binding := range append([]*annotations.HttpRule{rule}, rule.GetAdditionalBindings()...) {
		if path := binding.GetPost(); path != "" {
			routes[path] = Route{Method: method, desc: desc}
		}
	}
}

// Find returns the route of a request. If there is none, it writes the error.
func (routes Routes) Find(w http.ResponseWriter, r *http.Request) (Route, bool) {
	path := r.URL.Path
	if rest, ok := strings.CutPrefix(path, "/v3beta/"); ok {
		path = "/v3/" + rest
	}
	route, ok := routes[path]
	switch {
	case !ok:
		WriteError(w, status.Error(codes.NotFound, http.StatusText(http.StatusNotFound)))
	case r.Method != http.MethodPost:
		WriteError(w, status.Error(codes.Unimplemented, http.StatusText(http.StatusMethodNotAllowed)))
	default:
		return route, true
	}
	return Route{}, false
}

type errorBody struct {
	Code    codes.Code `json:"code"`
	Message string     `json:"message"`
}

func bodyOf(err error) errorBody {
	s := status.Convert(err)
	return errorBody{s.Code(), s.Message()}
}

// WriteError writes a gRPC error as the response.
func WriteError(w http.ResponseWriter, err error) {
	body := bodyOf(err)
	writeHeader(w, body)
	_ = json.NewEncoder(w).Encode(body) // the client may be gone
}

func writeHeader(w http.ResponseWriter, body errorBody) {
	w.Header().Set("Content-Type", "application/json")
	if body.Code == codes.Unauthenticated {
		w.Header().Set("WWW-Authenticate", body.Message)
	}
	w.WriteHeader(runtime.HTTPStatusFromCode(body.Code))
}

// Call is one request and its response.
type Call struct {
	w       http.ResponseWriter
	r       *http.Request
	control *http.ResponseController
	route   Route
	// limit bounds the JSON text of a message.
	limit int64

	// reading guards the next three fields.
	reading  sync.Mutex
	body     io.LimitedReader
	decoder  *json.Decoder
	received bool

	// mu guards the next three fields.
	mu sync.Mutex
	// started is set once the header of the response is written.
	started bool
	aborted bool
	ended   bool
}

// NewCall starts a call. maxBytes is the limit of the method on a message in binary form.
func NewCall(w http.ResponseWriter, r *http.Request, route Route, maxBytes int) *Call {
	c := &Call{w: w, r: r, control: http.NewResponseController(w), route: route, limit: 2*int64(maxBytes) + 64<<10}
	if c.duplex() {
		_ = c.control.EnableFullDuplex() // it fails only without a connection
	}
	return c
}

// duplex reports whether the client may send more messages while it receives responses.
func (c *Call) duplex() bool { return c.route.desc.IsStreamingClient() && c.r.ContentLength < 0 }

// ErrTooLarge is returned for a message whose text exceeds the limit.
var ErrTooLarge = errors.New("the message is too large")

// Receive decodes the next message. It returns io.EOF after the last one. If the method takes only one
// message, an empty body is an empty message.
func (c *Call) Receive(m proto.Message) error {
	c.reading.Lock()
	defer c.reading.Unlock()
	if err := c.openBody(); err != nil {
		return err
	}
	single, first := !c.route.desc.IsStreamingClient(), !c.received
	if c.received, c.body.N = true, c.limit; single && !first {
		return io.EOF
	}
	var text json.RawMessage
	err := c.decoder.Decode(&text)
	switch {
	case err == nil:
		err = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, m)
	case c.body.N == 0:
		return ErrTooLarge
	case errors.Is(err, io.EOF) && single:
		return nil
	case errors.Is(err, io.EOF):
		return io.EOF
	}
	switch {
	case err == nil:
		return nil
	case c.route.desc.Parent().Name() == "Auth": // the usual errors may quote a password
		return errors.New("the body is not the JSON form of the request")
	default:
		return errors.New(strings.ToValidUTF8(err.Error()[:min(len(err.Error()), maxExplanation)], ""))
	}
}

// maxDiscarded is the most that Discard reads.
const maxDiscarded = 64 << 20

// Discard reads the rest of a request that has failed. Many clients send the whole body before they read
// the response, and would otherwise see only a closed connection. The server's read timeout applies.
func (c *Call) Discard() {
	if c.duplex() || c.r.ContentLength > maxDiscarded {
		return
	}
	c.reading.Lock()
	defer c.reading.Unlock()
	if c.decoder == nil {
		_, _ = io.CopyN(io.Discard, c.r.Body, maxDiscarded) // net/http closes the connection if anything remains
	}
}

// openBody prepares the decoder. Unless the call is duplex it reads the whole body, because only then does
// net/http notice a client that leaves, and stop applying its timeout for reading.
func (c *Call) openBody() error {
	c.mu.Lock()
	ended := c.ended
	if !ended && c.decoder == nil && c.duplex() {
		_ = c.control.SetReadDeadline(time.Time{})
	}
	c.mu.Unlock()
	switch {
	case ended:
		return io.EOF
	case c.decoder != nil:
		return nil
	case c.r.ContentLength > c.limit:
		return ErrTooLarge
	}
	if c.body.R = c.r.Body; !c.duplex() {
		text, err := io.ReadAll(io.LimitReader(c.r.Body, c.limit+1))
		if err != nil {
			return err
		}
		if int64(len(text)) > c.limit {
			return ErrTooLarge
		}
		c.body.R = bytes.NewReader(textfile.Decode(text))
	}
	c.decoder = json.NewDecoder(&c.body)
	return nil
}
