package http2

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	wire "golang.org/x/net/http2"

	"supercluster/proxy/internal/http1"
	"supercluster/proxy/internal/message"
)

func TestDrainAcceptsRequestsOnTheirWay(t *testing.T) {
	run(t, func(r *rig) {
		p, client := r.rawClient()
		client.Drain()
		equal(r, "warning", p.listen().lastGoAway(), goAway{maxStreamID, wire.ErrCodeNo})
		_ = errors.Join(p.open(1, false, "/"), p.open(3, true, "/ok"), p.WritePing(true, [8]byte{}), p.open(5, true, "/ok"))
		equal(r, "final GOAWAY", p.lastGoAway(), goAway{3, wire.ErrCodeNo})
		equal(r, "statuses", p.seen().statuses[3]+","+p.seen().statuses[5], "200,")
		time.Sleep(time.Minute)
		equal(r, "closed with an open stream", p.seen().closed, false)
		_ = p.WriteRSTStream(1, wire.ErrCodeCancel)
		equal(r, "closed after it", p.seen().closed, true)
	})
}

func TestIdleConnectionsEnd(t *testing.T) {
	run(t, func(r *rig) {
		r.settings.Store(&http1.Settings{Handler: r, Idle: time.Minute})
		p, _ := r.rawClient()
		_ = p.listen().open(1, true, "/")
		time.Sleep(10 * time.Minute)
		_ = p.WriteRSTStream(1, wire.ErrCodeCancel)
		for range 5 { // pings are no requests
			time.Sleep(11 * time.Second)
			equal(r, "error of a ping", p.WritePing(false, [8]byte{}), nil)
		}
		equal(r, "GOAWAY before the timeout", len(p.seen().goAways), 0)
		time.Sleep(8 * time.Second)
		equal(r, "closed", p.seen().closed, true)

		socket, _ := r.dial(0)
		b := NewBackend(socket, 4*time.Second, 0, nil)
		r.expectOK(b)
		time.Sleep(3900 * time.Millisecond)
		r.expectOK(b)
		time.Sleep(4100 * time.Millisecond)
		equal(r, "stream after the timeout", b.Reserve(Any), nil)
	})
}

func TestQuietConnectionKeepsOnlyItsReader(t *testing.T) {
	run(t, func(r *rig) {
		socket, c := r.dial(0)
		b := NewBackend(socket, 0, 0, nil)
		for range 2 {
			r.expectOK(b)
			time.Sleep(3 * tickInterval)
			inspect(&c.conn, func() { equal(r, "workers", c.spare+c.starting+c.running, 0) })
			for _, end := range []*conn{&c.conn, &b.conn} {
				inspect(end, func() {
					equal(r, "a sender, an encoder or a timer", end.sending || end.encoder != nil || end.ticking, false)
				})
			}
		}
	})
}

func TestNewConnectionWaitsForItsLimit(t *testing.T) {
	run(t, func(r *rig) {
		p, b := r.rawBackend(0)
		p.listen()
		defer r.send(b, "/", nil).Close()
		equal(r, "second stream before the SETTINGS", b.Reserve(Any), nil)
		_ = p.WriteSettings(wire.Setting{ID: wire.SettingMaxConcurrentStreams, Val: 2})
		synctest.Wait()
		defer r.send(b, "/", nil).Close()
		equal(r, "stream beyond the limit", b.Reserve(Any), nil)
	})
}

func TestEndsOfResponses(t *testing.T) {
	started := func(p *peer, pairs ...string) error {
		return errors.Join(p.headers(1, false, append([]string{":status", "200"}, pairs...)...), p.WriteData(1, false, []byte("a")))
	}
	for name, c := range map[string]struct {
		frames func(*peer) error
		body   string
		err    error
	}{
		"closed":         {func(p *peer) error { return errors.Join(started(p), p.socket.Close()) }, "a", io.ErrUnexpectedEOF},
		"reset":          {func(p *peer) error { return errors.Join(started(p), p.WriteRSTStream(1, wire.ErrCodeNo)) }, "a", ErrReset},
		"only a length":  {func(p *peer) error { return p.headers(1, true, ":status", "200", "content-length", "2") }, "", ErrMalformed},
		"data first":     {func(p *peer) error { return p.WriteData(1, true, []byte("a")) }, "", ErrMalformed},
		"status 101":     {func(p *peer) error { return p.headers(1, false, ":status", "101") }, "", ErrMalformed},
		"GOAWAY":         {func(p *peer) error { return p.WriteGoAway(0, wire.ErrCodeNo, nil) }, "", ErrUnprocessed},
		"refused":        {func(p *peer) error { return p.WriteRSTStream(1, wire.ErrCodeRefusedStream) }, "", ErrUnprocessed},
		"HTTP/1 headers": {func(p *peer) error { return p.headers(1, true, ":status", "200", "connection", "close") }, "", nil},
		"short": {func(p *peer) error {
			return errors.Join(started(p, "content-length", "2"), p.WriteData(1, true, nil))
		}, "a", ErrMalformed},
		"whole, then gone": {func(p *peer) error {
			return errors.Join(started(p), p.WriteData(1, true, nil), p.WriteRSTStream(1, wire.ErrCodeNo), p.socket.Close())
		}, "a", nil},
	} {
		run(t, func(r *rig) {
			p, b := r.rawBackend(0)
			call := r.send(b, "/", newZeros(1<<30))
			_ = errors.Join(p.listen().WriteSettings(), c.frames(p))
			synctest.Wait()
			body, err := result(call)
			if body != c.body || !errors.Is(err, c.err) {
				r.Errorf("%s: got %q and %v", name, body, err)
			}
		})
	}
}

