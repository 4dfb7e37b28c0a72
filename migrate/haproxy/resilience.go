package haproxy

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

// resilience is the policy of a service and its source.
type resilience struct {
	message *pb.Resilience
	from    []*line
}

// merge adds settings to the policy, unless the gateway rejects them.
func (r *resilience) merge(settings *pb.Resilience, from ...*line) {
	if proto.Size(settings) == 0 {
		return
	}
	merged := proto.CloneOf(r.message)
	proto.Merge(merged, settings)
	merged.Name, merged.Target = "check", target(pb.TargetKind_TARGET_KIND_SERVICE, "check")
	if err := conversion.Check(merged); err != nil {
		from[0].Manual("The gateway rejects the result: %s. Add the setting to the service's resilience policy.", fault.TextOf(err))
		return
	}
	for _, l := range from {
		if l != nil {
			l.Converted()
		}
	}
	r.message, r.from = merged, append(r.from, from...)
}

func (c *converter) resilienceOf(p *proxy, servers []*server, http bool) *resilience {
	r := &resilience{message: &pb.Resilience{}}
	if balance, from := balanceOf(p, servers, http); balance != nil {
		r.merge(&pb.Resilience{Balance: balance}, from...)
	}
	if l := p.settings["retries"]; l != nil {
		n := options{"retries": {l, l.word(1)}}.number("retries", 3)
		if n > 10 {
			l.Differs("The gateway retries at most 10 times.")
		}
		l.Differs("Each retry goes to another instance, and a GET whose connection breaks is also retried.")
		r.merge(&pb.Resilience{Retry: &pb.Retry{Attempts: new(min(n, 10))}}, l)
	}
	if l := p.settings["option redispatch"]; l != nil {
		l.Converted()
	}
	if l := p.settings["retry-on"]; l != nil && http {
		r.merge(retryOn(l), l)
	}
	l := cmp.Or(p.settings["timeout tunnel"], p.settings["timeout server"])
	for _, own := range []*line{p.settings["timeout tunnel"], p.settings["timeout server"]} {
		if own != nil {
			own.Differs("The service has one `timeouts.idle` for both directions: that of `timeout tunnel`, or else that of `timeout server`.")
		}
	}
	if d, ok := timeoutOf(l); ok {
		r.merge(&pb.Resilience{Timeouts: &pb.Timeouts{Idle: idleTime(d)}}, l)
	}
	if http {
		r.retryAfterTimeout(p)
	}
	if l := p.settings["timeout connect"]; l != nil {
		l.Differs("The gateway waits 2s for a connection, and then tries again.")
	}
	if c.result.Builtin {
		r.limitInstances(p, servers)
	} else {
		r.limitService(servers)
	}
	if check, from := c.checkOf(p, servers); check != nil {
		r.merge(&pb.Resilience{ProxyCheck: check}, from...)
	}
	return r
}

// retryAfterTimeout converts `retry-on response-timeout`. The idle timeout must outlast all attempts.
func (r *resilience) retryAfterTimeout(p *proxy) {
	on, l := p.settings["retry-on"], p.settings["timeout server"]
	try, _ := timeoutOf(l)
	if on == nil || try == 0 || r.message.GetTimeouts() == nil || !slices.Contains(on.words, "response-timeout") && !slices.Contains(on.words, "all-retryable-errors") {
		return
	}
	t := r.message.GetTimeouts()
	if t.Try = idleTime(try); t.GetIdle().AsDuration() > 0 {
		attempts := 1 + cmp.Or(r.message.GetRetry().GetAttempts(), 2)
		t.Idle = idleTime(max(t.GetIdle().AsDuration(), time.Duration(attempts)*t.GetTry().AsDuration()+time.Second))
	}
	l.Differs("It also becomes `timeouts.try`, and `timeouts.idle` covers all attempts. Only GET, HEAD and OPTIONS are retried after it.")
}

// idleTime returns a timeout in the range of `timeouts.idle`, where 0 is none.
func idleTime(d time.Duration) *durationpb.Duration {
	if d > 24*time.Hour || d == 0 {
		return durationpb.New(0)
	}
	return durationpb.New(max(d, time.Millisecond))
}

