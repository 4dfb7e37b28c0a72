// Package resolver is the DNS server of the agent. The servers compute the answers. It keeps the last
// answer to each question, and uses it only while they cannot answer.
//
// Invariant: queries in flight, TCP connections and the cache are bounded.
//
// A Resolver is safe for concurrent use.
package resolver

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnsutil"

	"supercluster/agent/consul/cache"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/wire"
)

const (
	// timeout leaves time to answer from the cache before a client gives up.
	timeout     = 2 * time.Second
	maxInFlight = 1024
	// maxUDP is the largest query over UDP.
	maxUDP = 4096
	// maxDatagram is the largest response over UDP. Clients with private addresses get the size that
	// they ask for.
	maxDatagram = 65507
)

// The sources of an answer.
const (
	FromServer   = "server"
	FromCache    = "cache"
	FromRecursor = "recursor"
	Failed       = "failed"
)

// Config holds the dependencies of a Resolver.
type Config struct {
	Servers *upstream.Servers
	Cache   *cache.Cache
	// Request returns a request with the credential and the namespace of queries.
	Request func() upstream.Request
	// Recursors answer for names outside of Domains. Without recursors, the servers get every query.
	Recursors, Domains []string
	// EnableTruncate returns whether a partial answer in Domains has the TC flag. If it is nil or
	// returns nil, only lists of addresses lack the flag.
	EnableTruncate func() *bool
	// OnlyPassing returns whether answers omit the instances that have a warning. It may be nil.
	OnlyPassing func() bool
	// Count is called with the source of each answer.
	Count func(source string)
	Log   *slog.Logger
}

// Resolver answers DNS queries.
type Resolver struct {
	cfg      Config
	inFlight atomic.Int64
	// rejected is set from a logged rejection until the next answer.
	rejected atomic.Bool
	// outdated is set once a server has ignored OnlyPassing.
	outdated atomic.Bool
}

// New returns a Resolver.
func New(cfg Config) *Resolver { return &Resolver{cfg: cfg} }

// respond returns the response to a packet, or nil if it gets none.
func (r *Resolver) respond(ctx context.Context, packet []byte, client netip.Addr, overUDP bool) []byte {
	q, rejection := parse(packet)
	if q == nil {
		return rejection
	}
	if isPublic(client) {
		if len(r.cfg.Recursors) > 0 && !r.inDomain(q.name) {
			r.cfg.Count(Failed)
			refusal := q.failure(dns.RcodeRefused).MsgHeader
			refusal.ID, refusal.RecursionDesired = q.ID, q.RecursionDesired
			return append(header(refusal, 1), q.question...)
		}
		q.UDPSize = min(q.UDPSize, maxPublicDatagram)
	}
	reply, source := q.failure(dns.RcodeServerFailure), Failed
	defer r.inFlight.Add(-1)
	switch {
	case r.inFlight.Add(1) > maxInFlight:
	case q.Opcode != dns.OpcodeQuery:
		reply.Rcode = dns.RcodeNotImplemented
	case q.Version != 0:
		reply.Rcode = dns.RcodeBadVers
	default:
		if found, from := r.resolve(ctx, q); found != nil {
			reply, source = found, from
		}
	}
	records, err := q.recordsOf(reply)
	if err != nil {
		reply, source = q.failure(dns.RcodeServerFailure), Failed
	}
	r.cfg.Count(source)
	size := dns.MaxMsgSize
	if overUDP {
		size = min(max(int(q.UDPSize), dns.MinMsgSize), maxDatagram)
	}
	return r.encode(q, reply, records, source, size)
}

