package testacme

import (
	"context"
	"encoding/base64"
	"net/netip"
	"sync"
	"testing"

	"codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnstest"
	"codeberg.org/miekg/dns/dnsutil"

	"supercluster/test/testutil/must"
)

const zone = "example."

// DNS serves the zone `example` over TCP, and accepts signed updates of its TXT records.
type DNS struct {
	Address string

	mu sync.Mutex
	// names has the name of each TXT value.
	names map[string]string
	gone  sync.Map
}

func startDNS(t testing.TB) *DNS {
	d := &DNS{names: map[string]string{}}
	stop, address, err := dnstest.TCPServer("127.0.0.1:0", func(s *dns.Server) { s.Handler = dns.HandlerFunc(d.serve) })
	must.NoError(t, err)
	t.Cleanup(stop)
	d.Address = address
	return d
}

// Set adds or removes a TXT value.
func (d *DNS) Set(name, value string, present bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names[value] = name; !present {
		delete(d.names, value)
	}
}

// SetGone makes a name, which ends with a dot, lose its address or get it back.
func (d *DNS) SetGone(name string, gone bool) { d.gone.Store(name, gone) }

// TXT returns the values of a name.
func (d *DNS) TXT(name string) (values []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for value, of := range d.names {
		if of == name {
			values = append(values, value)
		}
	}
	return values
}

func (d *DNS) serve(_ context.Context, w dns.ResponseWriter, req *dns.Msg) {
	err := req.Unpack()
	secret, _ := base64.StdEncoding.DecodeString(Secret)
	signer, state, signed := dns.HmacTSIG{Secret: secret}, new(dns.TSIGOption), dnsutil.IsTSIG(req)
	valid := signed != nil && signed.Hdr.Name == KeyName+"." && dns.TSIGVerify(req, signer, state) == nil
	resp := dnsutil.SetReply(new(dns.Msg), req)
	name, kind := dnsutil.Question(req)
	header := dns.Header{Name: name, Class: dns.ClassINET}
	gone, _ := d.gone.Load(name)
	switch update := req.Opcode == dns.OpcodeUpdate; {
	case err != nil, signed != nil && !valid, update && (!valid || name != zone):
		resp.Rcode = dns.RcodeNotAuth
	case update:
		for _, rr := range req.Ns {
			if txt, ok := rr.(*dns.TXT); ok {
				d.Set(txt.Hdr.Name, txt.Txt[0], txt.Hdr.Class == dns.ClassINET)
			}
		}
	case kind == dns.TypeSOA:
		header.Name = zone
		resp.Ns = []dns.RR{&dns.SOA{Hdr: header, Ns: zone, Mbox: zone}}
	case kind == dns.TypeA && gone != true:
		resp.Answer = []dns.RR{&dns.A{Hdr: header, Addr: netip.MustParseAddr("127.0.0.1")}}
	case kind == dns.TypeTXT:
		for _, value := range d.TXT(name) {
			resp.Answer = append(resp.Answer, &dns.TXT{Hdr: header, Txt: []string{value}})
		}
	}
	if valid {
		resp.Pseudo = []dns.RR{dns.NewTSIG(signed.Hdr.Name, signed.Algorithm, signed.Fudge)}
		_ = dns.TSIGSign(resp, signer, state) // the client rejects a wrong signature
	}
	_, _ = resp.WriteTo(w)
}
