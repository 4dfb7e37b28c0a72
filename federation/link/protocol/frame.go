package protocol

import (
	"encoding/binary"
	"io"

	"supercluster/internal/base/fault"
)

// HeaderSize is the size of a frame's header in bytes.
//
// A message is sent as one or more frames. A frame is a header of 12 bytes and a body:
//
//	body length u32 | size of the whole message u32 | type u8 | flags u8 | 0 0
//
// All numbers are big-endian. The message size is the size before compression; the bodies of a compressed message add up to
// less. flagMore is set on all frames of a message except the last; a frame with flagMore has a non-empty body.
const HeaderSize = 12

const (
	flagMore  = 1 << 0
	flagZstd  = 1 << 1
	flagsKnow = flagMore | flagZstd
)

// Bounds are the size limits, in bytes, of what one end accepts.
type Bounds struct {
	Frame   uint32 // body of a frame
	Message uint32 // before compression
}

type header struct {
	length uint32
	size   uint32
	kind   uint8
	flags  uint8
}

func (h header) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, h.length)
	b = binary.BigEndian.AppendUint32(b, h.size)
	return append(b, h.kind, h.flags, 0, 0)
}

// parseHeader checks a header against the limits before memory is allocated for the frame.
func parseHeader(b []byte, limit Bounds) (header, error) {
	h := header{
		length: binary.BigEndian.Uint32(b), size: binary.BigEndian.Uint32(b[4:]),
		kind: b[8], flags: b[9],
	}
	switch {
	case h.length > limit.Frame:
		return h, fault.New(fault.TooLarge, "frame of %d bytes exceeds the limit of %d", h.length, limit.Frame)
	case h.size > limit.Message:
		return h, fault.New(fault.TooLarge, "message of %d bytes exceeds the limit of %d", h.size, limit.Message)
	case h.flags&^flagsKnow != 0 || b[10]|b[11] != 0:
		return h, fault.New(fault.Unsupported, "frame has unknown flags: the peer uses a different protocol")
	case h.length == 0 && h.flags != 0:
		return h, fault.New(fault.Corrupt, "frame is missing its body")
	}
	return h, nil
}

// AppendMessage appends the frames of a message to b. body is compressed if zstd is true; size is the size before
// compression, and frame the size limit of a frame's body.
func AppendMessage(b []byte, kind uint8, body []byte, size int, zstd bool, frame uint32) []byte {
	for {
		part := body[:min(len(body), int(frame))]
		body = body[len(part):]
		h := header{length: uint32(len(part)), size: uint32(size), kind: kind}
		if len(body) > 0 {
			h.flags |= flagMore
		}
		if zstd {
			h.flags |= flagZstd
		}
		b = append(h.append(b), part...)
		if len(body) == 0 {
			return b
		}
	}
}

// Parts returns the number of frames for a body.
func Parts(body int, frame uint32) int { return max(1, (body+int(frame)-1)/int(frame)) }

// Reader reads messages from a stream or a datagram.
type Reader struct {
	Frames int // read so far

	r     io.Reader
	limit Bounds
	codec *Codec
	head  [HeaderSize]byte
}

// NewReader returns a reader of the messages in r.
func NewReader(r io.Reader, limit Bounds, codec *Codec) *Reader {
	return &Reader{r: r, limit: limit, codec: codec}
}

// Next reads one message. The caller owns its body. The error is io.EOF only if r ended between two messages. A violation
// of the protocol is a fault; other errors are those of r.
func (f *Reader) Next() (kind uint8, body []byte, err error) {
	first, err := f.header()
	if err != nil {
		return 0, nil, err
	}
	body, err = f.body(nil, first)
	if err != nil {
		return 0, nil, err
	}
	for h := first; h.flags&flagMore != 0; {
		if h, err = f.header(); err != nil {
			return 0, nil, unexpected(err)
		}
		if h.kind != first.kind || h.size != first.size || h.flags|flagMore != first.flags {
			return 0, nil, fault.New(fault.Corrupt, "a message is interleaved with a fragment of another message")
		}
		if body, err = f.body(body, h); err != nil {
			return 0, nil, err
		}
	}
	switch {
	case first.flags&flagZstd != 0:
		body, err = f.codec.unpack(body, int(first.size))
	case len(body) != int(first.size):
		err = fault.New(fault.Corrupt, "the message has %d bytes, but %d were declared", len(body), first.size)
	}
	return first.kind, body, err
}

func (f *Reader) header() (header, error) {
	if _, err := io.ReadFull(f.r, f.head[:]); err != nil {
		return header{}, err
	}
	f.Frames++
	return parseHeader(f.head[:], f.limit)
}

// body appends the body of a frame to buf. Memory grows with the data received, not with the length in the header.
func (f *Reader) body(buf []byte, h header) ([]byte, error) {
	const step = 64 << 10
	end := len(buf) + int(h.length)
	if end > int(h.size) {
		return nil, fault.New(fault.Corrupt, "the message exceeds the declared %d bytes", h.size)
	}
	for len(buf) < end {
		have := len(buf)
		if have == cap(buf) {
			grown := make([]byte, have, min(end, max(2*have, step)))
			copy(grown, buf)
			buf = grown
		}
		buf = buf[:min(end, cap(buf))]
		if _, err := io.ReadFull(f.r, buf[have:]); err != nil {
			return nil, unexpected(err)
		}
	}
	return buf, nil
}

func unexpected(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
