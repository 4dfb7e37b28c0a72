package gatewayapi

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
	policies "supercluster/registry/policy"
)

const secondsPerDay = 24 * 60 * 60

func seconds(n uint32) *durationpb.Duration { return &durationpb.Duration{Seconds: int64(n)} }

// networks takes a list under any of its names. It leaves a second list that differs, since it is unclear which counts.
func (a *annotations) networks(names ...string) (list []string) {
	for _, name := range names {
		a.take(name, func(value string) bool {
			if len(list) == 0 {
				list = listOf(value)
			}
			return len(list) > 0 && slices.Equal(list, listOf(value))
		})
	}
	return list
}

// clientRules returns as many rules as it takes to list some networks.
func clientRules(networks []string) (all []*pb.AccessRule) {
	const perRule = 64
	for part := range slices.Chunk(networks, perRule) {
		all = append(all, &pb.AccessRule{Clients: part})
	}
	return all
}

func (a *annotations) readSourceRanges() {
	// The listeners normalize slashes, so a host need not reject %2F.
	access := &pb.Access{LiteralPaths: true}
	access.Allow = clientRules(a.networks("allowlist-source-range", "whitelist-source-range"))
	access.Deny = clientRules(a.networks("denylist-source-range"))
	if len(access.GetAllow())+len(access.GetDeny()) > 0 && a.accepts("a source-range annotation", access) {
		a.access = access
	}
}

func (a *annotations) readLimits() {
	const maxBurst = 1_000_000_000
	byClient, multiplier := []string{"client"}, uint64(a.number("limit-burst-multiplier", 5))
	rates := &pb.Limit{Status: 503}
	addRate := func(name string, per time.Duration) {
		if n := a.number(name, 0); n > 0 {
			burst := uint32(min(uint64(n)*multiplier+1, maxBurst)) // the burst of NGINX does not count the first request
			rates.Rates = append(rates.Rates, &pb.Rate{Requests: n, Per: durationpb.New(per), Burst: burst, Key: byClient})
		}
	}
	addRate("limit-rps", time.Second)
	addRate("limit-rpm", time.Minute)
	if len(rates.GetRates()) > 0 && a.accepts("limit-rps or limit-rpm", rates) {
		a.limits = append(a.limits, rates)
	}
	open := &pb.ConnectionLimit{Max: a.number("limit-connections", 0), Key: byClient, Status: rates.GetStatus()}
	connections := &pb.Limit{Scope: pb.LimitScope_LIMIT_SCOPE_GLOBAL, Connections: open}
	if open.GetMax() > 0 && a.accepts("limit-connections", connections) {
		a.limits = append(a.limits, connections)
		a.differs("limit-connections", "all proxies count together")
	}
	paths := 0
	for _, f := range a.in.spec.get("rules").items() {
		paths += len(f.get("http", "paths").items())
	}
	if len(a.limits) > 0 && paths > 1 {
		a.differs("A limit", "each path of each host is counted separately")
	}
	unlimited := a.networks("limit-allowlist", "limit-whitelist")
	if len(unlimited) > 0 && a.accepts("limit-allowlist", &pb.Access{Allow: []*pb.AccessRule{{Clients: unlimited}}}) {
		a.unlimited = unlimited
	}
	for _, name := range []string{"limit-rate", "limit-rate-after"} {
		a.take(name, func(value string) bool { return value == "0" })
	}
}

var bodySize = lazy.Regexp(`^(\d{1,10})([kmg]?)$`)

// canSpool reports false if spooling would reject the larger bodies that a transform allows.
func canSpool(t *pb.Transform) bool {
	return t.MaxBodySize == nil || t.GetMaxBodySize() > 0 && t.GetMaxBodySize() <= policies.MaxSpooledBody
}

