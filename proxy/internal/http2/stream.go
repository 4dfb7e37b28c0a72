package http2

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	wire "golang.org/x/net/http2"

	"supercluster/proxy/internal/message"
)

// shortBodyGrace is how long a response may pause after its request has ended short of its length.
const shortBodyGrace = 5 * time.Second

// wakingPing is the payload of a PING whose answer means nothing.
const wakingPing = 1

// owner is the request of a client, or the call to a backend.
type owner interface {
	// head handles a block that precedes the body. It reports whether it is well-formed.
	head(b *block) bool
	// trailers returns those that the peer is to receive. It takes the lock.
	trailers(h message.Header) (message.Header, error)
	// closed is called once when the stream is no longer open. byPeer is set if the peer has reset it, or has caused that.
	closed(byPeer bool)
}

// stream is one exchange on a connection, and the body that it receives. One goroutine may read it, and one write it.
type stream struct {
	conn  *conn
	owner owner
	// id is 0 until the stream is opened.
	id uint32
	// err is set once the stream is closed. What has been received before can still be read.
	err error

	readable sync.Cond
	// headed is set once the headers have arrived, and receivedEnd once the whole message has.
	headed, receivedEnd bool
	// responding is set once a client has been sent the final status, and endedShort if it has then ended its body too early.
	responding, endedShort bool
	// length is what the headers have announced, or message.UnknownLength.
	length, received int64
	trailer          message.Header
	buffer
	streamInflow

	writable   sync.Cond
	sendWindow int64
	sentFrames int
	sentEnd    bool
	// listed is set while it is in conn.blocked, and needsWindow if it waits there to send data.
	listed, needsWindow bool
}

func (s *stream) init(c *conn, o owner, window int64) {
	s.conn, s.owner, s.length = c, o, message.UnknownLength
	s.size, s.open = window, window
	s.readable.L, s.writable.L = &c.mu, &c.mu
	c.users++
}

func (s *stream) begin(id uint32) {
	c := s.conn
	if c.streams == nil {
		c.streams = map[uint32]*stream{}
	}
	s.id, s.sendWindow = id, c.peerWindow
	c.streams[id], c.lastID = s, id
}

func (s *stream) close(cause error, byPeer bool) {
	if s.err != nil {
		return
	}
	s.err = cause
	delete(s.conn.streams, s.id)
	s.readable.Broadcast()
	s.writable.Broadcast()
	s.owner.closed(byPeer)
}

// reset closes a stream that is still open, and tells the peer.
func (s *stream) reset(code wire.ErrCode, cause error) {
	if s.err == nil && s.id != 0 {
		s.conn.writeReset(s.id, code)
	}
	s.close(cause, false)
}

// reject resets a stream for a mistake of the peer.
func (s *stream) reject(code wire.ErrCode) {
	s.conn.writeReset(s.id, code)
	s.close(ErrMalformed, true)
}

// release is called once, when the owner of a closed stream is done with it.
func (s *stream) release() {
	s.drop()
	s.conn.leave()
}

// drop frees what a closed stream holds.
func (s *stream) drop() {
	c := s.conn
	if s.held > 0 {
		s.receivedEnd = false // a reader that is still there must not take the rest for the whole
	}
	if s.held > 0 || s.loan > 0 {
		c.buffered -= s.held
		s.repayBeyond(0)
		s.discard()
		c.refill()
	}
}

func (s *stream) receiveFields(b *block) {
	switch {
	case s.receivedEnd || s.endedShort:
		s.reject(wire.ErrCodeStreamClosed)
	case b.malformed || b.tooLarge():
		s.reject(wire.ErrCodeProtocol)
	case !s.headed && s.owner.head(b):
		s.arrived(b.endStream)
	case s.headed && b.endStream && b.has == 0 && len(b.fields) <= message.MaxHeaders:
		s.trailer = b.header(0)
		s.arrived(true)
	default:
		s.reject(wire.ErrCodeProtocol)
	}
}

// receiveData handles a frame of some size, which includes its padding.
func (s *stream) receiveData(data []byte, size int64, end bool) {
	total := s.received + int64(len(data))
	switch {
	case s.receivedEnd || s.endedShort:
		s.reject(wire.ErrCodeStreamClosed)
	case size > s.open:
		s.reject(wire.ErrCodeFlowControl)
	case !s.headed || s.length >= 0 && total > s.length:
		s.reject(wire.ErrCodeProtocol)
	default:
		s.open, s.received = s.open-size, total
		s.conn.buffered += int64(len(data))
		s.add(data)
		s.arrived(end)
		if padding := size - int64(len(data)); padding > 0 {
			s.consumed(padding)
		}
	}
}

// arrived wakes the reader for a part of the message.
func (s *stream) arrived(end bool) {
	if end && s.sentEnd && s.responding { // curl 7 notices that such a stream has closed only when it receives another frame
		s.conn.writeControl(wire.FramePing, 0, 0, 0, wakingPing)
	}
	if end && s.length >= 0 && s.received != s.length {
		s.endShort()
		return
	}
	s.receivedEnd = end
	if end {
		s.repayBeyond(s.held)
	}
	s.readable.Signal()
	if end && s.sentEnd {
		s.close(errClosed, false)
	}
}

