package dns

import (
	"encoding/binary"
	"net/netip"
)

// This package has its own encoder and decoder because a query takes only a few microseconds. A general library takes
// several times that for allocations alone (bench_test.go measures both). Tests parse every response with a library.

// Types, classes and codes of RFC 1035 and later RFCs.
const (
	typeA     uint16 = 1
	typeNS    uint16 = 2
	typeCNAME uint16 = 5
	typeSOA   uint16 = 6
	typePTR   uint16 = 12
	typeTXT   uint16 = 16
	typeAAAA  uint16 = 28
	typeSRV   uint16 = 33
	typeOPT   uint16 = 41
	typeIXFR  uint16 = 251
	typeAXFR  uint16 = 252
	typeMAILB uint16 = 253
	typeMAILA uint16 = 254
	typeANY   uint16 = 255

	classIN uint16 = 1
)

type rcode uint16

const (
	rcodeOK      rcode = 0
	rcodeFormat  rcode = 1
	rcodeServer  rcode = 2 // SERVFAIL
	rcodeName    rcode = 3 // NXDOMAIN
	rcodeNotImp  rcode = 4
	rcodeRefused rcode = 5
	rcodeBadVers rcode = 16 // BADVERS; needs EDNS
)

const (
	flagResponse  = 1 << 15
	flagAuthority = 1 << 10
	flagTruncated = 1 << 9
	flagRecursion = 1 << 8
	maskOpcode    = 0xf << 11
)

// Sizes in bytes.
const (
	headerSize  = 12
	optSize     = 11
	edeSize     = 6 // the EDE option that marks a stale response
	minUDP      = 512
	maxUDP      = 1232  // fits into an unfragmented packet on every path
	maxDatagram = 65507 // the largest UDP payload over IPv4
	maxTCP      = 65535
	maxNameSize = 255
	maxLabels   = 127
	maxQuery    = 4096
)

// query is a parsed query. question points into the packet.
type query struct {
	id    uint16
	flags uint16
	// question is the question section as received, so that the response repeats the case of the name. It is empty if it
	// could not be parsed.
	question []byte
	// name is the queried name in wire format and lower case. labels has the offsets of its labels.
	name   [maxNameSize]byte
	size   int
	labels [maxLabels + 1]uint8
	depth  int
	kind   uint16
	class  uint16
	// edns is true if the query has an OPT record. payload is the UDP payload size in that record, and do its DO bit.
	edns    bool
	version uint8
	payload int
	do      bool
	// subnet is the network of the client according to a resolver (RFC 7871), if valid.
	subnet netip.Prefix
}

// parse parses a query. ok is false if the packet gets no response, because it is too short or is a response itself.
// Otherwise code says whether the query is valid.
func (q *query) parse(packet []byte) (code rcode, ok bool) {
	q.question, q.size, q.depth, q.edns, q.payload, q.do = nil, 0, 0, false, minUDP, false
	q.subnet = netip.Prefix{}
	if len(packet) < headerSize {
		return 0, false
	}
	q.id = binary.BigEndian.Uint16(packet)
	q.flags = binary.BigEndian.Uint16(packet[2:])
	if q.flags&flagResponse != 0 {
		return 0, false
	}
	if q.flags&maskOpcode != 0 {
		return rcodeNotImp, true
	}
	count := func(i int) int { return int(binary.BigEndian.Uint16(packet[4+2*i:])) }
	if count(0) != 1 || count(1) != 0 || count(2) != 0 {
		return rcodeFormat, true
	}
	end, ok := q.parseQuestion(packet)
	if !ok {
		q.question = nil
		return rcodeFormat, true
	}
	for range count(3) {
		if end, ok = q.parseExtra(packet, end); !ok {
			return rcodeFormat, true
		}
	}
	if q.edns && q.version != 0 {
		return rcodeBadVers, true
	}
	return rcodeOK, true
}

func (q *query) parseQuestion(packet []byte) (end int, ok bool) {
	at := headerSize
	for {
		if at >= len(packet) {
			return 0, false
		}
		n := int(packet[at])
		// The first name of a message cannot be compressed: there is no earlier name to point to.
		if n > 63 || at+1+n > len(packet) || q.size+1+n > maxNameSize || q.depth > maxLabels {
			return 0, false
		}
		q.labels[q.depth] = uint8(q.size)
		q.name[q.size] = byte(n)
		for i := range n {
			q.name[q.size+1+i] = lower(packet[at+1+i])
		}
		q.size += 1 + n
		at += 1 + n
		if n == 0 {
			break
		}
		q.depth++
	}
	if at+4 > len(packet) {
		return 0, false
	}
	q.kind = binary.BigEndian.Uint16(packet[at:])
	q.class = binary.BigEndian.Uint16(packet[at+2:])
	q.question = packet[headerSize : at+4]
	return at + 4, true
}

// parseExtra parses an additional record. Records other than OPT are ignored.
func (q *query) parseExtra(packet []byte, at int) (end int, ok bool) {
	root := at < len(packet) && packet[at] == 0
	if at, ok = skipName(packet, at); !ok || at+10 > len(packet) {
		return 0, false
	}
	kind := binary.BigEndian.Uint16(packet[at:])
	end = at + 10 + int(binary.BigEndian.Uint16(packet[at+8:]))
	if end > len(packet) {
		return 0, false
	}
	if kind == typeOPT {
		if q.edns || !root {
			return 0, false
		}
		q.edns = true
		q.payload = max(int(binary.BigEndian.Uint16(packet[at+2:])), minUDP)
		q.version = packet[at+5]
		q.do = packet[at+6]&0x80 != 0
		q.subnet = clientSubnet(packet[at+10 : end])
	}
	return end, true
}

