package fleet

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

const (
	// Envoys is the number of real sidecars: those of backend, and of the services that call it.
	Envoys          = 1 + callers
	callers         = 2
	backend         = "backend"
	backendReply    = "ok"
	requestInterval = 20 * time.Millisecond
)

// envoys are the real sidecars, and the requests that they carry.
type envoys struct {
	callers          []*procs.Process
	requests, failed atomic.Int64
}

// bootstrap returns the bootstrap of a sidecar that has a client certificate.
func (f *fleet) bootstrap(ctx context.Context, service, instance string, flags ...string) ([]byte, error) {
	path := f.region.file(service)
	testca.Write(path, f.region.ca.Issue(testca.Names(certificateName(service))))
	return f.region.cli(ctx, append([]string{
		"proxy", "bootstrap", instance, "--service", service, "--instance", instance, "--proxy-cert", path + ".pem", "--proxy-key", path + ".key",
	}, flags...)...)
}

// startEnvoy registers an instance of a service whose application has a port, and starts its sidecar.
func (f *fleet) startEnvoy(ctx context.Context, service string, port int, flags ...string) (*procs.Process, error) {
	ports, err := procs.FreePorts(1)
	if err != nil {
		return nil, err
	}
	instance := &pb.Instance{Service: service, Id: service + "-0", Address: "127.0.0.1", Port: uint32(port), SidecarPort: uint32(ports[0])}
	if err := f.region.bind(ctx, service, false); err != nil {
		return nil, err
	}
	if err := f.region.register(ctx, instance); err != nil {
		return nil, err
	}
	text, err := f.bootstrap(ctx, service, instance.GetId(), flags...)
	if err != nil {
		return nil, err
	}
	return procs.StartEnvoy(f.region.group, service, f.opt.Envoy, text)
}

// startEnvoys starts the real sidecars, and sends requests through them until the run ends. Besides backend, the
// callers use as many services as the simulated sidecars, so their endpoints change too.
func (f *fleet) startEnvoys(ctx context.Context) error {
	port, err := f.startBackend(ctx)
	if err != nil {
		return err
	}
	if _, err := f.startEnvoy(ctx, backend, port); err != nil {
		return err
	}
	for n := range callers {
		name := fmt.Sprintf("caller-%d", n)
		ports, err := procs.FreePorts(Uses)
		if err != nil {
			return err
		}
		if err := f.region.apply(ctx, allow(name, name, backend)); err != nil {
			return err
		}
		p, err := f.startEnvoy(ctx, name, port, f.declare(append([]string{backend}, f.mesh.usedBy(n)[:Uses-1]...), ports)...)
		if err != nil {
			return err
		}
		f.envoys.callers = append(f.envoys.callers, p)
		if err := f.startRequests(ctx, p, fmt.Sprintf("http://127.0.0.1:%d/", ports[0])); err != nil {
			return err
		}
	}
	return nil
}

func (f *fleet) startBackend(ctx context.Context) (port int, err error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	server := &http.Server{ReadHeaderTimeout: patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, backendReply)
	})}
	f.background(func(ctx context.Context) error {
		defer context.AfterFunc(ctx, func() { _ = server.Close() })()
		return server.Serve(listener)
	})
	return listener.Addr().(*net.TCPAddr).Port, nil
}

// startRequests waits for the first successful request through a caller, and counts all later ones.
func (f *fleet) startRequests(ctx context.Context, caller *procs.Process, url string) error {
	client := &http.Client{Transport: &http.Transport{}, Timeout: patience}
	starting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var last error
	ready := func(ctx context.Context) bool {
		last = request(ctx, client, url)
		return wait.Sleep(ctx, requestInterval) == nil && last == nil
	}
	if err := procs.WaitUntil(starting, "a request through "+caller.Name, ready, caller); err != nil {
		return fmt.Errorf("%w: %w\n%s", err, last, caller.Tail())
	}
	f.background(func(ctx context.Context) error {
		defer client.CloseIdleConnections()
		for wait.Sleep(ctx, requestInterval) == nil {
			err := request(ctx, client, url)
			f.envoys.requests.Add(1)
			if err != nil && ctx.Err() == nil && f.envoys.failed.Add(1) <= 10 {
				f.say("a request through %s failed: %v", caller.Name, err)
			}
		}
		return nil
	})
	return nil
}

func request(ctx context.Context, client *http.Client, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	req.Host = backend
	body, err := fetch(client, req)
	if err == nil && string(body) != backendReply {
		return fmt.Errorf("the response is %q", body)
	}
	return err
}

// memory returns the resident memory of the largest caller, without the program itself.
func (e *envoys) memory() (bytes int64) {
	for _, p := range e.callers {
		resident, files := p.Memory()
		bytes = max(bytes, resident-files)
	}
	return bytes
}