// encode returns a response with the records that fit into the size that the client accepts.
func (r *Resolver) encode(q *query, reply *dns.Msg, records []entry, source string, size int) []byte {
	var options, opt, body []byte
	if last := len(records) - 1; last >= 0 && records[last].kind == dns.TypeOPT {
		options, records = reply.Data[records[last].data:records[last].end], records[:last]
	}
	if source == FromCache {
		options = staleAnswer
	}
	if dns.MsgHeaderSize+len(q.question)+optSize+len(options) > size {
		options = nil
	}
	if q.UDPSize > 0 {
		opt = optRecord(maxUDP, reply.Rcode, q.Security, options)
	}
	for len(records) > 0 && records[len(records)-1].end+len(opt) > size {
		records = records[:len(records)-1]
	}
	if len(records) > 0 {
		body = reply.Data[dns.MsgHeaderSize+len(q.question) : records[len(records)-1].end]
	}
	answers := min(len(records), len(reply.Answer))
	authorities := min(len(records)-answers, len(reply.Ns))
	partial := reply.Truncated || answers+authorities < len(reply.Answer)+len(reply.Ns) // additional records are optional
	h := reply.MsgHeader
	h.ID, h.RecursionDesired, h.RecursionAvailable = q.ID, q.RecursionDesired, len(r.cfg.Recursors) > 0
	h.Truncated = partial && !r.partSuffices(q, records[:answers])
	return slices.Concat(header(h, 1, answers, authorities, len(records)-answers-authorities+min(len(opt), 1)), q.question, body, opt)
}

// partSuffices reports whether a partial answer is sent without the TC flag. Some clients of Consul,
// such as HAProxy, discard truncated addresses and do not use TCP.
func (r *Resolver) partSuffices(q *query, answers []entry) bool {
	usable := slices.ContainsFunc(answers, func(e entry) bool { return e.kind == q.kind || q.kind == dns.TypeANY })
	if !usable || !r.inDomain(q.name) {
		return false
	}
	if r.cfg.EnableTruncate != nil {
		if enabled := r.cfg.EnableTruncate(); enabled != nil {
			return !*enabled
		}
	}
	return q.kind == dns.TypeA || q.kind == dns.TypeAAAA
}

// resolve returns nil if nobody has an answer.
func (r *Resolver) resolve(ctx context.Context, q *query) (reply *dns.Msg, source string) {
	if len(r.cfg.Recursors) == 0 {
		return r.ask(ctx, q)
	}
	if r.inDomain(q.name) {
		if reply, source = r.ask(ctx, q); reply != nil {
			r.followAlias(ctx, q, reply)
		}
		return reply, source
	}
	if q.kind == dns.TypePTR {
		if reply, source = r.ask(ctx, q); reply != nil && len(reply.Answer) > 0 {
			return reply, source
		}
	}
	return r.recurse(ctx, q.Msg), FromRecursor
}

func (r *Resolver) inDomain(name string) bool {
	return slices.ContainsFunc(r.cfg.Domains, func(domain string) bool { return dnsutil.IsBelow(dnsutil.Fqdn(domain), name) })
}

// ask returns the answer of a server, or else the last one.
func (r *Resolver) ask(ctx context.Context, q *query) (*dns.Msg, string) {
	request := r.cfg.Request()
	credential := r.cfg.Servers.Resolve(request.Credential)
	if r.cfg.OnlyPassing != nil && r.cfg.OnlyPassing() {
		request.Header.Set(wire.OnlyPassingHeader, "true")
	}
	question := bytes.Clone(q.question)
	for i, c := range question[:len(question)-4] { // the name; the length of a label is never a letter
		if c >= 'A' && c <= 'Z' {
			question[i] += 'a' - 'A'
		}
	}
	onlyPassing := request.Header.Get(wire.OnlyPassingHeader)
	key := cache.KeyOf("dns", onlyPassing, credential.Token, strconv.FormatBool(credential.Own), string(question))
	last, cached := r.cfg.Cache.Get(key)
	if !cached || !r.cfg.Servers.Down() {
		if reply := r.forward(ctx, request, q, key); reply != nil {
			return reply, FromServer
		}
	}
	reply := &dns.Msg{Data: last.Body}
	if !cached || reply.Unpack() != nil {
		return nil, Failed
	}
	if len(reply.Answer) > 1 && !slices.ContainsFunc(reply.Answer, func(rr dns.RR) bool { return dns.RRToType(rr) == dns.TypeCNAME }) {
		rand.Shuffle(len(reply.Answer), func(i, j int) { reply.Answer[i], reply.Answer[j] = reply.Answer[j], reply.Answer[i] })
		reply.Data = nil
	}
	return reply, FromCache
}

