package fleet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"supercluster/test/testutil/wait"
)

func fetch(client *http.Client, req *http.Request) ([]byte, error) {
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %.200s", req.URL, resp.Status, body)
	}
	return body, err
}

// get reads a URL of a server as the operator.
func (r *region) get(ctx context.Context, url string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	return fetch(&http.Client{Transport: &http.Transport{TLSClientConfig: r.tls.Clone(), DisableKeepAlives: true}, Timeout: patience}, req)
}

func (r *region) pprof(ctx context.Context, node int, what string) ([]byte, error) {
	return r.get(ctx, "http://"+r.Listen[node]["admin"]+"/debug/pprof/"+what)
}

// inspect runs what an operator uses to look at the fleet, and checks that the lists are complete.
func (f *fleet) inspect(ctx context.Context) error {
	last := f.mesh.names[len(f.mesh.names)-1]
	for _, c := range []struct {
		name, command string
		mentions      int
	}{
		{"proxy ls", "proxy ls", len(f.sidecars)},
		{"proxy status", "proxy status", len(f.sidecars)},
		{"proxy status ID", "proxy status " + last + "-0", 1},
		{"service list", "service list", len(f.mesh.names)},
	} {
		began := time.Now()
		out, err := f.region.cli(ctx, strings.Fields(c.command)...)
		if err != nil {
			return err
		}
		f.result.Commands = append(f.result.Commands, Command{c.name, time.Since(began), len(out)})
		if bytes.Count(out, []byte("service-")) < c.mentions || !bytes.Contains(out, []byte(last)) {
			return fmt.Errorf("the output of %q is incomplete: %.500s", c.command, out)
		}
	}
	began := time.Now()
	out, err := f.region.get(ctx, "https://"+f.region.Listen[0]["http"]+"/metrics")
	f.result.Commands = append(f.result.Commands, Command{"/metrics", time.Since(began), len(out)})
	return err
}

// liveHeap returns the mean size of the servers' heaps after a collection.
func (r *region) liveHeap(ctx context.Context) (int64, error) {
	var total int64
	for node := range Nodes {
		text, err := r.pprof(ctx, node, "heap?gc=1&debug=1")
		if err != nil {
			return 0, err
		}
		_, rest, _ := bytes.Cut(text, []byte("# HeapAlloc = "))
		var size int64
		if _, err := fmt.Fscan(bytes.NewReader(rest), &size); err != nil {
			return 0, fmt.Errorf("reading HeapAlloc: %w", err)
		}
		total += size
	}
	return total / Nodes, nil
}

// profile records the servers' CPU until stop is called, which adds their heaps. The length of a CPU profile must be
// known in advance, so a phase has several; `go tool pprof` merges them.
func (f *fleet) profile(ctx context.Context, phase string) (stop func() error) {
	if f.opt.Profile == "" {
		return func() error { return nil }
	}
	dir := filepath.Join(f.opt.Profile, fmt.Sprintf("fleet-%d", f.opt.Services), strings.ReplaceAll(phase, " ", "-"))
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return func() error { return err }
	}
	save := func(node int, what, name string) error {
		data, err := f.region.pprof(ctx, node, what)
		if err != nil {
			return wait.Sleep(ctx, 50*time.Millisecond) // the server is restarting
		}
		return os.WriteFile(filepath.Join(dir, name+".pprof"), data, 0o600)
	}
	running, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	var errs [Nodes]error
	for node, name := range f.region.Nodes {
		group.Go(func() {
			for n := 0; running.Err() == nil && errs[node] == nil; n++ {
				errs[node] = save(node, "profile?seconds=5", fmt.Sprintf("cpu-%s-%d", name, n))
			}
			errs[node] = errors.Join(errs[node], save(node, "heap?gc=1", "heap-"+name))
		})
	}
	return func() error {
		cancel()
		group.Wait()
		return errors.Join(errs[:]...)
	}
}
