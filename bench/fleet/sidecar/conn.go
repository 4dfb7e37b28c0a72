package sidecar

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"time"

	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/proto"
)

const (
	adsMethod     = "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources"
	metricsMethod = "/envoy.service.metrics.v3.MetricsService/StreamMetrics"
	loadMethod    = "/envoy.service.load_stats.v3.LoadReportingService/StreamLoadStats"

	pingInterval = 10 * time.Second
	loadRetry    = 5 * time.Second

	initialWindow = 65535
	receiveWindow = 16 << 20
	maxFrame      = 16 << 10
	// messageHeader is the length of the prefix of a gRPC message.
	messageHeader = 5
)

// call is the sending side of a gRPC stream.
type call struct {
	id uint32
	// used is what it has sent, less the window updates of the server.
	used int
	// queued is waiting for flow control.
	queued []byte
}

// conn is a minimal gRPC client. A grpc-go connection has several goroutines and large buffers, which would make the
// simulation more expensive than the servers. One goroutine uses it; only close may be called by others.
type conn struct {
	cfg     *Config
	address string
	socket  *tls.Conn
	in      *bufio.Reader
	out     bytes.Buffer
	frames  *http2.Framer

	ads, metrics, load call
	nextID             uint32
	// streamWindow is the server's initial window of a stream, and connWindow what is left of that of the connection.
	streamWindow, connWindow int
	// received is the incomplete rest of the ADS responses, and unconfirmed what no window update has covered yet.
	received    []byte
	unconfirmed uint32

	nextPing, nextReport time.Time
	// nextLoad is when it opens the stream for load reports; zero if that is open or not wanted.
	nextLoad time.Time
	reports  int
}

func dial(ctx context.Context, cfg *Config, address string) (*conn, error) {
	if cfg.Connecting != nil {
		select {
		case cfg.Connecting <- struct{}{}:
			defer func() { <-cfg.Connecting }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: cfg.ConnectTimeout, KeepAlive: -1}, Config: cfg.TLS}
	socket, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	c := &conn{
		cfg: cfg, address: address, socket: socket.(*tls.Conn), nextID: 1, streamWindow: initialWindow, connWindow: initialWindow,
		nextPing: now.Add(pingInterval), nextReport: now.Add(rand.N(cfg.ReportInterval)),
	}
	if cfg.ReportsLoad {
		c.nextLoad = now.Add(rand.N(loadRetry))
	}
	c.in = bufio.NewReaderSize(c, 2048)
	c.frames = http2.NewFramer(&c.out, c.in)
	c.frames.SetReuseFrames()
	c.frames.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	c.out.WriteString(http2.ClientPreface)
	err = errors.Join(
		c.frames.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: receiveWindow}),
		c.frames.WriteWindowUpdate(0, receiveWindow-initialWindow),
		c.start(&c.ads, adsMethod),
		c.awaitTick(),
	)
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *conn) close() { _ = c.socket.NetConn().Close() }

// start opens a stream.
func (c *conn) start(s *call, method string) error {
	*s = call{id: c.nextID}
	c.nextID += 2
	headers := [][2]string{
		{":method", "POST"}, {":scheme", "https"}, {":path", method}, {":authority", c.address}, {"content-type", "application/grpc"}, {"te", "trailers"},
	}
	if c.cfg.Token != "" {
		headers = append(headers, [2]string{"authorization", "Bearer " + c.cfg.Token})
	}
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for _, h := range headers {
		// Sensitive fields stay out of the dynamic table, so the encoder need not be kept.
		if err := encoder.WriteField(hpack.HeaderField{Name: h[0], Value: h[1], Sensitive: true}); err != nil {
			return err
		}
	}
	return c.frames.WriteHeaders(http2.HeadersFrameParam{StreamID: s.id, BlockFragment: block.Bytes(), EndHeaders: true})
}

func (s *call) queue(message []byte) {
	s.queued = append(binary.BigEndian.AppendUint32(append(s.queued, 0), uint32(len(message))), message...)
}

// request queues a message on the ADS stream. It is sent before the connection next waits for the server.
func (c *conn) request(message []byte) { c.ads.queue(message) }

// flush sends what flow control allows.
func (c *conn) flush() error {
	for _, s := range [...]*call{&c.ads, &c.metrics, &c.load} {
		for {
			n := min(len(s.queued), maxFrame, c.streamWindow-s.used, c.connWindow)
			if n <= 0 {
				break
			}
			if err := c.frames.WriteData(s.id, false, s.queued[:n]); err != nil {
				return err
			}
			s.queued, s.used, c.connWindow = s.queued[n:], s.used+n, c.connWindow-n
		}
		if len(s.queued) == 0 {
			s.queued = nil
		}
	}
	_, err := c.out.WriteTo(c.socket)
	return err
}