// forward returns nil if no server can answer.
func (r *Resolver) forward(ctx context.Context, request upstream.Request, q *query, key cache.Key) *dns.Msg {
	request.Body = slices.Concat(header(dns.MsgHeader{}, 1, 0, 0, 1), q.question, optRecord(dns.MaxMsgSize, 0, false, nil))
	request.Method, request.Path, request.Idempotent, request.Timeout = http.MethodPost, "/v1/internal/dns", true, timeout
	request.Header.Set("Content-Type", "application/dns-message")
	ctx, cancel := context.WithTimeout(ctx, 2*timeout)
	defer cancel()
	res, err := r.cfg.Servers.Do(ctx, request)
	if err != nil || res.Status >= http.StatusInternalServerError && res.Status != http.StatusNotImplemented || res.Status == http.StatusTooManyRequests {
		return nil
	}
	if err := res.Err(); err != nil {
		if !r.rejected.Swap(true) {
			r.cfg.Log.Warn("the servers reject DNS queries; they use the token of --dns-token-file or --default-token-file", "error", err)
		}
		r.cfg.Cache.Delete(key)
		return &dns.Msg{Response: true, Rcode: dns.RcodeRefused}
	}
	reply := &dns.Msg{Data: res.Body}
	if reply.Unpack() != nil || reply.Rcode == dns.RcodeServerFailure {
		return nil
	}
	if request.Header.Get(wire.OnlyPassingHeader) != res.Header.Get(wire.OnlyPassingHeader) && !r.outdated.Swap(true) {
		r.cfg.Log.Warn("dns_config.only_passing has no effect until the servers are upgraded")
	}
	r.rejected.Store(false)
	r.cfg.Cache.Put(key, cache.Entry{Body: res.Body, Received: time.Now()})
	return reply
}

// followAlias adds the addresses of a host name, because stub resolvers do not follow a CNAME.
func (r *Resolver) followAlias(ctx context.Context, q *query, reply *dns.Msg) {
	if len(reply.Answer) == 0 || q.kind != dns.TypeA && q.kind != dns.TypeAAAA {
		return
	}
	if alias, ok := reply.Answer[len(reply.Answer)-1].(*dns.CNAME); ok && alias.Target != "" && !r.inDomain(alias.Target) {
		if found := r.recurse(ctx, dns.NewMsg(alias.Target, q.kind)); found != nil {
			reply.Answer, reply.Data = append(reply.Answer, found.Answer...), nil
		}
	}
}

// recurse returns the first useful answer of a recursor, or nil.
func (r *Resolver) recurse(ctx context.Context, query *dns.Msg) *dns.Msg {
	for _, address := range r.cfg.Recursors {
		reply, err := exchange(ctx, query, "udp", address)
		if reply != nil && (err != nil || reply.Truncated) { // a response that was cut may not parse
			reply, err = exchange(ctx, query, "tcp", address)
		}
		if err == nil && (reply.Rcode == dns.RcodeSuccess || reply.Rcode == dns.RcodeNameError) {
			return reply
		}
	}
	return nil
}

func exchange(ctx context.Context, query *dns.Msg, network, address string) (*dns.Msg, error) {
	sent := query.Copy()
	sent.Data = bytes.Clone(query.Data) // the client reads the response into this buffer
	client := dns.Client{Transport: &dns.Transport{Dialer: &net.Dialer{Timeout: timeout}, ReadTimeout: timeout}}
	reply, _, err := client.Exchange(ctx, sent, network, address)
	return reply, err
}
