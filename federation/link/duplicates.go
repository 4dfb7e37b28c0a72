package link

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/quic-go/quic-go/quicvarint"

	"supercluster/federation/link/protocol"
	"supercluster/internal/base/fault"
)

// QUIC retransmits a lost packet one round trip later at the earliest, and everything behind it on the same stream waits
// for it. The layer above therefore sends messages that may arrive twice and in any order a second time, in datagrams (RFC
// 9221), which are delivered without waiting for anything before them. This works best over another connection, since that
// has a congestion window of its own.
//
// This is the latency in ms of 100 messages per second for an hour, over a path with a one-way delay of 150 ms, in virtual
// time (TestLag_Duplicates). The median is 150 ms, except with two connections and 1 % loss, where it is 160 ms:
//
//	                        once              twice
//	loss   connections   p99  p99.9   max   p99  p99.9   max
//	0.1 %            2   388    488   510   205    225   455
//	                 4   400    490   530   205    225   488
//	1 %              2   488    770  1045   435    590  1095
//	                 4   490    748   955   225    448   955
//
// Duplicates need room in the congestion window, which is why the scaler gives such a load four connections. The rows for
// 0.1 % were measured without the rule that duplicates are dropped while messages are queued (see sendDuplicates).
//
// A datagram is a stream id, as a QUIC varint, followed by frames in the format of the stream. Each frame is a whole
// message.
const (
	// maxDatagram is the size limit of a datagram in bytes. It fits into a QUIC packet on every path.
	maxDatagram = 1150
	// maxDuplicated is the size in bytes up to which a message is compressed to see whether it fits into a datagram.
	maxDuplicated = 2 * maxDatagram
	// duplicateRate limits the duplicates of a stream, in bytes per second. A stream with more traffic is limited by
	// bandwidth, and duplicates would take some of it.
	duplicateRate = 256 << 10
	// minDuplicateRTT is the round-trip time from which messages are duplicated. On a shorter path a retransmission is fast
	// enough.
	minDuplicateRTT = 20 * time.Millisecond
	// maxBatchDelay limits how long a duplicate waits for others to share its packet. With duplicateRate it limits the
	// duplicates that wait on a stream to 26 KiB.
	maxBatchDelay = 100 * time.Millisecond
	// duplicatesAhead is how many received duplicates may wait on a stream for Recv. Further ones are dropped.
	duplicatesAhead = 64
)

// batchLimits returns how long duplicates are collected before they are sent, and how many bytes of them. A delay of 0
// means that the path is short and nothing is duplicated. The delay is much shorter than a retransmission takes, and long
// enough for several messages to share a packet.
//
// otherConn says that the originals go over another connection. If they share this one, a batch is limited to one datagram:
// more would take room from the originals in a congestion window that losses have reduced. A batch that exceeds its limit
// is dropped whole. Part of it would not help, since a message that is lost and not duplicated delays all later ones.
func batchLimits(rtt time.Duration, otherConn bool) (time.Duration, int) {
	if rtt < minDuplicateRTT {
		return 0, 0
	}
	delay := min(rtt/4, maxBatchDelay)
	if !otherConn {
		return delay, maxDatagram
	}
	return delay, int(duplicateRate * delay.Seconds())
}

// duplicates collects the messages of a stream that are to be sent a second time.
type duplicates struct {
	delays chan time.Duration // receives the delay of each new batch; has room for one, since the next begins after take

	mu        sync.Mutex
	datagrams [][]byte // of the current batch
	messages  int      // number of messages in datagrams
	room      int      // bytes that the current batch may still take; negative: it exceeded its limit and is dropped
}

