//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	mdns "codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnsutil"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testdns"
)

// digest prints the code, the answers and the additional records of a response, without the class and a TTL of 0.
func digest(m *mdns.Msg) string {
	out := mdns.RcodeToString[m.Rcode]
	for _, section := range [][]mdns.RR{m.Answer, m.Extra} {
		var lines []string
		for _, rr := range section {
			fields := strings.Fields(rr.String())
			if fields = slices.Delete(fields, 2, 3); fields[1] == "0" {
				fields = slices.Delete(fields, 1, 2)
			}
			lines = append(lines, " "+strings.Join(fields, " "))
		}
		slices.Sort(lines)
		out += " |" + strings.Join(lines, ",")
	}
	return out
}

func dnsQuestion(t testing.TB, question string) *mdns.Msg {
	t.Helper()
	name, kind, _ := strings.Cut(question, " ")
	if strings.HasPrefix(kind, "PTR") {
		name = dnsutil.ReverseAddr(netip.MustParseAddr(name))
	}
	m := mdns.NewMsg(name, mdns.StringToType[kind])
	if err := m.Pack(); err != nil {
		t.Fatal(err)
	}
	return m
}

// withDNSHeader returns a client that sends one more header.
func (c *client) withDNSHeader(name, value string) *client {
	other := *c
	if other.header = c.header.Clone(); other.header == nil {
		other.header = http.Header{}
	}
	other.header.Set(name, value)
	return &other
}

// dig passes a question such as "web.service.consul A" on as an agent does.
func (c *client) dig(question string) *mdns.Msg {
	c.t.Helper()
	packet := dnsQuestion(c.t, question).Data
	res := c.withDNSHeader("Content-Type", "application/dns-message").do(http.MethodPost, "/v1/internal/dns", packet).want(http.StatusOK, "")
	m := &mdns.Msg{Data: []byte(res.body)}
	c.must(m.Unpack())
	return m
}

// wantDNS compares responses. In the expected text, @ is the name of the question.
func (c *client) wantDNS(answers map[string]string) {
	c.t.Helper()
	for question, want := range answers {
		m := c.dig(question)
		if got, want := digest(m), strings.ReplaceAll(want, "@", m.Question[0].Header().Name); got != want {
			c.t.Errorf("%s:\n got %s\nwant %s", question, got, want)
		}
	}
}

// addToCatalog registers a service with one check on a node. service has the fields of the service as JSON.
func (c *client) addToCatalog(node, address, status, service string) {
	c.t.Helper()
	c.put("/v1/catalog/register", fmt.Sprintf(
		`{"Node":%q,"Address":%q,"Service":{"ID":"s",%s},"Check":{"CheckID":"c","Name":"c","ServiceID":"s","Status":%q}}`, node, address, service, status))
}

const nxdomain, nodata = "NXDOMAIN | |", "NOERROR | |"

