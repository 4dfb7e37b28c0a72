// Package testdns has a DNS client and a small DNS server for tests. It keeps no state, and is safe for concurrent use.
package testdns

import (
	"context"
	"net"
	"testing"
	"time"

	"codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnstest"
	"codeberg.org/miekg/dns/dnsutil"
)

// Exchange sends a query over "udp" or "tcp". It waits long enough for a server on a busy machine.
func Exchange(ctx context.Context, query *dns.Msg, network, address string) (*dns.Msg, error) {
	client := dns.Client{Transport: &dns.Transport{Dialer: new(net.Dialer), ReadTimeout: 30 * time.Second}}
	reply, _, err := client.Exchange(ctx, query, network, address)
	return reply, err
}

// Serve answers queries of one type over UDP until the test ends, and returns its address. The function data returns the
// data of each record, in the format of a zone file.
func Serve(t testing.TB, kind string, data func() []string) string {
	t.Helper()
	handler := func(_ context.Context, w dns.ResponseWriter, query *dns.Msg) {
		reply := dnsutil.SetReply(new(dns.Msg), query)
		reply.Authoritative = true
		if name, asked := dnsutil.Question(query); dns.TypeToString[asked] == kind {
			for _, text := range data() {
				reply.Answer = append(reply.Answer, dnstest.New(name+" 1 IN "+kind+" "+text))
			}
		}
		_, _ = reply.WriteTo(w) // the client may have stopped
	}
	stop, address, err := dnstest.UDPServer("127.0.0.1:0", func(s *dns.Server) { s.Handler = dns.HandlerFunc(handler) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return address
}