func (a *annotations) readBodies() {
	t := a.transform
	a.take("proxy-body-size", func(value string) bool {
		parts := bodySize().FindStringSubmatch(strings.ToLower(value))
		if parts == nil {
			return false
		}
		n, err := strconv.ParseUint(parts[1], 10, 32)
		t.MaxBodySize = proto.Uint64(n << map[string]int{"k": 10, "m": 20, "g": 30}[parts[2]])
		return err == nil
	})
	a.take("proxy-request-buffering", func(value string) bool {
		if value == "on" && a.builtin && canSpool(t) {
			t.ForwardBody = pb.BodyForwarding_BODY_FORWARDING_SPOOL
		}
		return value == "off" || t.GetForwardBody() != 0
	})
	a.take("proxy-buffering", func(value string) bool {
		if value == "on" && a.builtin {
			t.BufferResponses = new(true)
		}
		return value == "off" || t.GetBufferResponses()
	})
	// The proxies size their buffers themselves.
	for _, name := range []string{
		"client-body-buffer-size", "proxy-buffer-size", "proxy-buffers-number", "proxy-busy-buffers-size", "proxy-max-temp-file-size",
	} {
		a.taken[name] = true
	}
}

// readTimeouts makes the longer of the two timeouts that of a request on which no data flows.
func (a *annotations) readTimeouts() {
	const usual, toConnect, longest = 60, "proxy-connect-timeout", 3600 // the kernel gives up much earlier
	if n := a.number(toConnect, 0); n == 0 {
		a.taken[toConnect] = false
	} else {
		a.connectTimeout = seconds(min(n, longest))
	}
	read, send := a.number("proxy-read-timeout", 0), a.number("proxy-send-timeout", 0)
	if read == 0 && send == 0 {
		return
	}
	idle := max(cmp.Or(read, usual), send)
	if read > 0 && send > read {
		a.differs("proxy-read-timeout", "the longer proxy-send-timeout applies in both directions")
	}
	if idle > secondsPerDay {
		idle = 0 // no timeout
	}
	a.timeouts = &pb.Timeouts{Idle: seconds(idle)}
}

func (a *annotations) readRetries() {
	const name, maxTries = "proxy-next-upstream", 11
	tries, conditions := a.number(name+"-tries", 3), strings.Fields(a.text(name, ""))
	a.take(name+"-timeout", func(value string) bool { return value == "0" })
	if !a.taken[name+"-tries"] && len(conditions) == 0 {
		return
	}
	if tries == 0 || tries > maxTries {
		tries = maxTries
		a.differs(name+"-tries", "a request is tried at most 11 times")
	}
	retry := &pb.Retry{Attempts: proto.Uint32(tries - 1)}
	for _, condition := range conditions {
		switch on, isStatus := retryStatuses[strings.TrimPrefix(condition, "http_")]; {
		case isStatus && !slices.Contains(retry.GetOn(), on):
			retry.On = append(retry.On, on)
		case condition == "timeout":
			a.differs(name, "a timeout is retried only while connecting")
		case !isStatus && !slices.Contains([]string{"error", "off", "non_idempotent"}, condition):
			a.differs(name, "only errors and the statuses 429, 500, 502, 503 and 504 are retried")
		}
	}
	retry.AllMethods = len(retry.GetOn()) > 0 && slices.Contains(conditions, "non_idempotent")
	if tries == 1 || slices.Contains(conditions, "off") {
		retry = &pb.Retry{Attempts: proto.Uint32(0)}
	}
	if a.accepts(name, &pb.Resilience{Retry: retry}) {
		a.resilience.Retry = retry
	}
}

func (a *annotations) balance(name string, hash *pb.Hash) {
	if balance := (&pb.Balance{Hash: hash}); a.accepts(name, &pb.Resilience{Balance: balance}) {
		a.resilience.Balance = balance
	}
}

func (a *annotations) readHash() {
	a.take("upstream-hash-by", func(value string) bool {
		if value == "" || nginxVariable().FindString(value) != value {
			return false
		}
		hash := &pb.Hash{}
		switch name := strings.Trim(value, "${}"); {
		case name == "remote_addr" || name == "binary_remote_addr":
			hash.Source = true
		case name == "request_uri":
			hash.Header = ":path"
		case name == "host" || name == "http_host":
			hash.Header = ":authority"
		case strings.HasPrefix(name, "http_"):
			hash.Header = strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, "http_"), "_", "-"))
		case strings.HasPrefix(name, "cookie_"):
			hash.Cookie = strings.TrimPrefix(name, "cookie_")
		default:
			return false
		}
		a.balance("upstream-hash-by", hash)
		return true
	})
}
