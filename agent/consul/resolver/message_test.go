package resolver

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnstest"

	"supercluster/test/testutil/scale"
)

const (
	typeA = "\x00\x01\x00\x01"
	// addressOfQuestion is an A record whose owner is a pointer to the question.
	addressOfQuestion = "\xc0\x0c" + typeA + "\x00\x00\x00\x01\x00\x04\x0a\x00\x00\x01"
)

// queryFor returns a query with EDNS for the addresses of a name in wire format.
func queryFor(name string) []byte {
	return slices.Concat(header(dns.MsgHeader{ID: 7}, 1, 0, 0, 1), []byte(name+typeA), optRecord(dns.MinMsgSize, 0, false, nil))
}

// relay returns what a client gets over UDP for the response of an upstream, or nil if that is discarded. With repack, the
// response counts as changed, like one from the cache.
func relay(t *testing.T, q *query, response []byte, repack bool) []byte {
	reply := &dns.Msg{Data: response}
	if reply.Unpack() != nil {
		return nil
	}
	r := New(Config{Domains: []string{"test"}})
	r.followAlias(t.Context(), q, reply)
	if repack {
		reply.Data = nil
	}
	records, err := q.recordsOf(reply)
	if err != nil {
		return nil
	}
	return r.encode(q, reply, records, FromServer, dns.MinMsgSize)
}

// mutate returns a copy of a packet with up to three changes.
func mutate(random *rand.Rand, packet []byte) []byte {
	const special = "\x00\x01\x02\x05\x0c\x29\x3f\x40\xc0\xfa\xff."
	out := bytes.Clone(packet)
	for range random.IntN(4) {
		switch at := random.IntN(len(out)); random.IntN(8) {
		case 0:
			out = out[:at+1]
		case 1:
			out = slices.Insert(out, at, special[random.IntN(len(special))])
		case 2, 3:
			out[at] = byte(random.Uint32())
		default:
			out[at] = special[random.IntN(len(special))]
		}
	}
	return out
}

// sampleResponses returns responses to a query for a.web.test.
func sampleResponses(t *testing.T) [][]byte {
	const start = "\x00\x07\x81\x80\x00\x01\x00\x01\x00\x00\x00\x00\x01a\x03web\x04test\x00" + typeA
	all := [][]byte{[]byte(start + addressOfQuestion), []byte(start + "\xc0\x0c\x00\x05\x00\x01\x00\x00\x00\x01\x00\x00")} // an empty CNAME
	records := func(texts ...string) (all []dns.RR) {
		for _, text := range texts {
			all = append(all, dnstest.New("a.web.test. 1 IN "+text))
		}
		return all
	}
	for _, m := range []*dns.Msg{
		{Answer: records("CNAME b.example.")},
		{Answer: records(slices.Repeat([]string{"A 10.0.0.1"}, 32)...), UDPSize: maxUDP},
		{Answer: records("SRV 1 1 80 n.test.", `TXT "x"`), Ns: records("SOA ns.test. host.test. 1 2 3 4 5"), Extra: records("AAAA ::1")},
		{Answer: records("A 10.0.0.1"), Pseudo: []dns.RR{&dns.NSID{Nsid: strings.Repeat("ab", dns.MinMsgSize)}}},
		{Answer: records("A 10.0.0.1"), UDPSize: maxUDP, Pseudo: []dns.RR{dns.NewTSIG("key.", dns.HmacSHA256, 300, 1)}},
	} {
		m.Response, m.Question = true, dns.NewMsg("a.web.test.", dns.TypeA).Question
		if err := m.Pack(); err != nil {
			t.Fatal(err)
		}
		all = append(all, m.Data)
	}
	return all
}

// No packet of a client or of an upstream causes a panic, or a response that is invalid or too large.
func TestDamagedPackets(t *testing.T) {
	responses, relayed, seeds := sampleResponses(t), 0, scale.Seeds(t, 25000)
	for seed := range uint64(seeds) {
		random := rand.New(rand.NewPCG(seed, 0))
		packet, response := queryFor("\x01a\x03web\x04test\x00"), responses[random.IntN(len(responses))]
		if seed%2 == 0 {
			packet = mutate(random, packet)
		} else {
			response = mutate(random, response)
		}
		q, out := parse(packet)
		if q != nil {
			out = relay(t, q, response, random.IntN(2) == 0)
		}
		if out == nil {
			continue
		}
		got := &dns.Msg{Data: out}
		err := got.Unpack()
		if err != nil || len(out) > dns.MinMsgSize || !bytes.HasPrefix(out, packet[:2]) || q != nil && !bytes.Contains(out, q.question) {
			t.Fatalf("seed %d: the query %q and the response %q gave %q (error %v)", seed, packet, response, out, err)
		}
		relayed += min(len(got.Answer), 1)
	}
	if relayed < seeds/5 {
		t.Errorf("only %d of %d responses had an answer", relayed, seeds)
	}
}

// The library does not compress labels of one byte, and cannot write one that is a dot.
func TestRepackedOwner(t *testing.T) {
	for name, want := range map[string]string{
		"\x03a.b\x04test\x00":          "\xc0\x0c",
		"\x01.\x04test\x00":            "\x01.\xc0\x0e",
		"\x01a\x01.\x02..\x04test\x00": "\x01a\x01.\xc0\x10",
	} {
		q, _ := parse(queryFor(name))
		out := relay(t, q, append(header(dns.MsgHeader{Response: true}, 1, 1), name+typeA+addressOfQuestion...), true)
		if !bytes.Contains(out, []byte(name+typeA+want+typeA)) {
			t.Errorf("%q: got %q, want the owner %q", name, out, want)
		}
	}
}
