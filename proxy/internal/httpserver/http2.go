package httpserver

//lint:file-ignore SA1019 net/http's own HTTP/2 can neither serve a single connection nor accept WebSockets.

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"time"
	_ "unsafe" // for go:linkname

	"golang.org/x/net/http2"

	"supercluster/proxy/internal/coalesce"
	"supercluster/proxy/internal/message"
	"supercluster/xds/envoyconf"
)

// The limits of a connection are those of Envoy as an edge.
const (
	maxStreams       = 1_000
	connectionWindow = 4 << 20
	maxFrameBytes    = 16 << 10
	// maxHeaderList adds what HTTP/2 and HTTP/3 count for each field.
	maxHeaderList = message.MaxHeaderBytes + 32*message.MaxHeaders
)

// The package offers WebSockets over HTTP/2 (RFC 8441) only through an environment variable.
//
//go:linkname disableExtendedConnect golang.org/x/net/http2.disableExtendedConnectProtocol
var disableExtendedConnect bool

var enableWebSockets = sync.OnceFunc(func() { disableExtendedConnect = false })

// silent keeps the mistakes of clients out of the log.
var silent = log.New(io.Discard, "", 0)

func (s *Server) serveHTTP2(c net.Conn, info *message.Conn) {
	enableWebSockets()
	_ = c.SetReadDeadline(time.Time{})
	handler := &streams{server: s, info: info, protocol: "HTTP/2", disconnect: func() { _ = c.Close() }}
	defer handler.wait()
	defer handler.closeWhenStalled()()
	base := &http.Server{MaxHeaderBytes: maxHeaderList, ErrorLog: silent}
	server := &http2.Server{
		MaxConcurrentStreams: maxStreams, MaxReadFrameSize: maxFrameBytes, IdleTimeout: s.settings.Load().Idle,
		MaxUploadBufferPerStream: envoyconf.StreamWindow, MaxUploadBufferPerConnection: connectionWindow,
	}
	if http2.ConfigureServer(base, server) != nil {
		return
	}
	// A shutdown reaches the connection only after it has reported its first state.
	var stop func() bool
	base.ConnState = func(net.Conn, http.ConnState) {
		if stop == nil {
			stop = context.AfterFunc(s.draining, func() { _ = base.Shutdown(context.Background()) })
		}
	}
	server.ServeConn(coalesce.New(newTimedHeaders(c)), &http2.ServeConnOpts{BaseConfig: base, Handler: handler})
	if stop != nil {
		stop()
	}
}
