package demo

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"supercluster/chaos/load"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// regions is the second act: an instance in each of three regions, and Envoy and a gRPC client in the first one.
type regions struct {
	*demo
	admin string
	grpc  map[string]string
	calls *load.Log // of the gRPC client
}

var sites = []string{"dc1", "dc2", "dc3"}

// takesOver is how long after the loss of a region the last request may fail: when it is given up, and what was under way.
const takesOver = 7 * time.Second

// secondAct plays it on processes of its own.
func (d *demo) secondAct(ctx context.Context, envoy string) error {
	r := &regions{demo: d, grpc: map[string]string{}}
	for _, step := range []func(context.Context) error{r.begin, r.serve} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if err := d.startEnvoy(ctx, "19.", envoy); err != nil {
		return err
	}
	if err := r.startCaller(ctx); err != nil {
		return err
	}
	return d.underLoad(ctx, r.local, r.fail, r.cut, r.lose, r.takeOver)
}

// in runs a command of ours in a region.
func (r *regions) in(ctx context.Context, site string, args ...string) (string, error) {
	r.server = r.grpc[site]
	return r.cli(ctx, args...)
}

// start runs three regions and waits until they are ready.
func (r *regions) start(ctx context.Context, flags ...string) error {
	ports, err := procs.FreePorts(1)
	if err != nil {
		return err
	}
	offset, err := procs.FreeDevOffset(len(sites))
	if err != nil {
		return err
	}
	r.admin = fmt.Sprintf("127.0.0.1:%d", ports[0])
	start := time.Now()
	args := []string{r.binary, "dev", "--regions", fmt.Sprint(len(sites)), "--port-offset", fmt.Sprint(offset), "--admin", r.admin}
	server, err := r.group.Start("regions", append(args, flags...)...)
	if err != nil {
		return err
	}
	starting, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	ready := func(context.Context) bool { return strings.Contains(server.Tail(), "\nready in ") }
	if err := procs.WaitUntil(starting, "three regions", ready, server); err != nil {
		return err
	}
	if err := r.addresses(ctx); err != nil {
		return err
	}
	r.Check(len(r.grpc) == len(sites), "%d regions are ready %v after they start", len(r.grpc), time.Since(start).Round(time.Millisecond))
	return nil
}

func (r *regions) begin(ctx context.Context) error {
	r.say("17. Start three regions with one command.")
	if err := r.start(ctx); err != nil {
		return err
	}
	for _, site := range sites {
		if _, err := r.in(ctx, site, "placement", "put", "dc2/", "--home", "dc2"); err != nil {
			return err
		}
	}
	r.equal(ctx, time.Now())
	return nil
}

// addresses asks the program where its regions are.
func (r *regions) addresses(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.admin+"/dev/regions", nil)
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	var state struct {
		Regions []struct{ Region, GRPC string }
	}
	if err := json.NewDecoder(answer.Body).Decode(&state); err != nil {
		return err
	}
	for _, one := range state.Regions {
		r.grpc[one.Region] = one.GRPC
	}
	return nil
}

// serve starts an instance in each region.
func (r *regions) serve(ctx context.Context) error {
	r.say("18. Register a backend in each region as web (HTTP) and echo (gRPC), and add a route to web.")
	ports, err := procs.FreePorts(2 * len(sites))
	if err != nil {
		return err
	}
	for i, site := range sites {
		r.backends[i] = fmt.Sprintf("127.0.0.1:%d", ports[i])
		r.echoes[i] = fmt.Sprintf("127.0.0.1:%d", ports[len(sites)+i])
		if err := r.startBackend(i); err != nil {
			return err
		}
		r.server = r.grpc[site]
		if err := errors.Join(r.register(ctx, i), r.registerEcho(ctx, i)); err != nil {
			return err
		}
	}
	if _, err := r.in(ctx, "dc1", "route", "put", "shop", "--host", host, "--prefix", "/", "--service", "web"); err != nil {
		return err
	}
	known := func(ctx context.Context) bool {
		return r.listed(ctx, "web", r.backends) == len(sites) && r.listed(ctx, "echo", r.echoes) == len(sites)
	}
	coming, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := procs.WaitUntil(coming, "the instances of all regions in dc1", known); err != nil {
		return err
	}
	r.Check(true, "dc1 has the instances of all three regions")
	return nil
}

