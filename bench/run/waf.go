package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/gate"
	"supercluster/bench/internal/loadgen"
	"supercluster/bench/internal/modsecurity"
	"supercluster/bench/measure"
	"supercluster/waf/engine"
	"supercluster/waf/samples"
)

func wafJobs() (jobs []trafficJob) {
	text := "text=" + strings.Repeat("The+quick+brown+fox+jumps+over+the+lazy+dog.+", 1500)
	for _, kb := range []int{0, 1, 64} {
		jobs = append(jobs, trafficJob{fmt.Sprintf("body of %d KB", kb), proxyLoad{path: "/?q=shoes&page=2", body: text[:kb<<10]}})
	}
	return jobs
}

// benchWAF measures requests through Envoy and the firewall, and counts what its engine refuses of the samples.
func benchWAF(ctx context.Context, opt options) ([]measure.Row, error) {
	g, stop, err := startGuarded(ctx, opt)
	if err != nil {
		return nil, err
	}
	defer stop()
	if err := g.beside("waf"); err != nil {
		return nil, err
	}
	p, err := g.with(ctx, guard{name: "firewall", policy: "kind: waf, timeout: 30s"})
	if err != nil {
		return nil, err
	}
	var rows []measure.Row
	for _, job := range wafJobs() {
		more, err := g.compare(ctx, job, p, g.none)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	attacks, err := samples.Attacks()
	for level := 1; err == nil && level <= 4; level++ {
		var more []measure.Row
		more, err = refusedShares(ctx, level, attacks)
		rows = append(rows, more...)
	}
	return rows, err
}

// refusedShares asks the engine itself. Envoy would answer some of the attacks before it, as malformed.
func refusedShares(ctx context.Context, level int, attacks []samples.Attack) (rows []measure.Row, err error) {
	e, err := engine.New(&pb.Waf{Paranoia: uint32(level)}, nil)
	if err != nil {
		return nil, err
	}
	defer e.Close()
	sets := map[string][]*engine.Request{
		"harmless, ordinary":  slices.Collect(maps.Values(samples.Ordinary())),
		"harmless, with code": slices.Collect(maps.Values(samples.Technical())),
	}
	for _, a := range attacks {
		if sets["attacks, all"] = append(sets["attacks, all"], a.Request); a.Level <= level {
			sets["attacks up to this level"] = append(sets["attacks up to this level"], a.Request)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(sets)) {
		refused, all := 0, len(sets[name])
		for _, r := range sets[name] {
			if v, err := e.Judge(ctx, r); err != nil {
				return nil, err
			} else if v.Refused {
				refused++
			}
		}
		rows = append(rows, measure.Row{
			Name: fmt.Sprintf("paranoia %d: %s (%d of %d)", level, name, refused, all), Unit: "% refused", Ours: 100 * float64(refused) / float64(all), Count: refused == 0,
		})
	}
	return rows, nil
}

func wafRules(options) (rules []gate.Rule) {
	for _, job := range wafJobs() {
		rules = append(rules, some(job.name, "req/s"))
	}
	return rules
}

func firewallJobs() []builtinJob {
	job := func(name, form string) builtinJob {
		return builtinJob{name: "firewall, " + name, load: loadgen.Load{Path: "/?q=shoes&page=2", Header: "user-agent: Mozilla/5.0", Form: form, Body: "ok"}}
	}
	return []builtinJob{job("GET", ""), job("64 KB form", samples.Form(1, 64<<10)), job("64 KB in 64 fields", samples.Form(64, 64<<10))}
}

// firewallRates compares the built-in proxy with NGINX and ModSecurity, all at paranoia level 1.
func (b *builtinBench) firewallRates(ctx context.Context) error {
	installed := modsecurity.Packages(filepath.Join(b.opt.peers, "modsecurity"))
	sets, err := installed.RuleSets(filepath.Join(b.group.Dir, "crs"))
	if err != nil {
		return err
	}
	kinds := b.kinds()[:1]
	for _, set := range sets {
		kinds = append(kinds, proxyKind{name: "ModSecurity with CRS " + set.Version, configure: func(_ context.Context, c proxyConfig) ([]string, error) {
			command, err := b.nginxWith(c, "modsecurity.conf")
			_, writeErr := b.write(c.Dir, "rules.conf", set.Directives)
			return append([]string{installed.Libraries()}, command...), errors.Join(err, writeErr)
		}})
	}
	protected, err := b.protect(ctx, guard{name: "firewall", policy: "kind: waf, paranoia: 1, timeout: 30s"})
	if err != nil {
		return err
	}
	return b.with(ctx, kinds, func(proxies []pinnedProxy) error {
		for _, job := range firewallJobs() {
			var hosts []guardedHost
			for _, p := range proxies {
				p.config.Hosts = protected
				h := guardedHost{p, job}
				if err := h.eventually(ctx, func() error { return withInjection(h.load()).Expect(ctx, http.StatusForbidden) }); err != nil {
					return err
				}
				hosts = append(hosts, h)
			}
			addRows, err := b.hostRates(ctx, hosts, b.opt.rounds)
			if err != nil {
				return err
			}
			addRows(job.name, kinds...)
		}
		return nil
	})
}

// withInjection puts an SQL injection in the last bytes of the form, or else in the query.
func withInjection(l loadgen.Load) loadgen.Load {
	const injection = "&id=1%27+OR+%271%27%3D%271"
	if l.Form == "" {
		l.Path += injection
	} else {
		l.Form = l.Form[:strings.LastIndex(l.Form[:len(l.Form)-len(injection)], "+")] + injection
	}
	return l
}