// SendDuplicate sends a message a second time, in a datagram. The original was sent on this stream or, if otherConn is
// true, on a stream of another connection to the same receiver. The duplicate is sent after a short delay of at most
// maxBatchDelay, may arrive before or after its neighbours, and is dropped if it is too large or the limits of its batch
// are reached. The body may be reused after the call.
func (s *Stream) SendDuplicate(m Message, otherConn bool) {
	if !s.conn.datagrams || len(m.Body) > maxDuplicated {
		return
	}
	body, packed := s.conn.end.codec.Pack(m.Body)
	id, n := uint64(s.raw.StreamID()), protocol.HeaderSize+len(body)
	if n > maxDatagram-quicvarint.Len(id) {
		return
	}
	c := &s.duplicates
	c.mu.Lock()
	defer c.mu.Unlock()
	delay, first := time.Duration(0), len(c.datagrams) == 0
	if first {
		if delay, c.room = batchLimits(s.conn.raw.ConnectionStats().SmoothedRTT, otherConn); delay == 0 {
			return
		}
	}
	if c.room -= n; c.room < 0 {
		return
	}
	c.messages++
	if first || len(c.datagrams[len(c.datagrams)-1])+n > maxDatagram {
		c.datagrams = append(c.datagrams, quicvarint.Append(make([]byte, 0, maxDatagram), id))
	}
	d := &c.datagrams[len(c.datagrams)-1]
	*d = protocol.AppendMessage(*d, m.Type, body, len(m.Body), packed, maxDatagram)
	if first {
		s.duplicating.Do(func() { s.conn.spawn(s.sendDuplicates) })
		c.delays <- delay
	}
}

// sendDuplicates sends each batch when it is due, until the stream or the connection ends. While messages are queued on the
// stream, the congestion window is full and duplicates would delay them, so that batch is dropped.
func (s *Stream) sendDuplicates() {
	for s.duplicates.wait(s.done, s.conn.raw.Context().Done()) {
		datagrams, messages := s.duplicates.take()
		if s.queue.pending() {
			continue
		}
		s.conn.end.metrics.countDuplicates(s.class, outward, messages)
		for _, d := range datagrams {
			if err := s.conn.raw.SendDatagram(d); err != nil {
				return // the connection ended, or the path has an unusually small MTU: messages are then sent only once
			}
		}
	}
}

// wait returns true when a batch is due, and false when the stream or the connection has ended.
func (c *duplicates) wait(stream, conn <-chan struct{}) bool {
	var due <-chan time.Time
	for {
		select {
		case delay := <-c.delays:
			due = time.After(delay)
		case <-due:
			return true
		case <-stream:
			return false
		case <-conn:
			return false
		}
	}
}

// take removes the current batch and returns it. It returns nothing if the batch exceeded its limit.
func (c *duplicates) take() (datagrams [][]byte, messages int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	datagrams, messages = c.datagrams, c.messages
	c.datagrams, c.messages = nil, 0
	if c.room < 0 {
		return nil, 0
	}
	return datagrams, messages
}

// receiveDuplicates passes received duplicates to their streams until the connection ends.
func (c *Conn) receiveDuplicates() {
	for {
		d, err := c.raw.ReceiveDatagram(c.raw.Context())
		if err != nil {
			return
		}
		if err := c.receiveDuplicate(d); err != nil {
			c.Close(err)
			return
		}
	}
}

// receiveDuplicate handles one datagram. Messages for an unknown stream, or for one with duplicatesAhead of them waiting,
// are dropped: the originals arrive on the stream.
func (c *Conn) receiveDuplicate(datagram []byte) error {
	id, n, err := quicvarint.Parse(datagram)
	if err != nil {
		return fault.Wrap(fault.Corrupt, err, "a datagram has no valid stream id")
	}
	s := c.stream(id)
	if s == nil {
		return nil
	}
	messages := protocol.NewReader(bytes.NewReader(datagram[n:]), protocol.Bounds{Frame: maxDatagram, Message: maxDuplicated}, c.end.codec)
	for {
		kind, body, err := messages.Next()
		switch {
		case err == io.EOF:
			return nil
		case errors.Is(err, io.ErrUnexpectedEOF):
			return fault.Wrap(fault.Corrupt, err, "a datagram contains a truncated message")
		case err != nil:
			return err
		}
		c.end.metrics.countDuplicates(s.class, inward, 1)
		select {
		case s.arrivedDuplicates <- Message{Type: kind, Body: body, Duplicate: true}:
		default:
			return nil
		}
	}
}
