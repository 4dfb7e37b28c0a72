package httpserver

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"

	"supercluster/proxy/internal/message"
)

// ServeQUIC serves a connection with HTTP/3, and closes it.
func (s *Server) ServeQUIC(c *quic.Conn, info *message.Conn) {
	handler := &streams{server: s, info: info, protocol: "HTTP/3", disconnect: func() {
		_ = c.CloseWithError(quic.ApplicationErrorCode(http3.ErrCodeExcessiveLoad), "")
	}}
	defer handler.wait()
	defer handler.closeWhenStalled()()
	server := &http3.Server{Handler: handler, MaxHeaderBytes: maxHeaderList, IdleTimeout: s.settings.Load().Idle}
	defer context.AfterFunc(s.draining, func() { _ = server.Shutdown(c.Context()) })()
	_ = server.ServeQUICConn(c)
	_ = c.CloseWithError(quic.ApplicationErrorCode(http3.ErrCodeNoError), "")
}

// hasHTTP3Body finds out whether a request without a length has a body, which its headers do not say.
func (x *stream) hasHTTP3Body() bool {
	switch x.request.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodDelete:
	default:
		return true
	}
	_ = x.control.SetReadDeadline(time.Now().Add(message.HeadersTimeout))
	piece, err := x.body.Stream.Next()
	_ = x.control.SetReadDeadline(time.Time{})
	x.body.ahead = func() ([]byte, error) { return piece, err }
	return len(piece) > 0 || !errors.Is(err, io.EOF)
}
