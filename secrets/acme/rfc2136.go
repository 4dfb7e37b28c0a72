package acme

import (
	"context"
	"encoding/base64"
	"net"
	"slices"
	"strings"

	"codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnsutil"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// These are in seconds.
const (
	recordTTL = 30
	tsigFudge = 300
)

// sendUpdate changes one value and keeps the others, because a wildcard and its parent share a record.
func (a *attempt) sendUpdate(ctx context.Context, change txtChange) error {
	zone, err := a.zoneOf(ctx, change.FQDN)
	if err != nil {
		return err
	}
	record := &dns.TXT{Hdr: dns.Header{Name: change.FQDN, Class: dns.ClassNONE}, Txt: []string{change.Value}} // removes the value
	if change.Action == actionPresent {
		record.Hdr.Class, record.Hdr.TTL = dns.ClassINET, recordTTL
	}
	update := dns.NewMsg(zone, dns.TypeSOA)
	update.Opcode, update.RecursionDesired, update.Ns = dns.OpcodeUpdate, false, []dns.RR{record}
	resp, err := a.exchange(ctx, update)
	if err == nil && resp.Rcode != dns.RcodeSuccess {
		return fault.New(fault.Denied, "the DNS server rejected the update of %s in zone %s with %s", change.FQDN, zone, dns.RcodeToString[resp.Rcode]).
			WithHint("allow the key to update this TXT record")
	}
	return err
}

func (a *attempt) zoneOf(ctx context.Context, name string) (string, error) {
	if zone := a.settings().GetDns().GetRfc2136().GetZone(); zone != "" {
		return dnsutil.Fqdn(zone), nil
	}
	// The parents are tried too, because a wildcard CNAME hides the zone of the name itself.
	for start, end := 0, false; !end; start, end = dnsutil.Next(name, start) {
		resp, err := a.exchange(ctx, dns.NewMsg(name[start:], dns.TypeSOA))
		if err != nil {
			return "", err
		}
		if len(resp.Answer) > 0 && dns.RRToType(resp.Answer[0]) == dns.TypeCNAME {
			continue
		}
		for _, rr := range slices.Concat(resp.Answer, resp.Ns) {
			if h := rr.Header(); dns.RRToType(rr) == dns.TypeSOA && dnsutil.IsBelow(h.Name, name) {
				return h.Name, nil
			}
		}
	}
	return "", fault.New(fault.NotFound, "the DNS server has no zone for %s", name).WithHint("check acme.dns.rfc2136.server, or set zone")
}

// exchange signs and sends a message.
func (a *attempt) exchange(ctx context.Context, m *dns.Msg) (*dns.Msg, error) {
	settings := a.settings().GetDns().GetRfc2136()
	conn, err := a.dialer().DialContext(ctx, "tcp", settings.GetServer())
	if err != nil {
		return nil, unreachable(ctx, "the DNS server", err)
	}
	hangUp := func() { _ = conn.Close() }
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)()
	resp, err := exchangeSigned(ctx, conn, m, settings, a.Secrets.GetDns())
	switch {
	case resp != nil && resp.Rcode == dns.RcodeNotAuth:
		return nil, fault.New(fault.Denied, "the DNS server responded with NOTAUTH").WithHint("check key_name, algorithm, secret and zone, and the clocks of both servers")
	case err != nil:
		return nil, unreachable(ctx, "the DNS server", err)
	}
	return resp, nil
}

// exchangeSigned signs a message with TSIG, and verifies the signature of the response if it has one.
func exchangeSigned(ctx context.Context, conn net.Conn, m *dns.Msg, settings *pb.ACMEDynamicUpdate, secret string) (*dns.Msg, error) {
	key, err := base64.StdEncoding.DecodeString(secret)
	if err != nil {
		return nil, err
	}
	signer, state := dns.HmacTSIG{Secret: key}, new(dns.TSIGOption)
	keyName := dnsutil.Fqdn(settings.GetKeyName())
	m.Pseudo = []dns.RR{dns.NewTSIG(keyName, dnsutil.Fqdn(settings.GetAlgorithm()), tsigFudge)}
	if err := dns.TSIGSign(m, signer, state); err != nil {
		return nil, err
	}
	resp, _, err := (&dns.Client{Transport: &dns.Transport{ReadTimeout: requestTimeout}}).ExchangeWithConn(ctx, m, conn)
	if err != nil || dnsutil.IsTSIG(resp) == nil {
		return resp, err
	}
	if !strings.EqualFold(dnsutil.IsTSIG(resp).Hdr.Name, keyName) { // the library does not compare the names
		return resp, dns.ErrKey
	}
	return resp, dns.TSIGVerify(resp, signer, state)
}