// listed counts the instances of a service that a client in dc1 would be sent to.
func (r *regions) listed(ctx context.Context, service string, addresses [3]string) (n int) {
	quiet := *r.demo
	quiet.Out, quiet.server = io.Discard, r.grpc["dc1"]
	out, err := quiet.cli(ctx, "lookup", service)
	for i := range sites {
		if err == nil && strings.Contains(out, addresses[i]) {
			n++
		}
	}
	return n
}

// equal verifies in every region that what it has of the others is what they signed.
func (r *regions) equal(ctx context.Context, from time.Time) {
	for _, site := range sites {
		// A source that is only just back does not answer at once.
		_, err := r.in(ctx, site, "federation", "verify", "--timeout", "5s")
		for err != nil && ctx.Err() == nil && time.Since(from) < 20*time.Second {
			_, err = r.in(ctx, site, "federation", "verify", "--timeout", "5s")
		}
		r.Check(err == nil, "%s matches the digests of its sources after %.1f s", site, time.Since(from).Seconds())
	}
}

func (r *regions) dev(ctx context.Context, args ...string) error {
	_, err := r.cli(ctx, append(append([]string{"dev"}, args...), "--admin", r.admin)...)
	return err
}

func (r *regions) local(ctx context.Context) error {
	r.say("21. In dc1, send %d requests per second through Envoy and as many gRPC calls.", r.rate)
	r.ownOnly(r.meanwhile(ctx, time.Now(), 2*time.Second, nil), "the instance in dc1 serves all requests")
	return nil
}

// ownOnly checks of each client that nothing failed, and that dc1's own instance answered all.
func (r *regions) ownOnly(b both, what string) {
	b.each(func(client string, c load.Counts) {
		r.Check(c.Total > 0 && c.Failed == 0 && c.Backends[r.backends[0]] == c.Total, "%s: %s", client, what)
	})
}

// few checks of each client that fewer than 1 % of its requests failed.
func (r *regions) few(b both) {
	b.each(func(client string, c load.Counts) {
		r.Check(100*c.Failed < c.Total, "%s: fewer than 1 %% fail (%d of %d)", client, c.Failed, c.Total)
	})
}

// back checks of each client that dc1's own instance answers again and that nothing failed.
func (r *regions) back(b both, what string) {
	b.each(func(client string, c load.Counts) {
		r.Check(c.Backends[r.backends[0]] > 0 && c.Failed == 0, "%s: %s", client, what)
	})
}

func (r *regions) fail(ctx context.Context) error {
	r.say("22. Kill the instance in dc1 (kill -9), then restart it.")
	from := time.Now()
	if err := r.running[0].Kill(); err != nil {
		return err
	}
	over := r.meanwhile(ctx, from, 3*time.Second, func() bool { return r.answered(from, 1, 2) })
	r.Check(r.answered(from, 1, 2), "both clients fail over to another region")
	r.few(over)
	from = time.Now()
	if err := r.startBackend(0); err != nil {
		return err
	}
	b := r.meanwhile(ctx, from, time.Second, func() bool { return r.answered(from, 0) })
	r.back(b, "traffic returns to dc1, and no request fails")
	return nil
}

