package link

import (
	"bufio"
	"context"
	"io"
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"supercluster/federation/link/protocol"
	"supercluster/internal/base/fault"
)

// codeReset is the error code with which this end resets or refuses a stream.
const codeReset quic.StreamErrorCode = 1

// Stream carries messages of one class in both directions. Each direction keeps the order of its messages. Send and Recv
// are safe for concurrent use.
type Stream struct {
	conn  *Conn
	raw   *quic.Stream
	class Class
	queue *sendQueue

	reading, writing, duplicating sync.Once // each starts a goroutine at its first use

	duplicates        duplicates   // to send
	arrivedDuplicates chan Message // received
	arrived           chan Message
	done              chan struct{} // closed when this end has closed the stream
	closeOnce         sync.Once

	ended chan struct{} // closed when no more messages arrive; err is set before
	err   error
}

func newStream(c *Conn, raw *quic.Stream, class Class) *Stream {
	raw.SetPriority(urgencies[class], true)
	s := &Stream{
		conn: c, raw: raw, class: class, queue: newSendQueue(c.end.cfg.Limits.QueueBytes),
		duplicates: duplicates{delays: make(chan time.Duration, 1)}, arrivedDuplicates: make(chan Message, duplicatesAhead),
		arrived: make(chan Message), done: make(chan struct{}), ended: make(chan struct{}),
	}
	c.register(s)
	return s
}

// Class returns the class of the stream.
func (s *Stream) Class() Class { return s.class }

// Send queues a message, which is written as soon as QUIC takes it. That Send returned nil does not mean that the message
// has arrived. If ctx ends before there is room in the queue, nothing of the message is sent. The body may be reused after
// the call.
func (s *Stream) Send(ctx context.Context, m Message) error {
	limit := s.conn.negotiated.Send
	if len(m.Body) > int(limit.Message) {
		return fault.New(fault.TooLarge, "message of %d bytes exceeds the peer's limit of %d", len(m.Body), limit.Message)
	}
	if err := s.queue.acquire(ctx); err != nil {
		return err
	}
	defer s.queue.release()
	body, packed := s.conn.end.codec.Pack(m.Body)
	frames := protocol.Parts(len(body), limit.Frame)
	err := s.queue.put(ctx, len(body)+frames*protocol.HeaderSize, func(b []byte) []byte {
		return protocol.AppendMessage(b, m.Type, body, len(m.Body), packed, limit.Frame)
	})
	if err != nil {
		return err
	}
	s.conn.sent(s.class, len(m.Body), frames)
	s.writing.Do(func() { s.conn.spawn(s.write) })
	return nil
}

// Drained waits until QUIC has taken all queued messages, so that the next one is sent without delay.
func (s *Stream) Drained(ctx context.Context) error { return s.queue.drained(ctx) }

// write writes the queue to QUIC until the stream or the connection ends.
func (s *Stream) write() {
	for {
		chunk, done := s.queue.take()
		if done {
			_ = s.raw.Close()
			return
		}
		if len(chunk) == 0 {
			select {
			case <-s.queue.work:
			case <-s.raw.Context().Done(): // reset by this end or the peer, or the connection ended
				s.queue.fail(s.conn.explain(context.Cause(s.raw.Context())))
				s.raw.CancelWrite(codeReset) // required even after a reset by the peer: otherwise the stream stays open and counts towards MaxStreams
				return
			}
			continue
		}
		for rest := chunk; len(rest) > 0; {
			step := rest[:min(len(rest), writeStep)]
			if _, err := s.raw.Write(step); err != nil {
				s.queue.fail(s.conn.explain(err))
				return
			}
			s.queue.wrote(len(step))
			rest = rest[len(step):]
		}
		s.queue.recycle(chunk)
	}
}

// Recv returns the next message, whose body the caller owns. Messages arrive in order, except duplicates, which have
// Message.Duplicate set. After the peer closed the stream, and all messages were received, the error wraps io.EOF. If ctx
// ends, no message is lost.
func (s *Stream) Recv(ctx context.Context) (Message, error) {
	s.reading.Do(func() { s.conn.spawn(s.read) })
	select {
	case m := <-s.arrived:
		return m, nil
	case m := <-s.arrivedDuplicates:
		return m, nil
	case <-s.ended:
		return Message{}, s.err
	case <-ctx.Done():
		return Message{}, fault.Wrap(fault.KindOf(ctx.Err()), ctx.Err(), "no message arrived")
	}
}

// read decodes messages, one ahead of Recv. If the peer violates the protocol, the connection is closed.
func (s *Stream) read() {
	defer close(s.ended)
	messages := protocol.NewReader(bufio.NewReaderSize(s.raw, 8<<10), s.conn.end.bounds(), s.conn.end.codec)
	for {
		before := messages.Frames
		kind, body, err := messages.Next()
		if err != nil {
			s.err = s.readError(err)
			return
		}
		s.conn.received(s.class, len(body), messages.Frames-before)
		select {
		case s.arrived <- Message{Type: kind, Body: body}:
		case <-s.done:
			s.err = fault.New(fault.Unavailable, "the stream is closed")
			return
		case <-s.conn.raw.Context().Done():
			s.err = s.conn.explain(context.Cause(s.conn.raw.Context()))
			return
		}
	}
}

// readError converts the error that ended the stream. It closes the connection if that is a violation of the protocol.
func (s *Stream) readError(err error) error {
	if f, ok := fault.As(err); ok { // from the frame decoder: the peer violated the protocol
		s.conn.Close(f)
		return f
	}
	if err == io.EOF {
		return asFault(err)
	}
	return s.conn.explain(err)
}

// Close closes the stream: it receives nothing more, and sends what is queued. If the peer does not read, that can take
// until the connection ends; use Reset to drop the queue instead.
func (s *Stream) Close() {
	s.end(func() {
		s.queue.close()
		s.writing.Do(func() { _ = s.raw.Close() })
	})
}

// Reset closes the stream and drops what is queued.
func (s *Stream) Reset() {
	s.end(func() {})
	s.queue.fail(fault.New(fault.Unavailable, "the stream was aborted"))
	s.raw.CancelWrite(codeReset)
}

func (s *Stream) end(writer func()) {
	s.closeOnce.Do(func() {
		close(s.done)
		s.conn.unregister(s)
		s.raw.CancelRead(codeReset)
		writer()
		s.reading.Do(func() {
			s.err = fault.New(fault.Unavailable, "the stream is closed")
			close(s.ended)
		})
	})
}
