package protocol

import (
	"encoding/binary"
	"io"

	"supercluster/internal/base/fault"
	"supercluster/upgrade/floor"
)

// The protocol versions that this release supports. Two ends use the highest version that both support, so that regions can
// be upgraded one by one.
const (
	MinVersion = 1
	MaxVersion = 1
)

// MinFrame is the smallest frame limit that a peer may announce in its hello, in bytes.
const MinFrame = 4 << 10

// Versions is a range of protocol versions, both ends included.
type Versions struct{ Min, Max uint16 }

// Each end begins the first stream with a hello:
//
//	"SCLK" | length of the fields u16 | fields
//
// A field is id u16, length u16, value. Unknown fields are skipped, so that newer peers can send more. All numbers are
// big-endian.
const helloMagic = "SCLK"

// maxHello limits the fields of a hello, in bytes.
const maxHello = 4 << 10

// The ids of the fields. They are part of the protocol and are never reused.
const (
	fieldMinVersion = 1
	fieldMaxVersion = 2
	fieldLevel      = 3
	fieldMaxFrame   = 4
	fieldMaxMessage = 5
	fieldRegion     = 6
	fieldExtra      = 7 // sent by the dialing end: this is an extra connection
)

// Hello is what one end announces.
type Hello struct {
	Versions   Versions
	Level      uint32 // feature level
	MaxFrame   uint32 // limits for what the other end sends, in bytes
	MaxMessage uint32
	Region     [16]byte
	Extra      bool // the dialing end opened this connection in addition to its main one
}

// Encode returns the bytes that ReadHello reads.
func (h *Hello) Encode() []byte {
	b := append([]byte(helloMagic), 0, 0)
	field := func(id uint16, value []byte) {
		b = binary.BigEndian.AppendUint16(b, id)
		b = binary.BigEndian.AppendUint16(b, uint16(len(value)))
		b = append(b, value...)
	}
	field(fieldMinVersion, binary.BigEndian.AppendUint16(nil, h.Versions.Min))
	field(fieldMaxVersion, binary.BigEndian.AppendUint16(nil, h.Versions.Max))
	field(fieldLevel, binary.BigEndian.AppendUint32(nil, h.Level))
	field(fieldMaxFrame, binary.BigEndian.AppendUint32(nil, h.MaxFrame))
	field(fieldMaxMessage, binary.BigEndian.AppendUint32(nil, h.MaxMessage))
	field(fieldRegion, h.Region[:])
	if h.Extra {
		field(fieldExtra, nil)
	}
	binary.BigEndian.PutUint16(b[len(helloMagic):], uint16(len(b)-len(helloMagic)-2))
	return b
}

// ReadHello reads one hello. An error of r is returned as it is.
func ReadHello(r io.Reader) (Hello, error) {
	var head [len(helloMagic) + 2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return Hello{}, err
	}
	if string(head[:len(helloMagic)]) != helloMagic {
		return Hello{}, fault.New(fault.Invalid, "not a federation link: unexpected protocol header")
	}
	length := binary.BigEndian.Uint16(head[len(helloMagic):])
	if length > maxHello {
		return Hello{}, fault.New(fault.TooLarge, "hello of %d bytes exceeds the limit of %d", length, maxHello)
	}
	fields := make([]byte, length)
	if _, err := io.ReadFull(r, fields); err != nil {
		return Hello{}, err
	}
	return decodeHello(fields)
}

func decodeHello(b []byte) (Hello, error) {
	var h Hello
	for len(b) > 0 {
		if len(b) < 4 {
			return h, fault.New(fault.Corrupt, "hello is too short")
		}
		id, length := binary.BigEndian.Uint16(b), int(binary.BigEndian.Uint16(b[2:]))
		if b = b[4:]; len(b) < length {
			return h, fault.New(fault.Corrupt, "field %d of a hello is too short", id)
		}
		if !h.set(id, b[:length]) {
			return h, fault.New(fault.Corrupt, "field %d of a hello has %d bytes", id, length)
		}
		b = b[length:]
	}
	return h, nil
}

// set decodes one field; it returns false if the length is wrong.
func (h *Hello) set(id uint16, value []byte) bool {
	u16 := func(to *uint16) bool {
		if len(value) == 2 {
			*to = binary.BigEndian.Uint16(value)
		}
		return len(value) == 2
	}
	u32 := func(to *uint32) bool {
		if len(value) == 4 {
			*to = binary.BigEndian.Uint32(value)
		}
		return len(value) == 4
	}
	switch id {
	case fieldMinVersion:
		return u16(&h.Versions.Min)
	case fieldMaxVersion:
		return u16(&h.Versions.Max)
	case fieldLevel:
		return u32(&h.Level)
	case fieldMaxFrame:
		return u32(&h.MaxFrame)
	case fieldMaxMessage:
		return u32(&h.MaxMessage)
	case fieldRegion:
		return len(value) == copy(h.Region[:], value) && len(value) == len(h.Region)
	case fieldExtra:
		h.Extra = true
	}
	return true
}

// Negotiated is the result of two hellos.
type Negotiated struct {
	Version uint16
	Level   uint32
	Send    Bounds // of what this end sends
}

// Negotiate combines two hellos. region is the one in the peer's certificate; the hello must name the same.
func Negotiate(own, peer Hello, region [16]byte) (Negotiated, error) {
	t := Negotiated{
		Version: min(own.Versions.Max, peer.Versions.Max),
		Level:   min(own.Level, peer.Level),
		Send:    Bounds{Frame: min(own.MaxFrame, peer.MaxFrame), Message: peer.MaxMessage},
	}
	switch {
	case peer.Versions.Min > peer.Versions.Max || peer.Versions.Max == 0:
		return t, fault.New(fault.Invalid, "%d to %d is not a valid version range", peer.Versions.Min, peer.Versions.Max)
	case t.Version < own.Versions.Min || t.Version < peer.Versions.Min:
		return t, fault.New(fault.Unsupported, "this side supports versions %d to %d of the federation protocol, but the other side supports %d to %d",
			own.Versions.Min, own.Versions.Max, peer.Versions.Min, peer.Versions.Max).
			WithHint("upgrade the older region")
	case peer.Region != region:
		return t, fault.New(fault.Denied, "the peer's hello and certificate specify different regions")
	case peer.MaxFrame < MinFrame || peer.MaxMessage < peer.MaxFrame:
		return t, fault.New(fault.Invalid, "the peer's limits of %d bytes per frame and %d bytes per message are too small",
			peer.MaxFrame, peer.MaxMessage)
	}
	return t, floor.CheckPeer(peer.Level)
}
