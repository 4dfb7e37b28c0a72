package demo

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"supercluster/test/testutil/procs"
)

// statusOf sends a request through Envoy; 0: there was no answer.
func (d *demo) statusOf(ctx context.Context, path string) int {
	status, _, _ := d.exchange(ctx, d.envoy, path)
	return status
}

// limit has the servers count requests for all proxies.
func (d *demo) limit(ctx context.Context) error {
	d.say("14. Limit each client to five requests per hour for /old, across all proxies.")
	if err := d.apply(ctx, `kind: limit
name: old-path
target: {kind: route, name: old-path}
scope: global
timeout: 2s
rates: [{requests: 5, per: 1h, key: [client]}]
`); err != nil {
		return err
	}
	if _, err := d.cli(ctx, "traffic", "status", "limit", "old-path", "--wait", "10s"); err != nil {
		return err
	}
	answers := map[int]int{}
	for range 8 {
		answers[d.statusOf(ctx, "/old/users/1")]++
	}
	passed, refused := answers[http.StatusOK], answers[http.StatusTooManyRequests]
	d.Check(passed == 5 && refused == 3, "of 8 requests, %d pass and %d are rejected with 429", passed, refused)
	_, err := d.cli(ctx, "delete", "limit", "old-path")
	return err
}

// firewall refuses an SQL injection.
func (d *demo) firewall(ctx context.Context) error {
	d.say("15. Start a firewall with the OWASP Core Rule Set.\n  $ supercluster waf &")
	ports, err := procs.FreePorts(1)
	if err != nil {
		return err
	}
	p, err := d.group.Start("waf", d.binary, "waf", "--server", d.server, "--listen", fmt.Sprint("127.0.0.1:", ports[0]))
	if err != nil {
		return err
	}
	if err := d.apply(ctx, "kind: waf\nname: old-path\ntarget: {kind: route, name: old-path}\n"); err != nil {
		return err
	}
	const name, attack = "O'Brien", "' OR '1'='1"
	search := func(text string) int { return d.statusOf(ctx, "/old/users?name="+url.QueryEscape(text)) }
	if err := procs.WaitUntil(ctx, "a blocked attack", func(context.Context) bool { return search(attack) == http.StatusForbidden }, p); err != nil {
		return err
	}
	d.Check(search(name) == http.StatusOK, "a search for %s is rejected with 403, and a search for %s passes", attack, name)
	events := ""
	err = procs.WaitUntil(ctx, "the firewall event", func(ctx context.Context) bool {
		events, _ = d.quietly(ctx, "waf", "events")
		return strings.Contains(events, "942100")
	}, p)
	d.say("  $ supercluster waf events\n    %s", strings.ReplaceAll(strings.TrimSpace(events), "\n", "\n    "))
	return err
}