func (r *regions) cut(ctx context.Context) error {
	r.say("23. Partition dc1 from dc2 and dc3 for a few seconds, and write on both sides.")
	from := time.Now()
	if err := errors.Join(r.dev(ctx, "cut", "dc1", "dc2"), r.dev(ctx, "cut", "dc1", "dc3")); err != nil {
		return err
	}
	for _, site := range sites[:2] {
		_, err := r.in(ctx, site, "config", "put", site+"/limit", "10")
		r.Check(err == nil, "%s accepts writes to the records that it is the home of", site)
	}
	r.ownOnly(r.meanwhile(ctx, from, 6*time.Second, nil), "dc1 continues to serve its own clients")
	r.Check(r.listed(ctx, "web", r.backends) == len(sites) && r.listed(ctx, "echo", r.echoes) == len(sites), "dc1 keeps all of its known instances")
	_, err := r.in(ctx, "dc1", "config", "get", "dc2/limit", "--level", "local")
	_, other := r.in(ctx, "dc3", "config", "get", "dc1/limit", "--level", "local")
	r.Check(err != nil && other != nil, "writes from the other side have not arrived yet")
	if err := r.dev(ctx, "heal"); err != nil {
		return err
	}
	return r.read(ctx, time.Now())
}

// read verifies, and reads in every region what both sides wrote.
func (r *regions) read(ctx context.Context, from time.Time) error {
	r.equal(ctx, from)
	found := 0
	for _, site := range sites {
		for _, home := range sites[:2] {
			if out, err := r.in(ctx, site, "config", "get", home+"/limit", "--level", "local"); err == nil && strings.Contains(out, "10") {
				found++
			}
		}
	}
	r.Check(found == 6, "%d of 6 reads return the writes from both sides", found)
	return nil
}

func (r *regions) lose(ctx context.Context) error {
	r.say("24. Stop the instance in dc1, then kill the failover region and its instance.")
	from := time.Now()
	if err := r.running[0].Kill(); err != nil {
		return err
	}
	r.meanwhile(ctx, from, 3*time.Second, func() bool { return r.answered(from, 1, 2) })
	lost, left := 1, 2
	if r.load.Since(from, r.backends[2]) > r.load.Since(from, r.backends[1]) {
		lost, left = 2, 1
	}
	from = time.Now()
	if err := errors.Join(r.dev(ctx, "kill-region", sites[lost]), r.running[lost].Kill()); err != nil {
		return err
	}
	b := r.meanwhile(ctx, from, takesOver+time.Second, nil)
	r.Check(r.answered(from, left), "%s takes over from %s for both clients", sites[left], sites[lost])
	r.few(b)
	b.each(func(client string, c load.Counts) {
		r.Check(c.Failed == 0 || c.LastFailure <= takesOver, "%s: no failure later than %v", client, takesOver)
	})
	from = time.Now()
	if err := errors.Join(r.dev(ctx, "start-region", sites[lost]), r.startBackend(lost), r.startBackend(0)); err != nil {
		return err
	}
	b = r.meanwhile(ctx, from, time.Second, func() bool { return r.answered(from, 0) })
	r.back(b, sites[lost]+" has recovered, dc1 serves its own clients again, and no request fails")
	return r.read(ctx, from)
}

func (r *regions) takeOver(ctx context.Context) error {
	r.say("25. Move the home of the route to dc3, lose that region, take it over in dc2, and let it return.")
	from := time.Now()
	run := func(site, command string) error {
		_, err := r.in(ctx, site, strings.Fields(command)...)
		return err
	}
	if err := cmp.Or(run("dc1", "namespace move default --to dc3"), r.dev(ctx, "cut", "dc3", "dc1"), r.dev(ctx, "cut", "dc3", "dc2"),
		run("dc3", "config put dc1/limit 20")); err != nil {
		return err
	}
	r.Check(run("dc2", "region adopt dc3") == nil && run("dc1", "config put shop/open yes") == nil, "dc2 is the new home, and accepts the writes of dc1")
	if err := r.dev(ctx, "heal"); err != nil {
		return err
	}
	listed := wait.Until(time.Minute, 200*time.Millisecond, func() bool {
		out, _ := r.quietly(ctx, "federation", "superseded")
		return strings.Contains(out, "dc1/limit")
	})
	r.Check(listed && run("dc1", "federation superseded dc1/limit --restore") == nil, "dc3 follows, and the write that only it had is restored")
	r.ownOnly(r.meanwhile(ctx, from, time.Second, nil), "no request fails")
	return nil
}
