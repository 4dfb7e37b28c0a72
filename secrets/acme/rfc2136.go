package acme

import (
	"context"
	"slices"
	"time"

	"github.com/miekg/dns"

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
	update := new(dns.Msg).SetUpdate(zone)
	records := []dns.RR{&dns.TXT{Hdr: dns.RR_Header{Name: change.FQDN, Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: recordTTL}, Txt: []string{change.Value}}}
	if change.Action == actionPresent {
		update.Insert(records)
	} else {
		update.Remove(records)
	}
	resp, err := a.exchange(ctx, update)
	if err == nil && resp.Rcode != dns.RcodeSuccess {
		return fault.New(fault.Denied, "the DNS server rejected the update of %s in zone %s with %s", change.FQDN, zone, dns.RcodeToString[resp.Rcode]).
			WithHint("allow the key to update this TXT record")
	}
	return err
}

func (a *attempt) zoneOf(ctx context.Context, name string) (string, error) {
	if zone := a.settings().GetDns().GetRfc2136().GetZone(); zone != "" {
		return dns.Fqdn(zone), nil
	}
	// The parents are tried too, because a wildcard CNAME hides the zone of the name itself.
	for _, start := range dns.Split(name) {
		resp, err := a.exchange(ctx, new(dns.Msg).SetQuestion(name[start:], dns.TypeSOA))
		if err != nil {
			return "", err
		}
		if len(resp.Answer) > 0 && resp.Answer[0].Header().Rrtype == dns.TypeCNAME {
			continue
		}
		for _, rr := range slices.Concat(resp.Answer, resp.Ns) {
			if h := rr.Header(); h.Rrtype == dns.TypeSOA && dns.IsSubDomain(h.Name, name) {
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
	key := dns.Fqdn(settings.GetKeyName())
	m.SetTsig(key, dns.Fqdn(settings.GetAlgorithm()), tsigFudge, time.Now().Unix())
	client := dns.Client{Net: "tcp", Timeout: requestTimeout, TsigSecret: map[string]string{key: a.Secrets.GetDns()}}
	resp, _, err := client.ExchangeWithConnContext(ctx, m, &dns.Conn{Conn: conn})
	switch {
	case resp != nil && resp.Rcode == dns.RcodeNotAuth:
		return nil, fault.New(fault.Denied, "the DNS server responded with NOTAUTH").WithHint("check key_name, algorithm, secret and zone, and the clocks of both servers")
	case err != nil:
		return nil, unreachable(ctx, "the DNS server", err)
	}
	return resp, nil
}