func retryOn(l *line) *pb.Resilience {
	l.Differs("Of the statuses, 429, 500, 502, 503 and 504 are retried, and only for GET, HEAD and OPTIONS.")
	retry := &pb.Retry{}
	for status, on := range map[string]pb.RetryOn{
		"429": pb.RetryOn_RETRY_ON_RESOURCE_EXHAUSTED, "500": pb.RetryOn_RETRY_ON_INTERNAL, "502": pb.RetryOn_RETRY_ON_BAD_GATEWAY,
		"503": pb.RetryOn_RETRY_ON_UNAVAILABLE, "504": pb.RetryOn_RETRY_ON_DEADLINE_EXCEEDED,
	} {
		if slices.Contains(l.words, status) || status != "429" && slices.Contains(l.words, "all-retryable-errors") {
			retry.On = append(retry.On, on)
		}
	}
	if slices.Sort(retry.On); len(retry.On) == 0 {
		return nil
	}
	return &pb.Resilience{Retry: retry}
}

const noteHash = "The gateway hashes the key with its own function, so a client can move to another instance once, and again when instances change."

func balanceOf(p *proxy, servers []*server, http bool) (*pb.Balance, []*line) {
	out := &pb.Balance{}
	var from []*line
	if l := p.settings["balance"]; l != nil {
		from = append(from, l)
		switch algorithm := parseSample(l.word(1)); algorithm.name {
		case "", "roundrobin", "static-rr":
			l.Converted()
		case "leastconn":
			out.Policy = pb.BalancePolicy_BALANCE_POLICY_LEAST_REQUEST
			l.Differs("The gateway picks the less busy of two random instances.")
		case "random":
			out.Policy = pb.BalancePolicy_BALANCE_POLICY_RANDOM
		case "first":
			l.Differs("Without `maxconn`, the other servers become backups. With it, the gateway uses all servers in turn.")
		case "source", "hdr", "uri", "hash":
			key := map[string]string{"source": "src", "hdr": l.word(1), "uri": "url", "hash": l.word(2)}[algorithm.name]
			out.Hash = hashOf(l, parseSample(key), http)
		default:
			l.Manual("The gateway hashes a header, a cookie or the client's address. Set `balance.hash` in the service's resilience policy.")
		}
	}
	for _, l := range p.lists["stick"] {
		if l == p.pinned() {
			for _, d := range directivesOf(l, p.settings["stick-table"]) {
				d.Differs("The first server receives all traffic, and the others are its backups, in order. New connections return to it when it recovers.")
			}
			continue
		}
		if table := p.settings["stick-table"]; table != nil {
			table.Differs(noteHash)
		}
		if x := parseSample(l.word(2)); x.name == "cook" || x.name == "res.cook" {
			out.Hash, from = ownCookie(l, x.arg(0)+"-instance", http), append(from, l)
		} else if hash := hashOf(l, x, http); hash != nil {
			out.Hash, from = hash, append(from, l)
		}
	}
	if l := cmp.Or(p.settings["cookie"], p.settings["appsession"]); l != nil && http && p.isHTTP() {
		name := l.word(1)
		if !slices.Contains(l.words, "insert") {
			name += "-instance"
		}
		if setsCookie(l, servers) {
			out.Hash, from = ownCookie(l, name, http), append(from, l)
		}
	}
	if out.GetHash() != nil {
		out.Policy = 0
	}
	for _, s := range servers {
		if o := s.options["slowstart"]; o.line != nil {
			o.line.Differs("The slow start applies to all instances of the service, and only with round robin or least requests.")
			if d, ok := parseTime(o.value); ok && d >= time.Second && out.GetHash() == nil && out.GetPolicy() != pb.BalancePolicy_BALANCE_POLICY_RANDOM {
				out.SlowStart, from = durationpb.New(min(d, time.Hour)), append(from, o.line)
			}
		}
	}
	if proto.Size(out) == 0 {
		return nil, nil
	}
	return out, from
}

// pinned returns the `stick on` line that keeps all clients on one server, or nil.
func (p *proxy) pinned() *line {
	if all := p.lists["stick"]; len(all) == 1 && len(all[0].words) == 3 && all[0].word(1) == "on" &&
		slices.Contains([]string{"dst", "dst_port", "int", "str", "always_true", "be_id", "be_name"}, parseSample(all[0].word(2)).name) {
		return all[0]
	}
	return nil
}

