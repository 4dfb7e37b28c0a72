package adminsocket

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"supercluster/api/core"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
)

// Config configures a Server. Only Audit and TokenRequired are optional.
type Config struct {
	DataDir, Region string
	Grants          *core.Grants
	// TokenRequired is set if the server has no other way to authenticate callers after `rbac init`.
	TokenRequired bool
	// Audit records an event. It cannot fail a request, because a recovery must work with a full disk.
	Audit func(Event)
	Log   *slog.Logger
}

// Event describes a request for the audit log.
type Event struct {
	Reset bool
	// Created is the name of the new token, or empty if none was created.
	Created  string
	Revoked  []Token
	Revision uint64
	Err      error
}

// Server serves the socket.
type Server struct{ cfg Config }

// New returns a server without starting it.
func New(cfg Config) *Server { return &Server{cfg} }

const (
	maxRequestBytes = 1 << 10
	ioTimeout       = 5 * time.Second
)

// Run serves until ctx ends, and calls ready once clients can connect. The region must be ready. If
// the file system does not support sockets, Run logs a warning, because the node works without one.
func (s *Server) Run(ctx context.Context, ready func()) error {
	listener, err := listen(s.cfg.DataDir)
	ready()
	if err != nil {
		s.cfg.Log.Warn("cannot create the admin socket; `rbac init` and `rbac reset` do not work on this node", "error", err)
		<-ctx.Done()
		return nil
	}
	defer func() { _ = os.Remove(filepath.Join(s.cfg.DataDir, Name)) }()
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+route, s.serve)
	server := &http.Server{Handler: mux, ReadTimeout: ioTimeout, MaxHeaderBytes: maxRequestBytes, ErrorLog: slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug)}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(listener) }()
	select {
	case err := <-ended:
		return fault.Wrap(fault.Unavailable, errors.Join(err, server.Close()), "the admin socket failed")
	case <-ctx.Done():
	}
	// A request in flight may have created a token that its client has not received yet.
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), ioTimeout)
	defer cancel()
	if server.Shutdown(drain) != nil {
		_ = server.Close()
	}
	if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	var req Request
	decoder := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestBytes))
	decoder.DisallowUnknownFields()
	var body any
	err := decoder.Decode(&req)
	if err != nil {
		err = fault.New(fault.Invalid, "cannot decode the request: %v", err).WithHint("use the same version as the server")
	} else {
		body, err = s.handle(r.Context(), req)
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(ioTimeout))
	if err != nil {
		w.WriteHeader(status.HTTP(fault.KindOf(err)))
		body = status.NewBody(err, "")
	}
	_ = json.NewEncoder(w).Encode(body) // the client reports a lost response
}
