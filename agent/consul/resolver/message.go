package resolver

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"codeberg.org/miekg/dns"
)

// Questions and records are passed on as they were received. The library cannot represent a label that contains a dot, which
// DNS-SD allows, and it cannot truncate a message to some of its records.

// staleAnswer is the EDNS option Extended DNS Error (15) with the code Stale Answer (3).
var staleAnswer = []byte{0, 15, 0, 2, 0, 3}

// entry is the position of a question or a record in a message.
type entry struct {
	kind      uint16
	data, end int
}

// count returns the number of entries in a section, according to the header. Section 0 has the questions.
func count(packet []byte, section int) int { return int(binary.BigEndian.Uint16(packet[4+2*section:])) }

// entries returns the questions and the records of a message with a header, as far as they are complete.
func entries(packet []byte) (all []entry) {
	at := dns.MsgHeaderSize
	for i := range count(packet, 0) + count(packet, 1) + count(packet, 2) + count(packet, 3) {
		for at < len(packet) && packet[at] != 0 && packet[at] < 0xc0 {
			at += 1 + int(packet[at])
		}
		if at < len(packet) && packet[at] != 0 { // a pointer has two bytes
			at++
		}
		e := entry{data: at + 5, end: at + 5}
		if i >= count(packet, 0) {
			if e.data += 6; e.data > len(packet) {
				break
			}
			e.end = e.data + int(binary.BigEndian.Uint16(packet[e.data-2:]))
		}
		if e.end > len(packet) {
			break
		}
		e.kind, at = binary.BigEndian.Uint16(packet[at+1:]), e.end
		all = append(all, e)
	}
	return all
}

// header returns the header of a message with the given number of entries in each section.
func header(h dns.MsgHeader, counts ...int) []byte {
	m := dns.Msg{MsgHeader: h}
	_ = m.Pack() // only records can make it fail
	out := append(m.Data[:4], make([]byte, 8)...)
	for section, n := range counts {
		binary.BigEndian.PutUint16(out[4+2*section:], uint16(n))
	}
	return out
}

// optSize is the size of an OPT record without options.
const optSize = 11

// optRecord returns the OPT record of a message.
func optRecord(size, rcode uint16, dnssecOK bool, options []byte) []byte {
	out := []byte{0, 0, byte(dns.TypeOPT), byte(size >> 8), byte(size), byte(rcode >> 4), 0, 0, 0}
	if dnssecOK {
		out[7] = 0x80
	}
	return append(binary.BigEndian.AppendUint16(out, uint16(len(options))), options...)
}

// query is a valid query.
type query struct {
	*dns.Msg
	// question is the question section as it was received.
	question []byte
	// name is the queried name as text, with an underscore in place of each dot within a label.
	name string
	kind uint16
}

// parse returns a query, or else the response that rejects the packet. It returns neither if the packet is to be ignored.
func parse(packet []byte) (q *query, rejection []byte) {
	m := &dns.Msg{Data: packet, Options: dns.MsgOptionUnpackHeader}
	if m.Unpack() != nil || m.Response {
		return nil, nil
	}
	h, all := m.MsgHeader, entries(packet)
	h.Response, h.Authoritative, h.Zero = true, false, false
	if h.Opcode != dns.OpcodeQuery && h.Opcode != dns.OpcodeNotify {
		h.Rcode = dns.RcodeNotImplemented
		return nil, header(h)
	}
	h.Opcode, h.Rcode = dns.OpcodeQuery, dns.RcodeFormatError
	if len(all) == 0 || count(packet, 0) != 1 || count(packet, 1) > 1 || count(packet, 2) > 1 || count(packet, 3) > 2 {
		return nil, header(h)
	}
	m.Data, m.Options = packet[:all[len(all)-1].end], dns.MsgOptionUnpack // bytes after the last record are ignored
	question, err := packet[dns.MsgHeaderSize:all[0].end], m.Unpack()
	if len(m.Question) == 0 {
		return nil, header(h)
	}
	text := []byte(m.Question[0].Header().Name)
	for at := 0; question[at] != 0; at += 1 + int(question[at]) {
		if question[at] >= 0xc0 { // a pointer would have another meaning in another message
			return nil, header(h)
		}
		copy(text[at:], bytes.ReplaceAll(question[at+1:][:question[at]], []byte("."), []byte("_")))
	}
	if err != nil {
		return nil, append(header(h, 1), question...)
	}
	return &query{m, question, string(text), all[0].kind}, nil
}

// failure returns a response without records.
func (q *query) failure(rcode uint16) *dns.Msg {
	disabled := q.CheckingDisabled && q.Opcode == dns.OpcodeQuery
	return &dns.Msg{Response: true, Opcode: q.Opcode, Rcode: rcode, CheckingDisabled: disabled}
}

// recordsOf returns the positions of the records of a response, valid after the client's question. It packs the response
// again if it was changed, which an empty Data indicates, or if its records cannot be passed on as they are.
func (q *query) recordsOf(reply *dns.Msg) ([]entry, error) {
	if len(reply.Data) > 0 && len(reply.Question) == 1 {
		all := entries(reply.Data)
		opt := slices.IndexFunc(all[1:], func(e entry) bool { return e.kind == dns.TypeOPT })
		asked := reply.Data[dns.MsgHeaderSize:all[0].end] // the records point into it
		if len(asked) == len(q.question) && bytes.EqualFold(asked, q.question) && (opt < 0 || opt == len(all)-2) {
			return all[1:], nil
		}
	}
	if len(reply.Answer)+len(reply.Ns)+len(reply.Extra) == 0 {
		return nil, nil
	}
	reply.Pseudo = slices.DeleteFunc(reply.Pseudo, func(rr dns.RR) bool { _, option := rr.(dns.EDNS0); return !option })
	for _, rr := range reply.Answer {
		if h := rr.Header(); strings.EqualFold(h.Name, q.Question[0].Header().Name) {
			h.Name = q.name // becomes a pointer to the question
		}
	}
	reply.Question = []dns.RR{&dns.A{Hdr: dns.Header{Name: q.name}}} // only its size matters
	reply.Data = nil                                                 // the cache may hold the old buffer
	if err := reply.Pack(); err != nil {
		return nil, err
	}
	all := entries(reply.Data)
	for i, rr := range reply.Answer {
		// Leading labels of one byte are written instead of the pointer, so a dot among them has to be restored.
		owner := reply.Data[all[i].end:]
		for at := 0; rr.Header().Name == q.name && owner[at] == 1; at += 2 {
			owner[at+1] = q.question[at+1]
		}
	}
	return all[1:], nil
}
