package programs

import (
	"context"
	"fmt"
	"net"
	"strings"

	"codeberg.org/miekg/dns"
)

const regionWideBinding = `kind: role
tenant: "*"
name: patroni
rules: ` + consulPatroniRules + `
  - {verbs: [put], kinds: [instance]}
---
kind: binding
tenant: "*"
name: patroni
roles: [patroni]
subjects: [{token: patroni}]
`

func testPatroniOnConsul(s *consulSession) {
	// Patroni's checks name loopback addresses here, which the region accepts only from a token that may register any instance.
	token := s.run(s.region.command(s.ctx(), s.region.group.Dir, "token", "create", "patroni", "--region-wide"))
	apply := s.region.command(s.ctx(), s.region.group.Dir, "apply", "-f", "-")
	apply.Stdin = strings.NewReader(regionWideBinding)
	s.run(apply)
	testPatroniFailover(s.session, patroniStore{
		section: "consul", scope: "service/shop/",
		settings: object{
			"url": "https://" + s.address, "cacert": s.Path("ca.pem"), "token": strings.TrimSpace(token),
			"register_service": true, "service_check_interval": "1s",
		},
		published: func(primary, replica *patroni) {
			s.Helper()
			var replicas string
			if replica != nil {
				replicas = replica.address
			}
			s.awaitRecords("primary.shop.service.consul.", primary.address)
			s.awaitRecords("master.shop.service.consul.", primary.address) // patroni/patroni#2517
			s.awaitRecords("replica.shop.service.consul.", replicas)
		},
	})
}

// awaitRecords waits until the A and SRV records of a name are those of one address, or until there are none if it is empty.
func (s *consulSession) awaitRecords(name, address string) {
	s.Helper()
	host, port, _ := net.SplitHostPort(address)
	for kind, want := range map[uint16]string{dns.TypeA: host, dns.TypeSRV: port} {
		s.eventually(name, func(ctx context.Context) error {
			res, err := dns.Exchange(ctx, dns.NewMsg(name, kind), "udp", s.region.dns[s.region.followerNode()])
			if err != nil {
				return err
			}
			if res.Rcode != dns.RcodeSuccess && res.Rcode != dns.RcodeNameError {
				return fmt.Errorf("got %s", dns.RcodeToString[res.Rcode])
			}
			var got []string
			for _, record := range res.Answer {
				switch record := record.(type) {
				case *dns.A:
					got = append(got, record.Addr.String())
				case *dns.SRV:
					got = append(got, fmt.Sprint(record.Port))
				}
			}
			return same(strings.Join(got, " "), want)
		})
	}
}
