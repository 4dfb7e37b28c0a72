package actions

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/test/testutil/operator"
	"supercluster/test/testutil/procs"
)

const (
	host = "shop.example"
	// instanceHeader marks the responses of instances.
	instanceHeader = "X-Instance"
	// guardDocuments refuses all loopback clients below a path. Without either document, the main route serves them.
	guardDocuments = `{kind: route, name: %[1]s, hosts: [%[2]s], prefix: /%[1]s/, service: %[3]s}
---
{kind: access, name: %[1]s, target: {kind: route, name: %[1]s}, allow: [{clients: [192.0.2.0/24]}]}
`
)

// traffic is the instances of operator.Service, and the proxies through which clients call them.
type traffic struct {
	instances []*httptest.Server
	failing   sync.Map // a bool for each region
	edges     []*edge
	stop      context.CancelFunc
	clients   sync.WaitGroup

	mu        sync.Mutex
	guards    []string
	responses []operator.Response
	// total and failed count the requests that no deny covers.
	total, failed int
}

// edge is a proxy that knows the servers of all regions.
type edge struct {
	*procs.Process
	region, address string
	client          *http.Client
}

// startTraffic starts an instance and a proxy of each engine in every region.
func (d *driver) startTraffic() error {
	t := &d.traffic
	if _, err := d.call(d.Regions[0].Name, "route", "put", "main", "--host", host, "--service", operator.Service); err != nil {
		return err
	}
	for _, r := range d.Regions {
		if err := errors.Join(d.startInstance(r.Name), d.startEdge(r.Name, "envoy"), d.startEdge(r.Name, "builtin")); err != nil {
			return err
		}
	}
	var ctx context.Context
	ctx, t.stop = context.WithCancel(d.ctx)
	for _, e := range t.edges {
		if err := d.retry(func(ctx context.Context) error { return e.get(ctx, "").Err }); err != nil {
			return fmt.Errorf("%s: %w\n%s", e.Name, err, e.Tail())
		}
		t.clients.Go(func() { t.call(ctx, e) })
	}
	return nil
}

func (d *driver) startInstance(region string) error {
	instance := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(instanceHeader, region)
		if failing, _ := d.traffic.failing.Load(region); failing == true {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	d.traffic.instances = append(d.traffic.instances, instance)
	address, port, _ := strings.Cut(instance.Listener.Addr().String(), ":")
	_, err := d.call(region, "service", "register", operator.Service, "--address", address, "--port", port, "--check", "http:/")
	return err
}

func (d *driver) startEdge(region, engine string) error {
	var servers []string
	for _, r := range d.Regions {
		at := len(servers)
		if r.Name == region {
			at = 0
		}
		servers = slices.Insert(servers, at, r.Name+"="+strings.Join(r.GRPC, ","+r.Name+"="))
	}
	ports, err := procs.FreePorts(1)
	if err != nil {
		return err
	}
	e := &edge{region: region, address: fmt.Sprint("127.0.0.1:", ports[0])}
	e.client = &http.Client{Transport: &http.Transport{}, Timeout: 5 * time.Second}
	name := fmt.Sprintf("%s-%s-%d", engine, region, ports[0])
	args := []string{"env", "-i", "HOME=" + d.dir, d.binary, "proxy", "run", name, "--engine", engine, "--drain-timeout", "0"}
	args = append(append(args, "--listen", e.address, "--server", strings.Join(servers, ",")), d.credentialsOf("edge")...)
	if engine == "envoy" {
		args = append(args, "--envoy", procs.FindEnvoy("", "."), "--", "--concurrency", "1")
	}
	if e.Process, err = d.Group.Start(name, args...); err == nil {
		d.traffic.edges = append(d.traffic.edges, e)
	}
	return err
}

// guard writes the access policy of a deny. It precedes the intention, so a region that shows the intention has both.
func (d *driver) guard(a operator.Action) error {
	if len(d.traffic.edges) == 0 {
		return nil
	}
	path := filepath.Join(d.dir, "guard.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, guardDocuments, a.Name, host, operator.Service), 0o600); err != nil {
		return err
	}
	_, err := d.call(a.Region, "apply", "-f", path)
	return err
}

// call sends requests through a proxy, one at a time.
func (t *traffic) call(ctx context.Context, e *edge) {
	defer e.client.CloseIdleConnections()
	for lifecycle.Sleep(ctx, 100*time.Millisecond) {
		t.mu.Lock()
		guards := append([]string{""}, t.guards...)
		t.mu.Unlock()
		for _, guard := range guards {
			response := e.get(ctx, guard)
			t.mu.Lock()
			t.responses = append(t.responses, response)
			t.mu.Unlock()
		}
	}
}

func (e *edge) get(ctx context.Context, guard string) operator.Response {
	out := operator.Response{Client: e.Name, Region: e.region, Guard: guard, Sent: time.Now()}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+e.address+filepath.Join("/", guard, "page"), http.NoBody)
	if err != nil {
		out.Err = err
		return out
	}
	request.Host = host
	response, err := e.client.Do(request)
	if err != nil {
		out.Err = err
		return out
	}
	body, err := io.ReadAll(response.Body)
	instance := response.Header.Get(instanceHeader)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %d with %q from instance %q", response.StatusCode, body, instance)
	}
	out.Refused, out.Forwarded = response.StatusCode == http.StatusForbidden, instance != ""
	out.Err = errors.Join(err, response.Body.Close())
	return out
}

func (d *driver) Responses(services []string) (all []operator.Response) {
	t := &d.traffic
	t.mu.Lock()
	defer t.mu.Unlock()
	all, t.responses, t.guards = t.responses, nil, services
	for _, r := range all {
		if r.Guard == "" {
			t.total++
			if r.Err != nil {
				t.failed++
			}
		}
	}
	return all
}

// awaitReturn waits until each proxy is connected to its own region again. No request may fail meanwhile.
func (d *driver) awaitReturn() error {
	for _, e := range d.traffic.edges {
		err := d.retry(func(context.Context) error {
			_, err := d.call(e.region, "proxy", "status", e.Name)
			if err != nil {
				d.Sleep(2 * time.Second)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("%s does not return to its region: %w", e.Name, err)
		}
	}
	for _, r := range d.Responses(nil) {
		if r.Guard == "" && r.Err != nil || r.Guard != "" && r.Forwarded {
			return fmt.Errorf("a wrong response while the proxies returned: %+v", r)
		}
	}
	return nil
}

func (t *traffic) close() {
	if t.stop != nil {
		t.stop()
	}
	t.clients.Wait()
	for _, instance := range t.instances {
		instance.Close()
	}
}
