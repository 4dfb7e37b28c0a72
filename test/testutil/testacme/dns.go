package testacme

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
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
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	d, started := &DNS{Address: listener.Addr().String(), names: map[string]string{}}, make(chan struct{})
	s := &dns.Server{
		Listener: listener, Handler: dns.HandlerFunc(d.serve), TsigSecret: map[string]string{KeyName + ".": Secret},
		MsgAcceptFunc: func(dns.Header) dns.MsgAcceptAction { return dns.MsgAccept }, NotifyStartedFunc: func() { close(started) },
	}
	go func() { _ = s.ActivateAndServe() }()
	<-started
	t.Cleanup(func() { must(t, s.Shutdown()) })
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

func (d *DNS) serve(w dns.ResponseWriter, req *dns.Msg) {
	resp, q := new(dns.Msg).SetReply(req), req.Question[0]
	header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET}
	gone, _ := d.gone.Load(q.Name)
	switch update := req.Opcode == dns.OpcodeUpdate; {
	case w.TsigStatus() != nil, update && (req.IsTsig() == nil || q.Name != zone):
		resp.Rcode = dns.RcodeNotAuth
	case update:
		for _, rr := range req.Ns {
			if txt, ok := rr.(*dns.TXT); ok {
				d.Set(txt.Hdr.Name, txt.Txt[0], txt.Hdr.Class == dns.ClassINET)
			}
		}
	case q.Qtype == dns.TypeSOA:
		header.Name = zone
		resp.Ns = []dns.RR{&dns.SOA{Hdr: header, Ns: zone, Mbox: zone}}
	case q.Qtype == dns.TypeA && gone != true:
		resp.Answer = []dns.RR{&dns.A{Hdr: header, A: net.IPv4(127, 0, 0, 1)}}
	case q.Qtype == dns.TypeTXT:
		for _, value := range d.TXT(q.Name) {
			resp.Answer = append(resp.Answer, &dns.TXT{Hdr: header, Txt: []string{value}})
		}
	}
	if signed := req.IsTsig(); signed != nil {
		resp.SetTsig(signed.Hdr.Name, signed.Algorithm, signed.Fudge, time.Now().Unix())
	}
	_ = w.WriteMsg(resp)
}
