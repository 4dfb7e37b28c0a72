package otlp

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"

	"supercluster/internal/base/fault"
	"supercluster/internal/telemetry/otelenv"
)

const (
	// FlushWithin limits the final export of a signal, and flushFailing that of a signal whose
	// last export failed.
	FlushWithin  = 3 * time.Second
	flushFailing = 500 * time.Millisecond
	// warnEvery is the minimum time between two warnings about one signal.
	warnEvery = 5 * time.Minute
	// maxBackoff limits the delay between retries, and between attempts to connect.
	maxBackoff = 5 * time.Second
	// maxErrorBytes limits a logged error, which can include the body of a response.
	maxErrorBytes = 512
)

// collector is the connection of one signal to its collector.
type collector struct {
	*otelenv.Exporter
	log *slog.Logger
	// Exactly one of conn and client is set.
	conn   *grpc.ClientConn
	client *http.Client
	// closed ends the exports that are still running when the flush times out.
	closed context.Context
	close  context.CancelFunc

	mu       sync.Mutex
	failing  bool
	reported bool // the current failure has been logged
	failures int  // since the last message
	warnedAt time.Time
}

// connect prepares a connection. The first export opens it.
func connect(e *otelenv.Exporter, log *slog.Logger) (c *collector, err error) {
	c = &collector{Exporter: e, log: log.With("signal", e.Signal, "collector", e.URL.Host)}
	if !e.GRPC {
		c.client = httpClient(e.TLS)
	} else if c.conn, err = grpcClient(e); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot export %s to %s", e.Signal, e.URL.Host)
	}
	c.closed, c.close = context.WithCancel(context.Background())
	return c, nil
}

func httpClient(config *tls.Config) *http.Client {
	return &http.Client{
		Transport: retryDials{&http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, ForceAttemptHTTP2: true,
			TLSHandshakeTimeout: 10 * time.Second, IdleConnTimeout: 90 * time.Second,
		}},
		// A redirect could send the headers to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// retryDials makes the exporters retry when they cannot connect, as the OTLP specification requires.
// They retry only errors that are marked as temporary, which a refused connection is not.
type retryDials struct{ *http.Transport }

func (t retryDials) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.Transport.RoundTrip(r)
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		err = temporaryError{err}
	}
	return resp, err
}

type temporaryError struct{ error }

func (temporaryError) Temporary() bool { return true }

func grpcClient(e *otelenv.Exporter) (*grpc.ClientConn, error) {
	transport, reconnect := insecure.NewCredentials(), backoff.DefaultConfig
	if e.TLS != nil {
		transport = credentials.NewTLS(e.TLS)
	}
	reconnect.MaxDelay = maxBackoff
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(transport), grpc.WithUserAgent("supercluster"),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: 20 * time.Second}),
	}
	if e.Gzip {
		options = append(options, grpc.WithDefaultCallOptions(grpc.UseCompressor(gzip.Name)))
	}
	return grpc.NewClient(e.URL.Host, options...)
}

// retryConfig converts to the RetryConfig of each exporter package.
type retryConfig struct {
	Enabled                                      bool
	InitialInterval, MaxInterval, MaxElapsedTime time.Duration
}

func (c *collector) retry() retryConfig {
	return retryConfig{Enabled: c.Retry, InitialInterval: 500 * time.Millisecond, MaxInterval: maxBackoff, MaxElapsedTime: c.Timeout}
}

// export sends one batch. It handles a failure itself, because the SDK would log every one.
func (c *collector) export(ctx context.Context, send func(context.Context) error) {
	if c.closed.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	defer context.AfterFunc(c.closed, cancel)()
	c.report(send(ctx), time.Now())
}

// report logs the start and the end of a failure, and repeats the warning while it lasts.
func (c *collector) report(err error, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failing = err != nil; !c.failing {
		if c.reported {
			c.log.Info("the export of telemetry has recovered", "failed_batches", c.failures)
			c.reported, c.failures = false, 0
		}
		return
	}
	if c.failures++; c.warnedAt.IsZero() || now.Sub(c.warnedAt) >= warnEvery {
		c.log.Warn("cannot export telemetry; dropping it", "failed_batches", c.failures, "error", c.withoutHeaders(err.Error()))
		c.reported, c.failures, c.warnedAt = true, 0, now
	}
}

// withoutHeaders removes header values from an error, because a collector may quote the credential
// that it rejects. It may also quote only a part, such as the token after "Bearer".
func (c *collector) withoutHeaders(text string) string {
	var secrets []string
	for value := range maps.Values(c.Headers) {
		for _, word := range strings.Fields(value) {
			secrets = append(secrets, word, url.QueryEscape(word))
		}
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, secret := range secrets {
		pairs = append(pairs, secret, "[redacted]")
	}
	return clean(strings.NewReplacer(pairs...).Replace(text), maxErrorBytes)
}

// flush calls the Shutdown of an SDK provider within the time limit, and closes the connection.
func (c *collector) flush(shutdown func(context.Context) error) {
	c.mu.Lock()
	limit := FlushWithin
	if c.failing {
		limit = flushFailing
	}
	c.mu.Unlock()
	// Only the exports are canceled, so that shutdown still waits for the goroutines of the SDK.
	defer time.AfterFunc(limit, c.close).Stop()
	if err := shutdown(context.Background()); err != nil {
		c.report(err, time.Now())
	}
	c.disconnect()
}

func (c *collector) disconnect() {
	c.close()
	if c.conn != nil {
		_ = c.conn.Close() // fails only if it is closed already
	} else {
		c.client.CloseIdleConnections()
	}
}
