package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnsconf"
	"codeberg.org/miekg/dns/dnsutil"

	"supercluster/internal/base/fault"
	"supercluster/registry/discoveryspec"
)

const (
	resolvConf = "/etc/resolv.conf"
	// queryTimeout bounds one exchange with one server.
	queryTimeout = 2 * time.Second
	// udpSize is the largest response that is requested over UDP. It avoids fragmentation.
	udpSize = 1232
	// fullSize is the size from which a UDP response may be incomplete. Some servers, such as Consul, omit the
	// records that do not fit without setting the TC flag.
	fullSize = udpSize / 2
	// maxAliases bounds a chain of CNAME records.
	maxAliases = 8
	// negativeTTL is the longest time for which a name is taken to have no records.
	negativeTTL = 5 * time.Second
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// resolver sends queries to a list of servers. It is safe for concurrent use.
type resolver struct {
	servers []string
	dial    dialFunc
	hasTCP  *sync.Map
	// silent has the time at which each server last failed to respond, in Unix nanoseconds.
	silent []atomic.Int64
}

func newResolver(servers []string, dial dialFunc, hasTCP *sync.Map) (*resolver, error) {
	if len(servers) == 0 {
		host, err := dnsconf.FromFile(resolvConf)
		if err != nil || len(host.Servers) == 0 {
			return nil, fault.New(fault.Unavailable, "cannot find a resolver in %s", resolvConf).WithHint("set dns.servers")
		}
		servers = host.Servers
	}
	r := &resolver{dial: dial, hasTCP: hasTCP, silent: make([]atomic.Int64, len(servers))}
	for _, server := range servers {
		to, _ := discoveryspec.DNSServer(server) // an invalid one fails when it is dialed
		r.servers = append(r.servers, to.String())
	}
	return r, nil
}

// answer holds the records of one type, and the addresses that came with them by name.
type answer struct {
	records []dns.RR
	extra   map[string][]dns.RR
	ttl     time.Duration
}

// lookup returns the records of a name, following aliases. A name that does not exist has none.
func (r *resolver) lookup(ctx context.Context, name string, kind uint16) (answer, error) {
	found := answer{ttl: maxInterval, extra: map[string][]dns.RR{}}
	for range maxAliases {
		m, err := r.ask(ctx, name, kind)
		if err != nil {
			return answer{}, err
		}
		alias := ""
		for _, rr := range m.Answer {
			found.ttl = min(found.ttl, time.Duration(rr.Header().TTL)*time.Second)
			if cname, ok := rr.(*dns.CNAME); ok {
				alias = cname.Target
			} else if dns.RRToType(rr) == kind {
				found.records = append(found.records, rr)
			}
		}
		for _, rr := range m.Extra {
			if kind := dns.RRToType(rr); kind == dns.TypeA || kind == dns.TypeAAAA {
				owner := dnsutil.Canonical(rr.Header().Name)
				found.extra[owner] = append(found.extra[owner], rr)
			}
		}
		if len(found.records) > 0 {
			return found, nil
		}
		if name = alias; alias == "" || m.Rcode == dns.RcodeNameError {
			return answer{ttl: min(found.ttl, negativeTTL)}, nil
		}
	}
	return answer{}, fmt.Errorf("the name has more than %d aliases", maxAliases)
}

// ask returns the first usable response. Servers that were silent recently are tried last.
func (r *resolver) ask(ctx context.Context, name string, kind uint16) (*dns.Msg, error) {
	var order, last []int
	for i := range r.servers {
		if time.Since(time.Unix(0, r.silent[i].Load())) < maxInterval {
			last = append(last, i)
		} else {
			order = append(order, i)
		}
	}
	reasons := make([]string, len(r.servers))
	for _, i := range append(order, last...) {
		m, err := r.query(ctx, r.servers[i], name, kind)
		if err != nil {
			r.silent[i].Store(time.Now().UnixNano())
		} else if err = unusable(m); err == nil {
			return m, nil
		}
		if op := (*net.OpError)(nil); errors.As(err, &op) {
			err = op.Err // the local port would make each failure look new
		}
		reasons[i] = fmt.Sprintf("server %s: %v", r.servers[i], err)
	}
	return nil, errors.New(strings.Join(reasons, "; "))
}

// unusable returns an error unless a response says which records exist.
func unusable(m *dns.Msg) error {
	switch {
	case m.Rcode != dns.RcodeSuccess && m.Rcode != dns.RcodeNameError:
		return fmt.Errorf("responded with %s", dns.RcodeToString[m.Rcode])
	case m.Truncated:
		return errors.New("truncated its response, even over TCP")
	case m.Rcode == dns.RcodeSuccess && len(m.Answer) == 0 && !m.Authoritative && !m.RecursionAvailable:
		return errors.New("is not authoritative for the name and does not recurse")
	}
	return nil
}

// query asks one server over UDP, and again over TCP if the response may be incomplete.
func (r *resolver) query(ctx context.Context, server, name string, kind uint16) (*dns.Msg, error) {
	q := dns.NewMsg(name, kind)
	q.UDPSize = udpSize
	m, err := r.exchange(ctx, "udp", server, q)
	// A response that was cut may not parse. FORMERR is how a server without EDNS responds.
	needsTCP := m != nil && (err != nil || m.Truncated || m.Rcode == dns.RcodeFormatError)
	if m == nil || !needsTCP && m.Len() < fullSize {
		return m, err
	}
	whole, err := r.exchange(ctx, "tcp", server, dns.NewMsg(name, kind))
	if err == nil {
		r.hasTCP.Store(server, true)
	} else if _, worked := r.hasTCP.Load(server); !worked && !needsTCP { // the server may be reachable only over UDP
		return m, nil
	}
	return whole, err
}

func (r *resolver) exchange(ctx context.Context, network, server string, q *dns.Msg) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	conn, err := r.dial(ctx, network, server)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	m, _, err := (&dns.Client{Transport: &dns.Transport{ReadTimeout: queryTimeout}}).ExchangeWithConn(ctx, q, conn)
	return m, err
}