func TestClosedConnectionIsNoEndOfUpload(t *testing.T) {
	run(t, func(r *rig) {
		r.serve = func(q *message.Request) *message.Response {
			equal(r, "error of the body", copyBody(io.Discard, q.Body), message.ErrClientGone)
			return hang(q)
		}
		p, _ := r.rawClient()
		_ = errors.Join(p.listen().open(1, false, "/"), p.WriteData(1, false, []byte("a")))
		synctest.Wait()
		equal(r, "requests", r.started.Load(), 1)
	})
}

func TestFramesAfterEarlyResponseAreIgnored(t *testing.T) {
	run(t, func(r *rig) {
		p, _ := r.rawClient()
		_ = p.listen().open(1, false, "/ok", "expect", "100-continue")
		equal(r, "statuses", p.seen().statuses[1], "200")
		equal(r, "resets with the response", len(p.seen().resets), 0)
		time.Sleep(refusalGrace)
		code, reset := p.seen().resets[1]
		equal(r, "asked to stop", reset && code == wire.ErrCodeNo, true)
		_ = errors.Join(p.WriteData(1, false, []byte("a")), p.headers(1, true, "sum", "1"), p.open(3, true, "/ok"))
		equal(r, "next status", p.seen().statuses[3], "200")
	})
}

// awaited is a body that arrives when its channel is closed.
type awaited struct {
	message.Bytes
	arrival <-chan struct{}
}

func (b awaited) Next() ([]byte, error) {
	<-b.arrival
	return b.Bytes.Next()
}

// curl 7 ends its upload when it sees the status of an error.
func TestShortUploadKeepsTheResponseThatHasBegun(t *testing.T) {
	type step func(p *peer, finish func())
	end := func(p *peer, _ func()) { _ = p.WriteData(1, true, nil) }
	trailers := func(p *peer, _ func()) { _ = p.headers(1, true, "sum", "1") }
	rest := func(p *peer, _ func()) { _ = p.WriteData(1, true, []byte("b")) }
	finish := func(_ *peer, finish func()) { finish() }
	pause := func(*peer, func()) { time.Sleep(2*shortBodyGrace + time.Second) }
	closeWindow := func(p *peer, _ func()) { _ = p.WriteSettings(wire.Setting{ID: wire.SettingInitialWindowSize}) }
	openWindow := func(p *peer, _ func()) { _ = p.WriteWindowUpdate(1, 100) }
	for name, tt := range map[string]struct {
		steps []step
		body  string
		reset wire.ErrCode
	}{
		"during the response": {steps: []step{end, finish}, body: "refused"},
		"with trailers":       {steps: []step{trailers, finish}, body: "refused"},
		"after the response":  {steps: []step{finish, end}, body: "refused"},
		"slow client":         {steps: []step{closeWindow, end, finish, pause, openWindow}, body: "refused"},
		"backend that waits":  {steps: []step{end, pause, finish}, reset: wire.ErrCodeProtocol},
		"data after the end":  {steps: []step{end, rest, finish}, reset: wire.ErrCodeStreamClosed},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(r *rig) {
				arrival, upload := make(chan struct{}), make(chan error, 1)
				r.serve = func(q *message.Request) *message.Response {
					go func() { upload <- copyBody(io.Discard, q.Body) }()
					return respondWith(awaited{message.Bytes("refused"), arrival})
				}
				p, _ := r.rawClient()
				_ = errors.Join(p.listen().open(1, false, "/", "content-length", "2"), p.WriteData(1, false, []byte("a")))
				equal(r, "status", p.seen().statuses[1], "200")
				for _, step := range tt.steps {
					step(p, func() { close(arrival) })
					synctest.Wait()
				}
				time.Sleep(time.Minute)
				code, reset := p.seen().resets[1]
				equal(r, "response", string(p.seen().bodies[1]), tt.body)
				equal(r, "reset", reset, tt.reset != 0)
				equal(r, "code", code, tt.reset)
				equal(r, "error of the upload", <-upload, message.ErrBadBody)
			})
		})
	}
}