func ownCookie(l *line, name string, http bool) *pb.Hash {
	if !http {
		return nil
	}
	l.Differs("The gateway sets the session cookie %s with its own value, Path=/ and HttpOnly, and the service receives it too. Existing sessions can move once.", name)
	return &pb.Hash{Cookie: name, Ttl: durationpb.New(0)}
}

func hashOf(l *line, x sample, http bool) *pb.Hash {
	l.Differs(noteHash)
	switch {
	case x.name == "src":
		return &pb.Hash{Source: true}
	case !http && (x.name == "payload_lv" || x.name == "req.payload_lv" || x.name == "res.payload_lv" || x.name == "req.ssl_sni"):
		l.Differs("The client's address is hashed instead.")
		return &pb.Hash{Source: true}
	case !http && l.word(0) == "balance":
		l.Differs("Without HTTP the instances are used in turn, as in HAProxy.")
	case http && x.header() == "host":
		return &pb.Hash{Header: ":authority"}
	case http && x.header() != "":
		return &pb.Hash{Header: x.header()}
	case http && x.name == "cook":
		return &pb.Hash{Cookie: x.arg(0)}
	case http && (x.name == "url" || x.name == "path"):
		l.Differs("The whole path and the query are hashed.")
		return &pb.Hash{Header: ":path"}
	default:
		l.Manual("The gateway hashes a header, a cookie or the client's address. Set `balance.hash` in the service's resilience policy.")
	}
	return nil
}

// cacheUse is a cache and the lines that enable it.
type cacheUse struct {
	cache *pb.Cache
	from  []*line
}

func (c *converter) cacheRule(l *line, name string) *rule {
	s := c.sections["cache "+name]
	if s == nil {
		l.Manual("The cache section %q is not defined. Import the directory with all files.", name)
		return nil
	}
	use := &cacheUse{&pb.Cache{Enabled: new(true), Ttl: durationpb.New(time.Minute), Statuses: []uint32{200}}, []*line{s.head, l}}
	return &rule{continues: true, do: func(sc *scope) {
		const note = "The cache has a fixed size, and follows Cache-Control even beyond `max-age`: see docs/traffic/caching.md."
		s.head.Converted()
		sc.spend(len(s.lines))
		for _, own := range s.lines {
			if n, err := strconv.Atoi(strings.TrimSuffix(own.word(1), "s")); own.word(0) == "max-age" && err == nil && n > 0 {
				use.cache.Ttl = durationpb.New(time.Duration(min(n, 365*86400)) * time.Second)
			}
			own.Differs(note)
		}
		l.Differs(note)
		sc.state.cache = use
	}}
}

// compressionOf returns the compression of the backend, or else that of the frontend.
func compressionOf(backend, frontend *proxy) (*pb.Compress, []*line) {
	out := &pb.Compress{Types: []string{"*/*"}, MinSize: new(uint32(0))}
	var from []*line
	for _, l := range slices.Concat(frontend.inherited("compression"), backend.inherited("compression")) {
		switch from = append(from, l); l.word(1) {
		case "algo", "algo-res":
			if out.With = nil; slices.ContainsFunc(l.words[2:], func(name string) bool { return name != "identity" }) {
				out.With = []pb.Compression{pb.Compression_COMPRESSION_GZIP}
			}
			l.Differs("The gateway uses gzip, also for other statuses than 200 to 203, and not deflate.")
		case "type", "type-res":
			out.Types = nil
			for _, name := range distinct(l.words[2:]) {
				if strings.HasSuffix(name, "/") {
					name += "*"
				}
				if name, _, _ = strings.Cut(strings.TrimRight(name, ","), ";"); strings.Contains(name, "/") && !slices.Contains(out.GetTypes(), name) {
					out.Types = append(out.Types, name)
				}
			}
			l.Converted()
		default:
			l.Differs("The gateway compresses responses of any size that the service has not compressed, and no requests.")
		}
	}
	if out.With == nil {
		return nil, nil
	}
	return out, from
}
