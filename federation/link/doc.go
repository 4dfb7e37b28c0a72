// Package link carries messages between two regions over QUIC.
//
// It owns the UDP port of the federation, its connections and streams; package protocol has the bytes that they carry. A Link
// maintains the connection to one peer region: it dials, redials, and closes a connection on which the applied positions do
// not advance.
// Messages are opaque: this package knows nothing of feeds, records or the store. The layer above limits how much a peer
// may send in total (credit).
//
// A connection uses mutual TLS 1.3, without 0-RTT and without session resumption. On its first stream each end sends a
// hello with its protocol versions, feature level and limits. A peer whose level is below floor.Level is refused. After
// that, either end opens streams. A stream has one class.
// Each class has streams of its own, so that bulk data never blocks control messages, and the more urgent class is sent
// first. A message is sent in frames of at most 1 MiB, several if it is larger. A frame is sent immediately, without
// waiting for more data to fill it.
//
// Invariants:
//
//	I1 a connection is used only after the certificate identified the peer and the hello negotiated a protocol version
//	I2 memory for a frame grows with the data received, and never beyond the limits of this end
//	I3 Recv never waits for Send, nor Send for Recv, at this end or at the peer: each has its own goroutine
//	I4 streams x stream window <= connection window, so a stream that nobody reads never blocks another one
//	I5 if Send fails because its context ended, nothing of the message was sent, and the stream remains usable
//	I6 a link is up only while applied positions advance, or have reached the head
//
// The memory of one connection is at most MaxStreams x (window + queue + 2 x MaxMessage), where a queue holds at most the
// larger of QueueBytes and one message. With the defaults that is 16 x (2 + 8 + 16) MiB, if a peer with a valid certificate
// does its worst. An idle stream that has carried messages both ways keeps 40 KiB of buffers. Duplicates (SendDuplicate)
// add for each stream at most 26 KiB that wait to be sent and 144 KiB that wait to be received.
//
// Frames have no checksum: TLS authenticates each packet, and feeds have a hash chain of their own.
//
// All methods are safe for concurrent use. Run may be called once for each Endpoint and each Link.
package link