// Without a further frame, curl 7 waits forever.
func TestUploadThatEndsAfterItsResponseGetsAFrame(t *testing.T) {
	for _, rest := range []string{"", "ab"} {
		run(t, func(r *rig) {
			r.serve = func(*message.Request) *message.Response { return respondWith(message.Bytes("refused")) }
			p, _ := r.rawClient()
			_ = p.listen().open(1, false, "/", "content-length", "2")
			equal(r, "pings before the end", p.seen().pings, 0)
			_ = p.WriteData(1, true, []byte(rest))
			equal(r, "pings", p.seen().pings, 1)
		})
	}
}

func TestShortUploadWithoutResponseIsReset(t *testing.T) {
	run(t, func(r *rig) {
		p, _ := r.rawClient()
		_ = errors.Join(p.listen().open(1, false, "/", "content-length", "2"), p.WriteData(1, true, []byte("a")))
		equal(r, "code", p.seen().resets[1], wire.ErrCodeProtocol)
	})
}

// halfClosing is a socket whose peer has not yet received the end of the output.
type halfClosing struct{ net.Conn }

func (halfClosing) CloseWrite() error { return nil }

func TestDrainedConnectionWaitsForItsPeer(t *testing.T) {
	run(t, func(r *rig) {
		near, far := r.pipe()
		client := r.accept(halfClosing{far})
		_, _ = io.WriteString(near, wire.ClientPreface)
		p := newPeer(near).listen()
		_ = errors.Join(p.WriteSettings(), p.open(1, true, "/ok"))
		client.Drain()
		time.Sleep(lingerTime / 2)
		equal(r, "error of a late frame", p.WriteWindowUpdate(0, 1), nil)
		time.Sleep(lingerTime)
		equal(r, "closed in the end", p.seen().closed, true)
	})
}

func TestConnectionThatStopsAnsweringGetsNoRequests(t *testing.T) {
	run(t, func(r *rig) {
		p, b := r.rawBackend(0)
		_ = errors.Join(p.listen().WriteSettings(), p.WriteSettingsAck())
		for _, answers := range []bool{true, false} {
			r.send(b, "/cancelled", nil).Close()
			synctest.Wait()
			equal(r, "stream during the probe", b.Reserve(Own), nil)
			if answers {
				_ = p.WriteSettingsAck()
			}
			time.Sleep(2 * probeTimeout)
			equal(r, "closed", p.seen().closed, !answers)
		}
	})
}

func TestSilentSidecarGetsNoRequests(t *testing.T) {
	run(t, func(r *rig) {
		p, b := r.rawBackend(0)
		b.StandIn()
		_ = errors.Join(p.listen().WriteSettings(), p.WriteSettingsAck())
		synctest.Wait()
		for _, answers := range []bool{true, false} {
			defer r.send(b, "/slow", nil).Close()
			time.Sleep(silenceTime / 2)
			b.Reserve(Own).Close()
			time.Sleep(silenceTime)
			equal(r, "stream after a silence", b.Reserve(Own), nil)
			if answers {
				_ = p.WriteSettingsAck()
			}
			time.Sleep(2 * probeTimeout)
			equal(r, "draining", b.Draining(), !answers)
		}
	})
}

func TestBackendHasTimeToReadAcceptedUpload(t *testing.T) {
	for status, held := range map[string]bool{"200": false, "202": true} {
		run(t, func(r *rig) {
			p, b := r.rawBackend(0)
			call := r.send(b, "/", message.Bytes("a"))
			_ = errors.Join(p.listen().WriteSettings(), p.headers(1, true, ":status", status))
			_, err := result(call)
			equal(r, "error", err, nil)
			b.Drain()
			time.Sleep(holdTime / 2)
			equal(r, "held and open", [2]bool{b.Held(), !p.seen().closed}, [2]bool{held, held})
			time.Sleep(holdTime)
			equal(r, "closed in the end", p.seen().closed, true)
		})
	}
}
