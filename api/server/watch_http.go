package server

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/utilities"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/native"
	"supercluster/api/rpc"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// The paths of WatchChanges, WatchKeys and WatchLock.
const (
	changesPath   = "/api/v1/changes"
	watchKeysPath = "/api/v1/kv/watch"
	watchLockPath = "/api/v1/lock-watch"
)

func isWatchPath(path string) bool {
	return path == "/api/v1/watch" || path == changesPath || path == watchKeysPath || path == watchLockPath || strings.HasPrefix(path, watchKindPath)
}

// watchHTTP serves a watch as newline-delimited JSON: each line is one response. An error after the first line
// is a last line {"error": {...}} in the form of other errors. The call takes the chain as over gRPC.
func (s *Server) watchHTTP(w http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	h, err := httpCallFrom(ctx)
	if err != nil {
		writeError(w, r, err, "")
		return
	}
	watch := &pb.WatchRequest{}
	req, method := proto.Message(watch), pb.WatchService_Watch_FullMethodName
	switch r.URL.Path {
	case changesPath:
		req, method = &pb.WatchChangesRequest{}, pb.BrowseService_WatchChanges_FullMethodName
	case watchKeysPath:
		req, method = &pb.WatchKeysRequest{}, pb.KVService_WatchKeys_FullMethodName
	case watchLockPath:
		req, method = &pb.WatchLockRequest{}, pb.LockService_WatchLock_FullMethodName
	}
	query, err := parseQuery(r.URL.RawQuery)
	if err != nil {
		writeError(w, r, err, h.requestID)
		return
	}
	if err := (strictQuery{}).Parse(req, query, &utilities.DoubleArray{}); err != nil {
		e, ok := parseDecodeError(err.Error())
		if !ok {
			e = fault.Wrap(fault.Invalid, err, "cannot parse a query parameter: %v", err)
		}
		writeError(w, r, e, h.requestID)
		return
	}
	if err := kindInPath(r.URL.Path, watch); err != nil {
		writeError(w, r, err, h.requestID)
		return
	}
	s.serveLines(w, r, h, method, func(m proto.Message) error {
		proto.Merge(m, req)
		return nil
	})
}

// serveLines serves a streaming method whose request is filled in by decode.
func (s *Server) serveLines(w http.ResponseWriter, r *http.Request, h *httpCall, method string, decode func(proto.Message) error) {
	ctx := r.Context()
	out := &ndjson{
		w: w, control: http.NewResponseController(w), ctx: ctx, decode: decode, timeout: s.cfg.Limits.SendTimeout,
		region: s.cfg.RegionName, node: s.cfg.Node,
	}
	err := s.serveStream(s.rows[method], out, h, s.streams[method])
	// A send that the handler gave up on may still hold the writer; its own deadline ends it.
	out.mu.Lock()
	defer out.mu.Unlock()
	out.ended = true
	switch {
	case err == nil || ctx.Err() != nil || out.broken:
	case !out.started:
		writeError(w, r, err, h.requestID)
	default:
		out.writeError(err, h.requestID)
	}
}

// ndjson is the server's end of a stream over HTTP: one request, then lines.
type ndjson struct {
	w       http.ResponseWriter
	control *http.ResponseController
	ctx     context.Context
	decode  func(proto.Message) error
	timeout time.Duration
	region  string // that answers, with its node
	node    string

	mu      sync.Mutex
	started bool
	broken  bool
	// ended is set when the handler returns, after which the writer must not be used.
	ended bool
}

var lineForm = protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true}

// marshalLine encodes a message as one line.
func marshalLine(m proto.Message) ([]byte, error) {
	line, err := lineForm.Marshal(m)
	return append(line, '\n'), err
}

func (n *ndjson) SendMsg(m any) (err error) {
	var line []byte
	if shared, ok := m.(*rpc.Shared); ok {
		line, err = shared.Encode(rpc.JSONLine, marshalLine)
	} else {
		line, err = marshalLine(m.(proto.Message))
	}
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot encode an event as JSON")
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ended {
		return fault.New(fault.Canceled, "the watch has ended")
	}
	return n.writeLine(line)
}

// writeLine sends a line at once, within the time of one send.
func (n *ndjson) writeLine(line []byte) error {
	n.start()
	err := n.control.SetWriteDeadline(time.Now().Add(n.timeout))
	if err == nil {
		_, err = n.w.Write(line)
	}
	if err == nil {
		err = n.control.Flush()
	}
	if err != nil {
		n.broken = true
		return fault.Wrap(fault.SlowConsumer, err, "the client stopped reading")
	}
	return nil
}

// start begins the answer.
func (n *ndjson) start() {
	if n.started {
		return
	}
	n.started = true
	n.w.Header().Set("Content-Type", "application/x-ndjson")
	n.w.Header().Set("Cache-Control", "no-store")
	n.w.Header().Set("X-Accel-Buffering", "no") // nginx would keep lines until it has some pages of them
	n.w.Header().Set(headerRegion, n.region)
	n.w.Header().Set(headerNode, n.node)
}

func (n *ndjson) writeError(err error, id string) {
	body, merr := jsonForm.Marshal(map[string]any{"error": status.NewBody(status.FromGRPC(err), id)})
	if merr != nil {
		return
	}
	// The stream ends with this line or without it: nobody is left to tell.
	_ = n.writeLine(append(body, '\n'))
}

func (n *ndjson) RecvMsg(m any) error {
	in := m.(*envelope)
	req := in.msg.(proto.Message)
	err := n.decode(req)
	in.size = proto.Size(req)
	return err
}

func (n *ndjson) Context() context.Context { return n.ctx }

// SendHeader sends the head of the answer, so that the client knows that the watch stands.
func (n *ndjson) SendHeader(md metadata.MD) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range []string{headerRevision, headerIncarnation, headerHistory, native.HeaderAllNamespaces} {
		for _, value := range md.Get(name) {
			n.w.Header().Set(name, value)
		}
	}
	n.start()
	if err := n.control.Flush(); err != nil {
		n.broken = true
		return fault.Wrap(fault.Canceled, err, "the client disconnected")
	}
	return nil
}

// historyHeader identifies the history that the revisions of a watch belong to.
func historyHeader(store any) metadata.MD {
	if r, ok := store.(interface{ HistoryID() string }); ok && r.HistoryID() != "" {
		return metadata.Pairs(headerHistory, r.HistoryID())
	}
	return nil
}

// Metadata has no place in lines.
func (n *ndjson) SetHeader(metadata.MD) error { return nil }
func (n *ndjson) SetTrailer(metadata.MD)      {}

// watchKindPath is the path prefix of a watch on one kind. Its lines have the same fields as those of
// a watch on all kinds.
const watchKindPath = "/api/v1/resource-watch/"

// kindInPath sets the kind that the path of a watch names, if it names one.
func kindInPath(path string, req *pb.WatchRequest) error {
	name, ok := strings.CutPrefix(path, watchKindPath)
	if !ok {
		return nil
	}
	kind, err := registry.ResourceKind(name)
	req.Kind = registry.KindOf(kind).Watch.Kind
	return err
}
