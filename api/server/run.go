package server

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"supercluster/api/connections"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// drainTime is how long calls in flight may take when the server stops. Streams end at once: their clients have
// other nodes.
const drainTime = 5 * time.Second

// Run serves gRPC and HTTP on two listeners until ctx ends, then lets calls in flight end and closes both. It
// owns the listeners from the call on.
func (s *Server) Run(ctx context.Context, grpcListener, httpListener net.Listener) error {
	if err := s.checkTable(); err != nil {
		return errors.Join(err, grpcListener.Close(), httpListener.Close())
	}
	defer s.logins.Close()
	grpcListener, httpListener = s.connections.Listener(grpcListener), s.httpListener(httpListener, onlyHTTP1)
	httpServer := s.newHTTPServer(s.http)
	grpcServer := s.newGRPC()
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return servingEnded(grpcServer.Serve(grpcListener)) })
	group.Go(func() error { return servingEnded(httpServer.Serve(httpListener)) })
	group.Go(func() error { return s.openStreams.Run(groupCtx) })
	if s.isOpen() || lifecycle.Await(groupCtx, s.cfg.Open) {
		group.Go(func() error { return s.core.Instances.RunDrains(groupCtx, s.cfg.Views) })
		group.Go(func() error { return s.keys.Run(groupCtx, s.log) })
		for _, task := range s.consul.tasks() {
			group.Go(func() error { return task(groupCtx) })
		}
	}
	group.Go(func() error {
		<-groupCtx.Done()
		close(s.stopping)
		return drain(ctx, grpcServer, httpServer)
	})
	if err := group.Wait(); err != nil && ctx.Err() == nil {
		return err
	}
	return nil
}

// httpListener adds TLS and the connection limit, which all HTTP listeners share, to a listener.
// adjust changes a copy of the node's TLS configuration.
func (s *Server) httpListener(l net.Listener, adjust func(*tls.Config)) net.Listener {
	l = s.limitHTTP(l)
	if s.cfg.TLS != nil {
		return tls.NewListener(l, adjustedTLS(s.cfg.TLS, adjust))
	}
	return l
}

func (s *Server) limitHTTP(l net.Listener) net.Listener {
	return connections.Limit(l, s.cfg.Limits.Connections, &s.httpConnections, s.log)
}

func (s *Server) newHTTPServer(handler http.Handler) *http.Server {
	return &http.Server{
		Handler: handler, MaxHeaderBytes: maxHeaderBytes, MaxHeaderValueCount: maxHeaderBytes, // only the size is limited
		ReadHeaderTimeout: readHeaderTimeout, ReadTimeout: s.cfg.Limits.RequestTimeout, IdleTimeout: idleTimeout,
		ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
}

// onlyHTTP1 offers HTTP/1.1, which is sufficient for watches and short calls.
func onlyHTTP1(c *tls.Config) { c.NextProtos = []string{"http/1.1"} }

// adjustedTLS returns a changed copy of a configuration. The change also applies to the configuration
// of each handshake, which has the current certificate.
func adjustedTLS(base *tls.Config, adjust func(*tls.Config)) *tls.Config {
	c := base.Clone()
	adjust(c)
	if ask := c.GetConfigForClient; ask != nil {
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			now, err := ask(hello)
			if now != nil {
				now = now.Clone()
				adjust(now)
			}
			return now, err
		}
	}
	return c
}

// drain stops two servers, and waits for their calls in flight.
func drain(ctx context.Context, grpcServer *grpc.Server, httpServer *http.Server) error {
	deadline, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTime)
	defer cancel()
	done := make(chan struct{})
	go func() {
		grpcServer.GracefulStop()
		close(done)
	}()
	err := httpServer.Shutdown(deadline)
	if err != nil {
		err = httpServer.Close()
	}
	select {
	case <-done:
	case <-deadline.Done():
		grpcServer.Stop()
		<-done
	}
	return err
}

// servingEnded turns the errors that mean "closed on purpose" into none.
func servingEnded(err error) error {
	if err == nil || errors.Is(err, http.ErrServerClosed) || errors.Is(err, net.ErrClosed) || errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return fault.Wrap(fault.Unavailable, err, "an API listener failed: %v", err)
}
