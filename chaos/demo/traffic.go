package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"supercluster/chaos/load"
	"supercluster/test/testutil/procs"
)

// apply writes records from a file, which it shows.
func (d *demo) apply(ctx context.Context, records string) error {
	path := filepath.Join(d.group.Dir, "traffic.yaml")
	if err := os.WriteFile(path, []byte(records), 0o600); err != nil {
		return err
	}
	for line := range strings.Lines(strings.TrimSpace(records) + "\n") {
		d.say("    %s", strings.TrimRight(line, "\n"))
	}
	_, err := d.cli(ctx, "apply", "-f", path)
	return err
}

// get sends a request through Envoy, or to a backend.
func (d *demo) get(ctx context.Context, address, path string) (string, error) {
	_, body, err := d.exchange(ctx, address, path)
	return body, err
}

func (d *demo) exchange(ctx context.Context, address, path string) (int, string, error) {
	return d.exchangeWith(ctx, address, host, path)
}

// exchangeWith is exchange for another host than the shop's.
func (d *demo) exchangeWith(ctx context.Context, address, host, path string) (int, string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return 0, "", err
	}
	request.Host = host
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, 4096))
	return response.StatusCode, string(body), err
}

// split gives a new version a tenth of the requests.
func (d *demo) split(ctx context.Context) error {
	d.say("10. Turn %s into a new version, web-next, and send it 10%% of the requests.", id(2))
	if _, err := d.cli(ctx, "service", "deregister", "web", id(2)); err != nil {
		return err
	}
	ip, port, _ := strings.Cut(d.backends[2], ":")
	if _, err := d.cli(ctx, "service", "register", "web-next", "--id", "next-1", "--address", ip, "--port", port); err != nil {
		return err
	}
	if err := d.apply(ctx, `kind: route
name: shop
hosts: [`+host+`]
backends: [{service: web, weight: 90}, {service: web-next, weight: 10}]
`); err != nil {
		return err
	}
	changed := time.Now()
	d.during(ctx, changed, time.Second, func() bool { return d.load.Since(changed, d.backends[2]) > 0 })
	from := time.Now()
	c := d.during(ctx, from, 4*time.Second, nil)
	d.counted("", c)
	share := 100 * float64(c.Backends[d.backends[2]]) / float64(c.Total)
	d.Check(share > 5 && share < 16, "the new version receives about a tenth of the requests (%.0f %%)", share) // 5 deviations of a thousand requests
	d.Check(c.Failed == 0, "no request fails")
	return nil
}

// rewrite gives a service another path than clients ask for.
func (d *demo) rewrite(ctx context.Context) error {
	d.say("11. Rewrite the request path before it reaches the service.")
	if err := d.apply(ctx, `kind: route
name: old-path
hosts: [`+host+`]
match: {prefix: /old}
service: web
rewrite: {prefix: `+load.PathAnswer+`}
`); err != nil {
		return err
	}
	got, want := "", load.PathAnswer+"users/1"
	from := time.Now()
	d.during(ctx, from, 0, func() bool {
		got, _ = d.get(ctx, d.envoy, "/old/users/1")
		return got == want
	})
	d.Check(got == want, "/old/users/1 reaches the service as %s", got)
	return nil
}

// leaveOut has an instance fail that its check finds healthy.
func (d *demo) leaveOut(ctx context.Context) error {
	d.say("12. %s returns errors although its check passes. Envoy retries on another instance and ejects the failing instance.", id(0))
	before, err := d.accepted(ctx)
	if err != nil {
		return err
	}
	if err := d.apply(ctx, `kind: resilience
name: web
target: {kind: service, name: web}
retry: {on: [internal]}
outliers: {failures: 5, recovery: 30s}
`); err != nil {
		return err
	}
	if err := d.acceptsMore(ctx, before); err != nil {
		return err
	}
	from := time.Now()
	if _, err := d.get(ctx, d.backends[0], load.BreakPath); err != nil {
		return err
	}
	c := d.during(ctx, from, 3*time.Second, nil)
	d.counted("", c)
	d.Check(c.Failed == 0, "no request fails")
	late := d.load.Between(from.Add(2*time.Second), from.Add(3*time.Second))
	d.Check(late.Backends[d.backends[0]] == 0 && late.Backends[d.backends[1]] > 0, "the other instance receives its requests")
	return nil
}

// accepted returns the versions of the clusters and hosts that Envoy has acknowledged.
func (d *demo) accepted(ctx context.Context) (versions [2]string, err error) {
	out, err := d.quietly(ctx, "proxy", "status", "edge-1", "-o", "json")
	if err != nil {
		return versions, err
	}
	var proxies []struct {
		Types []struct {
			Type         string `json:"type"`
			VersionAcked string `json:"version_acked"`
		} `json:"types"`
	}
	if err := json.Unmarshal([]byte(out), &proxies); err != nil {
		return versions, fmt.Errorf("proxy status: %w", err)
	}
	for _, p := range proxies {
		for _, t := range p.Types {
			if at := slices.Index([]string{"cluster", "host"}, t.Type); at >= 0 {
				versions[at] = t.VersionAcked
			}
		}
	}
	return versions, nil
}

// acceptsMore waits until Envoy has acknowledged a change of both.
func (d *demo) acceptsMore(ctx context.Context, before [2]string) error {
	waiting, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return procs.WaitUntil(waiting, "Envoy with the policy", func(ctx context.Context) bool {
		now, err := d.accepted(ctx)
		return err == nil && now[0] != before[0] && now[1] != before[1]
	})
}

// explain asks why a request got what it got.
func (d *demo) explain(ctx context.Context) error {
	d.say("13. Explain how a request is routed.")
	out, err := d.cli(ctx, "explain", "route", "--host", host, "--path", "/old/users/1")
	if err != nil {
		return err
	}
	for line := range strings.Lines(out) {
		d.say("    %s", strings.TrimRight(line, "\n"))
	}
	d.Check(strings.Contains(out, "route old-path: web") && strings.Contains(out, "resilience web"), "the explanation includes the route and the policy")
	return nil
}
