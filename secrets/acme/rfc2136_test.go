package acme

import (
	"context"
	"encoding/base64"
	"net"
	"testing"
	"time"

	"codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnstest"
	"codeberg.org/miekg/dns/dnsutil"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestExchangeSigned_VerifiesTheResponse(t *testing.T) {
	const secret = "0123456789abcdef"
	for name, tt := range map[string]struct {
		key, secret string
		age         time.Duration
		accepted    bool
	}{
		"valid":          {"acme.", secret, 0, true},
		"another secret": {"acme.", "other", 0, false},
		"another key":    {"other.", secret, 0, false},
		"expired":        {"acme.", secret, time.Hour, false},
	} {
		t.Run(name, func(t *testing.T) {
			respond := func(_ context.Context, w dns.ResponseWriter, req *dns.Msg) {
				_ = req.Unpack() // the exchange fails if any step here does
				resp := dnsutil.SetReply(new(dns.Msg), req)
				resp.Pseudo = []dns.RR{dns.NewTSIG(tt.key, dns.HmacSHA256, tsigFudge, time.Now().Add(-tt.age).Unix())}
				_ = dns.TSIGSign(resp, dns.HmacTSIG{Secret: []byte(tt.secret)}, &dns.TSIGOption{RequestMAC: dnsutil.IsTSIG(req).MAC})
				_, _ = resp.WriteTo(w)
			}
			stop, address, err := dnstest.TCPServer("127.0.0.1:0", func(s *dns.Server) { s.Handler = dns.HandlerFunc(respond) })
			if err != nil {
				t.Fatal(err)
			}
			defer stop()
			conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()
			settings := &pb.ACMEDynamicUpdate{KeyName: "ACME", Algorithm: "hmac-sha256"}
			encoded := base64.StdEncoding.EncodeToString([]byte(secret))
			resp, err := exchangeSigned(t.Context(), conn, dns.NewMsg("test.", dns.TypeSOA), settings, encoded)
			if resp == nil || (err == nil) != tt.accepted {
				t.Errorf("got the response %v and the error %v, want accepted=%v", resp, err, tt.accepted)
			}
		})
	}
}