func TestDNS_Names(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.addToCatalog("Alpha", "10.0.0.1", "passing", `"Service":"Web_API","Port":80,"Tags":["v2.4.0","Primary"],"Weights":{"Passing":10,"Warning":2}`)
	c.addToCatalog("b.example.org", "10.0.0.2", "warning", `"Service":"Web_API","Address":"10.1.0.2","Port":81,"Weights":{"Passing":10,"Warning":2}`)
	c.addToCatalog("six", "2001:db8::6", "passing", `"Service":"Web_API","Port":82,"Tags":["six"]`)
	c.addToCatalog("sick", "10.0.0.4", "critical", `"Service":"Web_API","Port":83,"Tags":["sick"]`)
	c.addToCatalog("rds", "db.example.org", "passing", `"Service":"rds","Port":5432`)
	c.addToCatalog("chained", "rds.service.consul", "passing", `"Service":"chained","Address":"alpha.node.consul","Port":1`)
	c.addToCatalog("self", "10.0.0.7", "passing", `"Service":"self","Address":"self.service.consul"`)
	c.addToCatalog("loop", "loop.service.consul", "passing", `"Service":"loop"`)
	c.addToCatalog("proxy", "10.0.0.8", "passing", `"Service":"p","Kind":"connect-proxy","Port":21000,"Proxy":{"DestinationServiceName":"rds"}`)
	c.put("/v1/catalog/register", `{"Node":"meta","Address":"10.0.0.9","TaggedAddresses":{"lan_ipv6":"2001:db8::9"},"NodeMeta":{"rack":"r1","rfc1035-x":"plain"}}`)
	_, err := pb.NewRegistryServiceClient(c.conn).RegisterInstance(t.Context(), &pb.RegisterInstanceRequest{
		Instance: &pb.Instance{Namespace: c.namespace, Service: "native", Address: "10.2.0.1", Port: 90},
	})
	c.must(err)
	c.wantDNS(map[string]string{
		"WEB_api.service.consul A":       "NOERROR | @ A 10.0.0.1, @ A 10.1.0.2 |",
		"web_api.service.dc1.consul ANY": "NOERROR | @ A 10.0.0.1, @ A 10.1.0.2, @ AAAA 2001:db8::6 |",
		"web_api.service.consul SRV": "NOERROR | @ SRV 1 1 82 six.node.dc1.consul., @ SRV 1 10 80 Alpha.node.dc1.consul., @ SRV 1 2 81 0a010002.addr.dc1.consul. |" +
			" 0a010002.addr.dc1.consul. A 10.1.0.2, Alpha.node.dc1.consul. A 10.0.0.1, six.node.dc1.consul. AAAA 2001:db8::6",
		"_web_api._primary.service.consul SRV": "NOERROR | @ SRV 1 10 80 Alpha.node.dc1.consul. | Alpha.node.dc1.consul. A 10.0.0.1",
		"v2.4.0.web_api.service.consul A":      "NOERROR | @ A 10.0.0.1 |",
		"six.web_api.service.consul A":         nodata,
		"sick.web_api.service.consul A":        nxdomain,
		"web-api.service.consul A":             nxdomain,
		"catalog-nodes.service.consul A":       nxdomain,
		"rds.service.consul A":                 "NOERROR | @ CNAME db.example.org. |",
		"rds.service.consul SRV":               "NOERROR | @ SRV 1 1 5432 db.example.org. |",
		"rds.connect.consul A":                 "NOERROR | @ A 10.0.0.8 |",
		"chained.service.consul A":             "NOERROR | alpha.node.consul. A 10.0.0.1, @ CNAME alpha.node.consul. |",
		"chained.node.consul A":                "NOERROR | @ CNAME rds.service.consul., rds.service.consul. CNAME db.example.org. |",
		"self.service.consul A":                "NOERROR | @ A 10.0.0.7 |",
		"loop.service.consul A":                "NOERROR | @ CNAME @ |",
		"native.service.consul A":              "NOERROR | @ A 10.2.0.1 |",
		"addr-10-2-0-1.node.consul A":          "NOERROR | @ A 10.2.0.1 |",
		"consul.service.consul A":              "NOERROR | @ A 127.0.0.1 |",
		"sick.node.consul A":                   "NOERROR | @ A 10.0.0.4 |",
		"b.example.org.node.dc1.consul A":      "NOERROR | @ A 10.0.0.2 |",
		"meta.node.consul AAAA":                `NOERROR | @ AAAA 2001:db8::9 | @ TXT "plain", @ TXT "rack=r1"`,
		"meta.node.consul TXT":                 `NOERROR | @ TXT "plain", @ TXT "rack=r1" |`,
		"meta.node.consul SRV":                 nodata,
		"none.node.consul A":                   nxdomain,
		"consul NS":                            "NOERROR | @ NS n1.node.dc1.consul. | n1.node.dc1.consul. A 127.0.0.1",
		"10.0.0.1 PTR":                         "NOERROR | @ PTR Alpha.node.dc1.consul. |",
		"2001:db8::6 PTR":                      "NOERROR | @ PTR six.node.dc1.consul. |",
		"10.1.0.2 PTR":                         "NOERROR | @ PTR Web_API.service.dc1.consul. |",
		"127.0.0.1 PTR":                        "NOERROR | @ PTR n1.node.dc1.consul. |",
		"10.9.9.9 PTR":                         nxdomain,
		"native.service.sc.internal A":         "NOERROR | @ A 10.2.0.1 |",
	})
	if m := c.dig("none.service.consul A"); len(m.Ns) != 1 || m.Ns[0].Header().Name != "consul." || !m.Authoritative {
		t.Errorf("a negative response lacks the SOA record: %v", m)
	}
	if m := c.dig("consul SOA"); len(m.Answer) != 1 || mdns.RRToType(m.Answer[0]) != mdns.TypeSOA || len(m.Ns) != 1 {
		t.Errorf("SOA: %v", m)
	}
}

