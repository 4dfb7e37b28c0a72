package wire

import (
	"encoding/binary"

	"supercluster/internal/base/fault"
)

// protocol is the version of frames and first frames. A peer of another version is refused.
const protocol = 1

// helloMagic begins every first frame: a port scanner or an HTTP client is recognized by its absence.
const helloMagic = "SCW"

// hello is the first frame of whoever dialed.
type hello struct {
	kind     Kind
	region   string
	regionID [16]byte // zero while the node does not know it
	from     string
	to       string
	// fromReplica and toReplica are as in Peer. They are left out between founders, which may be of a version without them.
	fromReplica, toReplica uint64
}

// welcome answers it.
type welcome struct {
	// refusal says why the connection is not served; empty when it is.
	refusal  string
	kind     fault.Kind // of the refusal
	region   string
	regionID [16]byte
	// probe is about the node that dialed; only for KindProbe.
	probe ProbeAnswer
	// offersHistory: the node compares histories. history is what it has told in the next frame.
	offersHistory bool
	history       string
}

// Flags for offersHistory, in the byte that earlier versions do not read in each case.
const (
	offerAccepted = 4 // beside the bits of the probe
	offerRefused  = 2 // in place of Known
)

func (h *hello) encode() []byte {
	b := append([]byte(nil), helloMagic...)
	b = append(b, protocol, byte(h.kind))
	b = append(b, h.regionID[:]...)
	b = appendText(b, h.region)
	b = appendText(b, h.from)
	b = appendText(b, h.to)
	if h.fromReplica != 0 || h.toReplica != 0 {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, h.fromReplica), h.toReplica)
	}
	return b
}

func decodeHello(b []byte) (hello, error) {
	var h hello
	d := decoder{b: b}
	if string(d.take(len(helloMagic))) != helloMagic {
		return h, fault.New(fault.Invalid, "not a region node: unexpected protocol header")
	}
	if v := d.u8(); v != protocol {
		return h, fault.New(fault.Unsupported, "unsupported protocol version %d; this node supports %d", v, protocol)
	}
	h.kind = Kind(d.u8())
	copy(h.regionID[:], d.take(16))
	h.region, h.from, h.to = d.text(), d.text(), d.text()
	if len(d.b) == 16 {
		h.fromReplica, h.toReplica = d.u64(), d.u64()
	}
	return h, d.done()
}

func (w *welcome) encode() []byte {
	b := []byte{protocol, byte(w.kind), 0}
	if w.refusal == "" {
		b[1] = w.probe.bits()
	}
	if w.probe.Known {
		b[2] = 1
	}
	if w.offersHistory && w.refusal == "" {
		b[1] |= offerAccepted
	} else if w.offersHistory {
		b[2] = offerRefused
	}
	b = append(b, w.regionID[:]...)
	b = appendText(b, w.region)
	return appendText(b, w.refusal)
}

func decodeWelcome(b []byte) (welcome, error) {
	var w welcome
	d := decoder{b: b}
	if v := d.u8(); v != protocol {
		return w, fault.New(fault.Unsupported, "unsupported protocol version %d; this node supports %d", v, protocol)
	}
	kind, known := d.u8(), d.u8()
	w.probe.Known = known == 1
	copy(w.regionID[:], d.take(16))
	w.region, w.refusal = d.text(), d.text()
	if w.refusal != "" {
		w.kind, w.offersHistory = fault.Kind(kind), known == offerRefused
	} else {
		w.offersHistory = kind&offerAccepted != 0
		w.probe.Unsure, w.probe.Restored = kind&probeUnsure != 0, kind&probeRestored != 0
	}
	return w, d.done()
}

// maxText is the length in bytes of the longest text that any release sends.
const maxText = 1024

// appendText appends a length of two bytes and the text, cut at maxText.
func appendText(b []byte, s string) []byte {
	s = s[:min(len(s), maxText)]
	b = binary.BigEndian.AppendUint16(b, uint16(len(s)))
	return append(b, s...)
}

// decoder reads the fields of a payload. After the end it gives zeros, and done gives an error.
type decoder struct {
	b     []byte
	short bool
	long  bool // a text exceeded maxText
}

func (d *decoder) take(n int) []byte {
	if d.short || len(d.b) < n {
		d.short = true
		return make([]byte, n)
	}
	v := d.b[:n]
	d.b = d.b[n:]
	return v
}

func (d *decoder) u8() byte    { return d.take(1)[0] }
func (d *decoder) u16() uint16 { return binary.BigEndian.Uint16(d.take(2)) }
func (d *decoder) u32() uint32 { return binary.BigEndian.Uint32(d.take(4)) }
func (d *decoder) u64() uint64 { return binary.BigEndian.Uint64(d.take(8)) }

func (d *decoder) text() string {
	n := int(d.u16())
	d.long = d.long || n > maxText
	return string(d.take(n))
}

// rest gives what is left.
func (d *decoder) rest() []byte {
	v := d.b
	d.b = nil
	return v
}

func (d *decoder) done() error {
	switch {
	case d.short:
		return fault.New(fault.Corrupt, "frame is too short")
	case d.long:
		return fault.New(fault.Corrupt, "frame has a text of more than %d bytes", maxText)
	case len(d.b) > 0:
		return fault.New(fault.Corrupt, "frame has %d trailing bytes", len(d.b))
	default:
		return nil
	}
}
