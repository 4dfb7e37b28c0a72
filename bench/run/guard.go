package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"supercluster/bench/gate"
	"supercluster/bench/internal/loadgen"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

// neverReached is the rate of all limits, in requests a second: what is measured is the counting.
const neverReached = 1_000_000

// guard is a policy, without name and target, and the header that passes it.
type guard struct{ name, policy, header string }

// credentials are what the clients have.
type credentials struct{ issuer, keys, token, apiKey string }

const (
	loginGuard    = "login session"
	benchPassword = "correct horse battery"
)

func guards(c credentials) []guard {
	rate := fmt.Sprintf("rates: [{requests: %d, key: [client]}]", neverReached)
	return []guard{
		{"local limit", "kind: limit, " + rate, ""},
		{"global limit", "kind: limit, scope: global, on_error: deny, timeout: 5s, " + rate, ""},
		{"limit of connections", "kind: limit, scope: global, timeout: 5s, connections: {max: 1000}", ""},
		{"limit of bandwidth", "kind: limit, bandwidth: {download: 1000000000}", ""},
		{"rules", "kind: access, allow: [{methods: [GET], clients: [127.0.0.0/8]}]", ""},
		{"JWT in Envoy", fmt.Sprintf("kind: access, jwt: {issuer: %q, jwks: %q}", c.issuer, c.keys), "authorization: Bearer " + c.token},
		{"JWT by discovery", fmt.Sprintf("kind: access, jwt: {issuer: %q}", c.issuer), "authorization: Bearer " + c.token},
		{"API key", "kind: access, api_key: {}", "x-api-key: " + c.apiKey},
		{"basic auth", "kind: access, basic: {}", "authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("bench:"+benchPassword))},
		{loginGuard, fmt.Sprintf("kind: access, login: {issuer: %q, client_id: bench}", c.issuer), ""},
		{"external authorization", "kind: access, external: {service: web, path: /check}", ""},
	}
}

// guarded is our proxy with a host for each guard. trafficHost has none.
type guarded struct {
	proxySetup
	none runningProxy
}

func startGuarded(ctx context.Context, opt options) (g guarded, stop func(), err error) {
	if g.proxySetup, stop, err = newProxySetup(opt); err != nil {
		return g, nil, err
	}
	if g.none, err = startOurProxy(ctx, g.proxySetup); err != nil {
		stop()
	}
	g.none.name = "no policy"
	return g, stop, err
}

func (g guarded) cli(ctx context.Context, input string, args ...string) (string, error) {
	return g.command(ctx, g.none.server, input, args...)
}

// beside starts `supercluster waf` or `supercluster auth`.
func (g guarded) beside(command string, args ...string) error {
	ports, err := procs.FreePorts(1)
	if err == nil {
		_, err = g.group.Start(command, append([]string{g.opt.binary, command, "--server", g.none.server, "--listen", fmt.Sprint("127.0.0.1:", ports[0])}, args...)...)
	}
	return err
}

// with gives a guard a host. The policy is written before the route, so that no request is measured without it.
func (g guarded) with(ctx context.Context, one guard) (runningProxy, error) {
	name := strings.ToLower(strings.ReplaceAll(one.name, " ", "-"))
	p := runningProxy{name: one.name, plain: g.none.plain, host: name + ".example", header: one.header}
	if _, err := g.cli(ctx, fmt.Sprintf("{name: %[1]s, target: {kind: route, name: %[1]s}, %s}", name, one.policy), "apply", "-f", "-"); err != nil {
		return p, err
	}
	_, err := g.cli(ctx, "", "route", "put", name, "--host", p.host, "--service", "web")
	return p, err
}

// compare measures the first proxy beside the others, once all answer.
func (g guarded) compare(ctx context.Context, job trafficJob, proxies ...runningProxy) ([]measure.Row, error) {
	for _, p := range proxies {
		var last error
		probe := proxyLoad{path: "/", host: p.host, header: p.header}
		if err := procs.WaitUntil(ctx, p.name, func(ctx context.Context) bool { last = probe.once(ctx, p.plain); return last == nil }); err != nil {
			return nil, errors.Join(err, last)
		}
	}
	figures, err := measureJob(ctx, g.opt, job, proxies)
	if err != nil {
		return nil, err
	}
	return trafficRows(job, proxies, figures), nil
}

// benchGuard measures each guard beside the same Envoy without it, and the rates also beside HAProxy's stick tables and NGINX's limit_req.
func benchGuard(ctx context.Context, opt options) ([]measure.Row, error) {
	g, stop, err := startGuarded(ctx, opt)
	if err != nil {
		return nil, err
	}
	defer stop()
	id, err := startIssuer()
	if err != nil {
		return nil, err
	}
	defer id.Close()
	c, err := g.startAuth(ctx, id)
	if err != nil {
		return nil, err
	}
	var rows []measure.Row
	peers := g.limitingPeers(ctx)
	for _, one := range guards(c) {
		p, err := g.with(ctx, one)
		if err == nil && one.name == loginGuard {
			p.header, err = logIn(ctx, p)
		}
		if err != nil {
			return nil, err
		}
		proxies := []runningProxy{p, g.none}
		if strings.Contains(one.policy, "rates:") {
			proxies = append(proxies, peers...)
		}
		more, err := g.compare(ctx, trafficJob{one.name, proxyLoad{path: "/"}}, proxies...)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	return rows, nil
}

func (g guarded) limitingPeers(ctx context.Context) (peers []runningProxy) {
	g.limits = true
	for _, start := range []func(context.Context, proxySetup) (runningProxy, error){startHAProxy, startNGINX} {
		if p, err := start(ctx, g.proxySetup); err != nil {
			fmt.Fprintf(os.Stderr, "left out: %v\n", err)
		} else {
			peers = append(peers, p)
		}
	}
	return peers
}

func guardRules(options) (rules []gate.Rule) {
	for _, one := range guards(credentials{}) {
		rules = append(rules, some(one.name, "req/s"))
	}
	return rules
}

// builtinGuard is a guard of the built-in proxy.
type builtinGuard struct {
	guard
	rejects int // the status of a POST without credentials, or of a request above the limit
}

func builtinGuards(c credentials) []builtinGuard {
	of := map[string]guard{}
	for _, one := range guards(c) {
		of[one.name] = one
	}
	jwt := of["JWT in Envoy"]
	jwt.name = "repeated JWT"
	return []builtinGuard{
		{of["local limit"], http.StatusTooManyRequests},
		{of["rules"], http.StatusForbidden},
		{of["API key"], http.StatusUnauthorized},
		{jwt, http.StatusUnauthorized},
		{of["global limit"], http.StatusTooManyRequests},
	}
}

func policyRules(options) (rules []gate.Rule) {
	for _, one := range builtinGuards(credentials{}) {
		rules = append(rules, some(one.name, perCPUSecond))
	}
	for _, job := range firewallJobs() {
		rules = append(rules, some(job.name, perCPUSecond))
	}
	return rules
}

// benchPolicies is benchGuard and benchWAF for the built-in proxy, on the rig of benchBuiltin.
func benchPolicies(ctx context.Context, opt options) ([]measure.Row, error) {
	if opt.round = max(time.Second, opt.round.Round(time.Second)); opt.quick {
		opt.rounds, opt.round = 1, time.Second
	}
	return runBuiltinBench(ctx, opt, "policies", func(b *builtinBench) error {
		err := b.with(ctx, b.kinds()[:1], func(p []pinnedProxy) error { return b.guardRates(ctx, p[0]) })
		return errors.Join(err, b.firewallRates(ctx))
	})
}

// guardedHost is a host of a proxy, and the load that passes its policy.
type guardedHost struct {
	pinnedProxy
	job builtinJob
}

func (h guardedHost) load() loadgen.Load { return h.job.through(h.pinnedProxy) }

// eventually waits until a check passes.
func (h guardedHost) eventually(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	var last error
	if err := procs.WaitUntil(ctx, "the policy", func(context.Context) bool { last = check(); return last == nil }, h.process); err != nil {
		return h.failed(h.job.name, errors.Join(err, last))
	}
	return nil
}

// protect applies a guard to a route of its own, and returns the hosts of that route.
func (b *builtinBench) protect(ctx context.Context, one guard) ([]string, error) {
	p, err := guarded{b.proxySetup, runningProxy{server: b.server}}.with(ctx, one)
	return []string{p.host}, err
}

// enforce applies a guard and waits until it rejects a request. A limit does so at a rate of 1, and is then raised.
func (b *builtinBench) enforce(ctx context.Context, h guardedHost, one builtinGuard) (_ guardedHost, err error) {
	strict := one.guard
	strict.policy = strings.Replace(one.policy, fmt.Sprint("requests: ", neverReached), "requests: 1", 1)
	if h.config.Hosts, err = b.protect(ctx, strict); err != nil {
		return h, err
	}
	probe := h.load()
	h.name, h.job.load.Header, probe.Form = one.name, one.header, "a=1"
	if err := h.eventually(ctx, func() error { return probe.Expect(ctx, one.rejects) }); err != nil {
		return h, err
	}
	_, err = b.protect(ctx, one.guard)
	return h, err
}

func (b *builtinBench) guardRates(ctx context.Context, p pinnedProxy) error {
	id, err := startIssuer()
	if err != nil {
		return err
	}
	defer id.Close()
	key, err := b.command(ctx, b.server, "", "consumer", "key", "add", "bench")
	if err != nil {
		return err
	}
	p.name = "no policy"
	hosts := []guardedHost{{p, builtinJobs()[0]}}
	for _, one := range builtinGuards(credentials{id.URL, id.keys(), id.token(""), key}) {
		h, err := b.enforce(ctx, hosts[0], one)
		if err != nil {
			return err
		}
		hosts = append(hosts, h)
	}
	addRows, err := b.hostRates(ctx, hosts, 2*b.opt.rounds)
	if err != nil {
		return err
	}
	for _, h := range hosts[1:] {
		addRows(h.name, h.proxyKind, p.proxyKind)
	}
	return nil
}

// hostRates loads the hosts in alternating rounds. The function that it returns compares some of them.
func (b *builtinBench) hostRates(ctx context.Context, hosts []guardedHost, rounds int) (addRows func(string, ...proxyKind), _ error) {
	for _, h := range hosts {
		if err := h.eventually(ctx, func() error { return h.load().Verify(ctx, nil) }); err != nil {
			return nil, err
		}
	}
	perCPU, perSecond := roundFigures{}, roundFigures{}
	for _, h := range alternating(rounds, hosts) {
		round, err := b.round(ctx, h.job, h.pinnedProxy, b.opt.round)
		// The extra request waits behind the unfinished ones, which would otherwise run in the next round.
		if err := errors.Join(err, h.load().Expect(ctx, http.StatusOK)); err != nil {
			return nil, err
		}
		perCPU.add(h.pinnedProxy, round[0])
		perSecond.add(h.pinnedProxy, round[1])
	}
	return func(name string, kinds ...proxyKind) {
		b.compare(name, perCPUSecond, kinds, perCPU)
		b.compare(name, "req/s", kinds, perSecond)
	}, nil
}