// The listener caches records, and its targets name their namespace.
func TestDNS_FollowsChanges(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	place := "." + c.namespace + ".ns.dc1.dc.consul."
	want := func(question, want string) {
		t.Helper()
		name, kind, _ := strings.Cut(question, " ")
		for range 2 {
			m, err := testdns.Exchange(t.Context(), dnsQuestion(t, name+place+" "+kind), "udp", c.dns.Addr())
			c.must(err)
			if got := strings.ReplaceAll(digest(m), place, ""); got != want {
				t.Fatalf("%s:\n got %s\nwant %s", question, got, want)
			}
		}
	}
	c.addToCatalog("a", "10.0.0.1", "passing", `"Service":"web","Port":80`)
	id := c.createQuery(`{"Name":"q","Service":{"Service":"web"}}`)
	want("web.service SRV", "NOERROR | web.service SRV 1 1 80 a.node | a.node A 10.0.0.1")
	want("a.node A", "NOERROR | a.node A 10.0.0.1 |")
	want("q.query A", "NOERROR | q.query A 10.0.0.1 |")

	c.put("/v1/catalog/register", `{"Node":"a","Address":"10.0.0.2","NodeMeta":{"k":"v"}}`)
	want("web.service SRV", `NOERROR | web.service SRV 1 1 80 a.node | a.node A 10.0.0.2, a.node TXT "k=v"`)
	want("a.node A", `NOERROR | a.node A 10.0.0.2 | a.node TXT "k=v"`)
	want("q.query A", "NOERROR | q.query A 10.0.0.2 |")

	c.put("/v1/query/"+id, `{"Name":"q","Service":{"Service":"web"},"DNS":{"TTL":"10s"}}`)
	want("q.query A", "NOERROR | q.query 10 A 10.0.0.2 |")

	c.put("/v1/catalog/register", `{"Node":"a","Address":"10.0.0.2","Check":{"Name":"disk","Status":"critical"}}`)
	want("web.service SRV", nxdomain)
	want("q.query A", nxdomain)
}

func TestDNS_ExchangeIsAuthorized(t *testing.T) {
	t.Parallel()
	c, other := newClient(t), newClient(t)
	c.addToCatalog("a", "10.0.0.1", "passing", `"Service":"web","Port":80`)
	other.addToCatalog("b", "10.0.0.2", "passing", `"Service":"db","Port":80`)
	c.createQuery(fmt.Sprintf(`{"Name":"db","Service":{"Service":"db","Namespace":%q}}`, other.namespace))
	elsewhere := "." + other.namespace + ".ns."
	answers := func(found string) map[string]string {
		return map[string]string{
			"web.service.consul A": "NOERROR | @ A 10.0.0.1 |", "db.query.consul A": found,
			"db.service" + elsewhere + "consul A": found, "b.node" + elsewhere + "consul A": found, "db.service" + elsewhere + "sc.internal A": found,
		}
	}
	c.wantDNS(answers("NOERROR | @ A 10.0.0.2 |")) // fills the caches
	c.as("proxy").wantDNS(answers(nxdomain))

	typed := c.withDNSHeader("Content-Type", "application/dns-message")
	typed.as().do(http.MethodPost, "/v1/internal/dns", "x").want(http.StatusForbidden, "Permission denied")
	typed.do(http.MethodPost, "/v1/internal/dns", "x").want(http.StatusBadRequest, "not a DNS query")
	typed.do(http.MethodPost, "/v1/internal/dns", strings.Repeat("x", 5000)).want(http.StatusRequestEntityTooLarge, "too large")
	c.do(http.MethodPost, "/v1/internal/dns", "x").want(http.StatusUnsupportedMediaType, "application/dns-message")
}
