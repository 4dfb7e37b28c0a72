package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"supercluster/bench/internal/httpconn"
	"supercluster/bench/measure"
)

// xdsStreams are the clients of a server.
type xdsStreams struct {
	arrivals chan applied
	loaded   chan int
	failed   chan error
	start    func(id int) // starts a client with a connection of its own
	started  int
	stop     context.CancelFunc
	running  sync.WaitGroup
}

func newStreams(ctx context.Context, server *xdsServer, s shape, want *assignments) *xdsStreams {
	all := &xdsStreams{arrivals: make(chan applied, s.streams*4), loaded: make(chan int, s.streams), failed: make(chan error, s.streams)}
	ctx, all.stop = context.WithCancel(ctx)
	all.start = func(id int) {
		c := &xdsClient{id: id, delta: s.delta, want: want, applied: all.arrivals, loaded: all.loaded}
		all.running.Go(func() {
			if err := c.run(ctx, server.address); ctx.Err() == nil {
				all.failed <- err
			}
		})
	}
	return all
}

// load starts n more clients at once and waits until each has every resource. It returns the bytes that they received.
func (all *xdsStreams) load(ctx context.Context, n int) (bytes int, err error) {
	for range n {
		all.start(all.started)
		all.started++
	}
	for done := range n {
		select {
		case size := <-all.loaded:
			bytes += size
		case err := <-all.failed:
			return 0, fmt.Errorf("a stream ended: %w", err)
		case <-ctx.Done():
			return 0, fmt.Errorf("%d of %d streams loaded in time", done, n)
		}
	}
	return bytes, nil
}

func (all *xdsStreams) close() {
	all.stop()
	all.running.Wait()
}

// firstLoad is the cost of loading all streams: times in milliseconds, and sizes in KiB per stream.
type firstLoad struct {
	wall, cpu      float64
	sent           float64
	resident, live float64
}

// measureLoad loads one stream and then all others. The times are the sums of both steps. Memory is compared between
// them, since both servers encode the shared resources for their first client.
func measureLoad(ctx context.Context, server *xdsServer, streams *xdsStreams, count int) (firstLoad, error) {
	var out firstLoad
	var resident, live [2]int64
	for step, n := range []int{1, count - 1} {
		server.awaitIdle(ctx)
		cpu, begin := server.process.CPU(), time.Now()
		sent, err := streams.load(ctx, n)
		if err != nil {
			return firstLoad{}, err
		}
		out.wall += ms(time.Since(begin))
		out.sent += float64(sent) / 1024 / float64(count)
		server.awaitIdle(ctx) // the acknowledgements are part of the cost
		out.cpu += ms(server.process.CPU() - cpu)
		resident[step] = server.process.RSS()
		if live[step], err = server.liveBytes(); err != nil {
			return firstLoad{}, err
		}
	}
	perStream := func(bytes [2]int64) float64 { return float64(bytes[1]-bytes[0]) / 1024 / float64(max(1, count-1)) }
	out.resident, out.live = perStream(resident), perStream(live)
	return out, nil
}

// awaitIdle waits until the server uses almost no CPU.
func (x *xdsServer) awaitIdle(ctx context.Context) {
	const period, tick = 200 * time.Millisecond, 10 * time.Millisecond
	for before := x.process.CPU(); ctx.Err() == nil; {
		time.Sleep(period)
		now := x.process.CPU()
		if now-before <= tick {
			return
		}
		before = now
	}
}

// debugPage returns a page of the server's net/http/pprof.
func (x *xdsServer) debugPage(path string) ([]byte, error) {
	c, err := httpconn.Dial(x.admin)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Do(http.MethodGet, "/debug/pprof/"+path, "")
}

// liveBytes returns the size of the server's heap and goroutine stacks after garbage collection.
func (x *xdsServer) liveBytes() (int64, error) {
	if _, err := x.debugPage("heap?gc=1"); err != nil { // it takes two collections to empty a sync.Pool
		return 0, err
	}
	page, err := x.debugPage("heap?gc=1&debug=1")
	if err != nil {
		return 0, err
	}
	var sum int64
	for _, label := range []string{"\n# HeapAlloc = ", "\n# Stack = "} {
		_, rest, _ := strings.Cut(string(page), label)
		var size int64
		if _, err := fmt.Sscan(rest, &size); err != nil {
			return 0, fmt.Errorf("heap profile: cannot read %q: %w", label, err)
		}
		sum += size
	}
	return sum, nil
}

// profileLoad writes a CPU profile of a first load, and a heap profile after it. That load is not measured.
func profileLoad(ctx context.Context, server *xdsServer, s shape, want *assignments, dir string) error {
	const seconds = 8
	var cpu []byte
	var cpuErr error
	var profiling sync.WaitGroup
	profiling.Go(func() { cpu, cpuErr = server.debugPage(fmt.Sprintf("profile?seconds=%d", seconds)) })
	server.awaitIdle(ctx)
	streams := newStreams(ctx, server, s, want)
	defer streams.close()
	_, loadErr := streams.load(ctx, s.streams)
	profiling.Wait()
	heap, err := server.debugPage("heap?gc=1")
	if err := errors.Join(loadErr, cpuErr, err, os.MkdirAll(dir, 0o750)); err != nil {
		return err
	}
	name := filepath.Join(dir, fmt.Sprintf("xds-%s-%dx%d", s.protocol(), s.streams, s.clusters))
	return errors.Join(os.WriteFile(name+".pprof", cpu, 0o600), os.WriteFile(name+".heap", heap, 0o600))
}

// loadRows returns the medians of the rounds of both servers.
func (s shape) loadRows(ours, peer []firstLoad) []measure.Row {
	row := func(what, unit string, of func(firstLoad) float64) measure.Row {
		median := func(rounds []firstLoad) float64 {
			var figures []float64
			for _, r := range rounds {
				figures = append(figures, of(r))
			}
			return measure.Median(figures)
		}
		return measure.NewRow(s.row(what), unit, median(ours), median(peer), linearCacheName, 0, "")
	}
	rows := []measure.Row{
		row(firstLoadRow, "ms", func(l firstLoad) float64 { return l.wall }),
		row("first load, server CPU", "ms", func(l firstLoad) float64 { return l.cpu }),
		row("first load, sent per stream", "KiB", func(l firstLoad) float64 { return l.sent }),
	}
	if s.streams < 1000 { // the memory of fewer streams is lost in that of the server
		return rows
	}
	return append(rows,
		row("resident memory per stream", "KiB", func(l firstLoad) float64 { return l.resident }),
		row(liveMemoryRow, "KiB", func(l firstLoad) float64 { return l.live }))
}
