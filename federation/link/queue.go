package link

import (
	"context"
	"sync"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// chunkSize is the minimum capacity of a chunk in bytes. Small messages share a chunk.
const chunkSize = 32 << 10

// writeStep is the maximum size of one write in bytes. After each write that much room becomes free in the queue.
const writeStep = 128 << 10

// sendQueue holds the encoded frames of a stream until they are written. It has many senders and one writer.
type sendQueue struct {
	limit int
	token chan struct{} // holds one token while a sender is between acquire and release
	work  chan struct{} // wakes the writer

	mu     sync.Mutex
	chunks [][]byte
	queued int           // bytes in the queue, with those that are being written
	spare  []byte        // an empty chunk for reuse
	room   chan struct{} // closed, and replaced, when waiting senders should check again
	closed bool
	err    error // why the queue accepts nothing more
}

func newSendQueue(limit int) *sendQueue {
	return &sendQueue{limit: limit, token: make(chan struct{}, 1), work: make(chan struct{}, 1), room: make(chan struct{})}
}

// acquire waits until this sender may call put. Messages are sent in the order of the calls.
func (q *sendQueue) acquire(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fault.Wrap(fault.KindOf(err), err, "the message was not sent")
	}
	select {
	case q.token <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fault.Wrap(fault.KindOf(ctx.Err()), ctx.Err(), "the message was not sent: other senders are queued ahead of it")
	}
}

func (q *sendQueue) release() { <-q.token }

// put appends n bytes with add, once there is room for them. A message over the limit is accepted only while the queue is
// empty.
func (q *sendQueue) put(ctx context.Context, n int, add func([]byte) []byte) error {
	for {
		q.mu.Lock()
		if err := q.state(); err != nil {
			q.mu.Unlock()
			return err
		}
		queued := q.queued
		if queued == 0 || queued+n <= q.limit {
			last := q.chunk(n)
			*last = add(*last)
			q.queued += n
			q.mu.Unlock()
			q.wake()
			return nil
		}
		room := q.room
		q.mu.Unlock()
		if !lifecycle.Await(ctx, room) {
			return fault.Wrap(fault.KindOf(ctx.Err()), ctx.Err(), "the message was not sent: %d bytes are queued ahead of it", queued)
		}
	}
}

// pending reports whether there are bytes that QUIC has not taken yet.
func (q *sendQueue) pending() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.queued > 0
}

// drained waits until QUIC has taken everything in the queue.
func (q *sendQueue) drained(ctx context.Context) error {
	for {
		q.mu.Lock()
		queued, room, err := q.queued, q.room, q.err
		q.mu.Unlock()
		if err != nil || queued == 0 {
			return err
		}
		if !lifecycle.Await(ctx, room) {
			return fault.Wrap(fault.KindOf(ctx.Err()), ctx.Err(), "%d bytes are waiting to be sent", queued)
		}
	}
}

// chunk returns the last chunk if it has room for n bytes, or else a new one. The caller holds q.mu.
func (q *sendQueue) chunk(n int) *[]byte {
	if last := len(q.chunks) - 1; last >= 0 && cap(q.chunks[last])-len(q.chunks[last]) >= n {
		return &q.chunks[last]
	}
	c := q.spare
	q.spare = nil
	if cap(c) < n {
		c = make([]byte, 0, max(n, chunkSize))
	}
	q.chunks = append(q.chunks, c[:0])
	return &q.chunks[len(q.chunks)-1]
}

func (q *sendQueue) state() error {
	switch {
	case q.err != nil:
		return q.err
	case q.closed:
		return fault.New(fault.Unavailable, "the stream is closed")
	default:
		return nil
	}
}

func (q *sendQueue) wake() { lifecycle.Wake(q.work) }

// take returns the first chunk, for the writer. It returns nil if the queue is empty; done is true if it was also closed.
func (q *sendQueue) take() (chunk []byte, done bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.chunks) == 0 {
		return nil, q.closed
	}
	chunk = q.chunks[0]
	q.chunks[0] = nil
	if q.chunks = q.chunks[1:]; len(q.chunks) == 0 {
		q.chunks = nil
	}
	return chunk, false
}

// recycle keeps a written chunk for reuse, unless it is larger than chunkSize.
func (q *sendQueue) recycle(chunk []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if cap(chunk) == chunkSize {
		q.spare = chunk
	}
}

// wrote frees the room of n written bytes.
func (q *sendQueue) wrote(n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.queued -= n
	q.free()
}

func (q *sendQueue) free() {
	close(q.room)
	q.room = make(chan struct{})
}

// close makes the queue refuse new messages. What it holds is still written.
func (q *sendQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.free()
	q.wake()
}

// fail drops the contents of the queue; senders that wait, and all later ones, get err.
func (q *sendQueue) fail(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.err == nil {
		q.err = err
	}
	q.closed = true
	q.chunks = nil
	q.free()
	q.wake()
}