// endShort handles a body that ends before its length. curl 7 does that when it sees the status of an error, so a response that has
// begun may finish. The reader gets its error only then, because that ends the exchange with the backend.
func (s *stream) endShort() {
	switch {
	case !s.responding:
		s.reject(wire.ErrCodeProtocol)
	case s.sentEnd:
		s.close(ErrMalformed, false)
	default:
		s.endedShort = true
		s.rejectIfStalled()
	}
}

// rejectIfStalled ends a response that pauses although the client has room for it. Its backend may be waiting for the rest of the body.
func (s *stream) rejectIfStalled() {
	sent := s.sentFrames
	time.AfterFunc(shortBodyGrace, func() {
		s.conn.mu.Lock()
		defer s.conn.mu.Unlock()
		switch {
		case s.err != nil:
		case s.sentFrames != sent || s.sendWindow <= 0 || s.listed:
			s.rejectIfStalled()
		default:
			s.reject(wire.ErrCodeProtocol)
		}
	})
}

func (s *stream) ready() bool { return s.held > 0 || s.receivedEnd || s.err != nil }

// Ready implements message.Body.
func (s *stream) Ready() bool {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	return s.ready()
}

// Trailer implements message.Body.
func (s *stream) Trailer() message.Header { return s.trailer }

// Next implements message.Body.
func (s *stream) Next() ([]byte, error) {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	s.takeBack()
	for !s.ready() {
		s.readable.Wait()
	}
	piece := s.takePiece()
	switch {
	case s.held == 0 && s.receivedEnd:
		return piece, io.EOF
	case len(piece) > 0:
		return piece, nil
	}
	return nil, s.err
}

func (s *stream) takePiece() []byte {
	piece := s.take()
	if len(piece) > 0 {
		s.conn.buffered -= int64(len(piece))
		s.consumed(int64(len(piece)))
		s.conn.refill()
	}
	return piece
}

// awaitRoom waits until the stream can write a frame, which with data is subject to flow control. The caller must call
// conn.admit once it has written, and also after an error.
func (s *stream) awaitRoom(data bool) error {
	c := s.conn
	for s.err == nil && c.err == nil {
		own := !data || s.sendWindow > 0
		if own && c.unsent() < maxQueued && (!data || c.sendWindow > 0) {
			return nil
		}
		c.admit()
		if own {
			s.listed, s.needsWindow, c.blocked = true, data, append(c.blocked, s)
		}
		s.writable.Wait()
		if s.listed {
			s.listed, c.blocked = false, slices.DeleteFunc(c.blocked, func(other *stream) bool { return other == s })
		}
	}
	return cmp.Or(s.err, c.err)
}

func (s *stream) wrote(end bool) {
	s.sentFrames++
	s.conn.noise = max(s.conn.noise-noisePerFrame, 0)
	if !end {
		return
	}
	s.sentEnd = true
	if s.receivedEnd {
		s.close(errClosed, false)
	} else if s.endedShort {
		s.close(ErrMalformed, false)
	}
}

// writeData queues data as flow control allows, and returns how much that was.
func (s *stream) writeData(p []byte, end bool) (sent int, err error) {
	c := s.conn
	for done := len(p) == 0 && !end; !done; {
		if err := s.awaitRoom(len(p) > 0); err != nil {
			return sent, err
		}
		n := int(max(min(int64(len(p)), maxFrameBytes, s.sendWindow, c.sendWindow), 0))
		done = n == len(p)
		s.writeFrame(p[:n], done && end)
		p, sent = p[n:], sent+n
	}
	return sent, nil
}

func (s *stream) writeFrame(p []byte, end bool) {
	var flags wire.Flags
	if end {
		flags = wire.FlagDataEndStream
	}
	c := s.conn
	q := c.flush()
	q.frame(len(p), wire.FrameData, flags, s.id)
	*q = append(*q, p...)
	s.sendWindow, c.sendWindow = s.sendWindow-int64(len(p)), c.sendWindow-int64(len(p))
	s.wrote(end)
}

// writeBody sends a body with its trailers, and returns the error of the body or that of the stream. It takes the lock.
func (s *stream) writeBody(body message.Body) (sent int64, unread, unsent error) {
	for {
		piece, err := body.Next()
		end := errors.Is(err, io.EOF)
		var trailer message.Header
		if end {
			trailer, err = body.Trailer(), nil
		}
		if len(trailer) > 0 {
			trailer, err = s.owner.trailers(trailer)
			end = err == nil
		}
		n, unsent := s.writePiece(piece, end, trailer)
		sent += int64(n)
		if end || err != nil || unsent != nil {
			return sent, err, unsent
		}
	}
}

func (s *stream) writePiece(piece []byte, end bool, trailer message.Header) (int, error) {
	c := s.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.admit()
	n, err := s.writeData(piece, end && len(trailer) == 0)
	if err == nil && len(trailer) > 0 {
		if err = s.awaitRoom(false); err == nil {
			s.writeFields(nil, message.UnknownLength, trailer, true)
		}
	}
	return n, err
}