// Read reads from the socket. It first sends what is queued, and does the periodic work while it waits.
func (c *conn) Read(p []byte) (int, error) {
	for {
		if err := c.flush(); err != nil {
			return 0, err
		}
		n, err := c.socket.Read(p)
		if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		if err := c.tick(time.Now()); err != nil {
			return 0, err
		}
	}
}

// tick queues the ping, the report and the stream for load reports if they are due.
func (c *conn) tick(now time.Time) error {
	if !now.Before(c.nextPing) {
		c.nextPing = now.Add(pingInterval)
		if err := c.frames.WritePing(false, [8]byte{}); err != nil {
			return err
		}
	}
	if !now.Before(c.nextReport) {
		c.nextReport = now.Add(c.cfg.ReportInterval)
		if err := c.report(); err != nil {
			return err
		}
	}
	if !c.nextLoad.IsZero() && !now.Before(c.nextLoad) {
		c.nextLoad = time.Time{}
		if err := c.openLoad(); err != nil {
			return err
		}
	}
	return c.awaitTick()
}

// awaitTick makes reads return when the next periodic work is due.
func (c *conn) awaitTick() error {
	next := c.nextPing
	for _, at := range [...]time.Time{c.nextReport, c.nextLoad} {
		if !at.IsZero() && at.Before(next) {
			next = at
		}
	}
	return c.socket.SetReadDeadline(next)
}

func (c *conn) report() error {
	if c.cfg.Report == nil || len(c.metrics.queued) > 0 {
		return nil
	}
	if c.metrics.id == 0 {
		c.reports = 0
		if err := c.start(&c.metrics, metricsMethod); err != nil {
			return err
		}
	}
	c.metrics.queue(c.cfg.Report(c.reports))
	c.reports++
	c.cfg.Counters.Reports.Add(1)
	return nil
}

// openLoad opens the stream for load reports.
func (c *conn) openLoad() error {
	first, err := proto.Marshal(&lrsv3.LoadStatsRequest{Node: c.cfg.Node})
	err = errors.Join(err, c.start(&c.load, loadMethod))
	c.load.queue(first)
	return err
}

// receive returns the next response on the ADS stream.
func (c *conn) receive() ([]byte, error) {
	for {
		if len(c.received) >= messageHeader {
			if end := messageHeader + int(binary.BigEndian.Uint32(c.received[1:])); len(c.received) >= end {
				message := c.received[messageHeader:end]
				if c.received = c.received[end:]; len(c.received) == 0 {
					c.received = nil
				}
				return message, nil
			}
		}
		frame, err := c.frames.ReadFrame()
		if err == nil {
			err = c.handle(frame)
		}
		if err != nil {
			return nil, err
		}
	}
}

func (c *conn) handle(frame http2.Frame) error {
	switch f := frame.(type) {
	case *http2.DataFrame:
		return c.data(f)
	case *http2.SettingsFrame:
		if window, ok := f.Value(http2.SettingInitialWindowSize); ok {
			c.streamWindow = int(window)
		}
		if !f.IsAck() {
			return c.frames.WriteSettingsAck()
		}
	case *http2.PingFrame:
		if !f.IsAck() {
			return c.frames.WritePing(true, f.Data)
		}
	case *http2.WindowUpdateFrame:
		switch f.StreamID {
		case 0:
			c.connWindow += int(f.Increment)
		case c.ads.id:
			c.ads.used -= int(f.Increment)
		case c.metrics.id:
			c.metrics.used -= int(f.Increment)
		}
	case *http2.MetaHeadersFrame:
		if f.StreamEnded() {
			return c.ended(f.StreamID, statusMessage(f))
		}
	case *http2.RSTStreamFrame:
		return c.ended(f.StreamID, f.ErrCode.String())
	}
	return nil
}

func statusMessage(trailers *http2.MetaHeadersFrame) string {
	for _, field := range trailers.Fields {
		if field.Name == "grpc-message" {
			return field.Value
		}
	}
	return "no message"
}

func (c *conn) data(f *http2.DataFrame) error {
	if f.StreamID != c.ads.id {
		return nil
	}
	c.received = append(c.received, f.Data()...)
	if c.unconfirmed += f.Length; c.unconfirmed < receiveWindow/2 {
		return nil
	}
	n := c.unconfirmed
	c.unconfirmed = 0
	return errors.Join(c.frames.WriteWindowUpdate(0, n), c.frames.WriteWindowUpdate(c.ads.id, n))
}

// ended handles the end of a stream. That of the statistics is opened again with the next report.
func (c *conn) ended(id uint32, reason string) error {
	switch id {
	case c.ads.id:
		c.cfg.Counters.Ended.Add(1)
		return fmt.Errorf("%s ended the stream: %s", c.address, reason)
	case c.metrics.id:
		c.metrics = call{}
	case c.load.id:
		c.load, c.nextLoad = call{}, time.Now().Add(loadRetry)
		return c.awaitTick()
	}
	return nil
}