// optionSubnet is the code of the EDNS option Client Subnet.
const optionSubnet = 8

// clientSubnet returns the network in the options of an OPT record. It ignores malformed options.
func clientSubnet(options []byte) netip.Prefix {
	for len(options) >= 4 {
		code, end := binary.BigEndian.Uint16(options), 4+int(binary.BigEndian.Uint16(options[2:]))
		if end > len(options) {
			break
		}
		if data := options[4:end]; code == optionSubnet && len(data) >= 4 {
			var raw [16]byte
			copy(raw[:], data[4:])
			switch binary.BigEndian.Uint16(data) {
			case 1:
				return netip.PrefixFrom(netip.AddrFrom4([4]byte(raw[:4])), int(data[2]))
			case 2:
				return netip.PrefixFrom(netip.AddrFrom16(raw), int(data[2]))
			}
		}
		options = options[end:]
	}
	return netip.Prefix{}
}

// skipName returns the end of a name, which may be compressed. It does not follow pointers.
func skipName(packet []byte, at int) (end int, ok bool) {
	for at < len(packet) {
		n := int(packet[at])
		switch {
		case n == 0:
			return at + 1, true
		case n >= 0xc0:
			return at + 2, at+2 <= len(packet)
		case n > 63:
			return 0, false
		}
		at += 1 + n
	}
	return 0, false
}

// label returns a label of the name, counted from the left.
func (q *query) label(i int) []byte {
	at := int(q.labels[i])
	return q.name[at+1 : at+1+int(q.name[at])]
}

// reply is a response under construction.
type reply struct {
	buf   []byte
	limit int // maximum size of the message in bytes, without the OPT record
	edns  bool
	do    bool
	stale bool // the response is marked as stale; only with edns
	full  bool // a record did not fit
	// shortened is true if answers below Consul's domain did not fit.
	shortened bool
	// subnet is the Client Subnet option of the response, if it has one.
	subnet []byte
}

// reset removes everything that was added since the reply was start, which had no records.
func (r *reply) reset(start reply) {
	start.buf = r.buf[:len(start.buf)]
	*r = start
	clear(r.buf[4+2*sectionAnswer : headerSize])
	r.unset(flagTruncated)
}

// begin writes the header and the question.
func (r *reply) begin(q *query, limit int) {
	if q.edns {
		limit -= optSize
	}
	r.limit, r.edns, r.do, r.stale, r.full = limit, q.edns, q.do, false, false
	r.subnet, r.shortened = nil, false
	r.buf = append(r.buf[:0], make([]byte, headerSize)...)
	r.buf = append(r.buf, q.question...)
	binary.BigEndian.PutUint16(r.buf, q.id)
	binary.BigEndian.PutUint16(r.buf[2:], flagResponse|q.flags&(maskOpcode|flagRecursion))
	if len(q.question) > 0 {
		r.buf[5] = 1
	}
}

// The sections of a message, numbered like their counts in the header.
const (
	sectionAnswer     = 1
	sectionAuthority  = 2
	sectionAdditional = 3
)

// add appends a record if it fits. The record may be in several parts.
func (r *reply) add(section int, parts ...[]byte) bool {
	size := len(r.buf)
	for _, p := range parts {
		size += len(p)
	}
	if size > r.limit {
		r.full = true
		return false
	}
	for _, p := range parts {
		r.buf = append(r.buf, p...)
	}
	r.count(section)
	return true
}

func (r *reply) count(section int) {
	at := 4 + 2*section
	binary.BigEndian.PutUint16(r.buf[at:], binary.BigEndian.Uint16(r.buf[at:])+1)
}

func (r *reply) set(flags uint16) {
	binary.BigEndian.PutUint16(r.buf[2:], binary.BigEndian.Uint16(r.buf[2:])|flags)
}

func (r *reply) unset(flags uint16) {
	binary.BigEndian.PutUint16(r.buf[2:], binary.BigEndian.Uint16(r.buf[2:])&^flags)
}

// markPersonal tells a resolver that the response is only valid for the client's network, if it sent one. It must be called
// before records are added.
func (r *reply) markPersonal(subnet netip.Prefix) {
	if !subnet.IsValid() {
		return
	}
	family, bits, size := byte(1), byte(subnet.Bits()), (subnet.Bits()+7)/8
	if subnet.Addr().Is6() {
		family = 2
	}
	r.subnet = append([]byte{0, optionSubnet, 0, byte(4 + size), 0, family, bits, bits}, subnet.Masked().Addr().AsSlice()[:size]...)
	r.limit -= len(r.subnet)
}

// markStale marks the response as stale in the OPT record, if the client supports EDNS. It must be called before records
// are added, because it reserves space.
func (r *reply) markStale() {
	if r.edns && !r.stale {
		r.stale = true
		r.limit -= edeSize
	}
}

// staleAnswer is the option Extended DNS Error (15) with the code Stale Answer (3) of RFC 8914.
var staleAnswer = [edeSize]byte{0, 15, 0, 2, 0, 3}

// end writes the response code and the OPT record, and returns the complete message.
func (r *reply) end(code rcode) []byte {
	r.set(uint16(code) & 0xf)
	if r.edns {
		r.buf = append(r.buf, 0, 0, byte(typeOPT), maxUDP>>8, maxUDP&0xff, byte(code>>4), 0, 0, 0, 0, 0)
		if r.do {
			r.buf[len(r.buf)-4] = 0x80
		}
		options := len(r.buf)
		if r.buf = append(r.buf, r.subnet...); r.stale {
			r.buf = append(r.buf, staleAnswer[:]...)
		}
		r.buf[options-1] = byte(len(r.buf) - options)
		r.count(sectionAdditional)
	}
	return r.buf
}

func lower(c byte) byte {
	if c >= 'A' && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}
