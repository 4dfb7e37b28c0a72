package redirection

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/bench/measure"
)

// Dialer opens connections from a host.
type Dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// Options describe a run.
type Options struct {
	// Binary and Envoy are the paths of the programs.
	Binary, Envoy string
	// Each side gets Rounds rounds of the length Round, with Clients concurrent clients.
	Rounds, Clients int
	Round           time.Duration
	// Serve is the application. It returns when the listener is closed.
	Serve func(net.Listener)
	// Client returns a function that sends one request, on a new connection if fresh is set.
	Client func(dial Dialer, address, host string, fresh bool) (ask func() error, stop func())
}

// Job is one comparison.
type Job struct {
	Name string
	// Fresh opens a connection for each request.
	Fresh bool
	// protocol is that of the service, and baseline is the flag through which the other side reaches it.
	protocol, baseline string
}

// Jobs returns all comparisons.
func Jobs() []Job {
	return []Job{
		{"redirected TCP", false, "tcp", "--upstream"},
		{"redirected HTTP", false, "http", "--listen"},
		{"redirected HTTP, new connections", true, "http", "--listen"},
	}
}

// Run measures a job. The ratio of the row is the median ratio of adjacent rounds, which cancels slow changes of the machine.
func Run(ctx context.Context, opt Options, job Job) (measure.Row, error) {
	m := &mesh{opt: opt, job: job}
	defer m.close()
	sides, err := m.start(ctx)
	if err != nil {
		return measure.Row{}, err
	}
	var ours, baseline, ratios []float64
	for round := range opt.Rounds + 1 {
		var rates [2]float64
		for _, side := range []int{round % 2, 1 - round%2} {
			if rates[side], err = sides[side].rate(ctx, opt.Round); err != nil {
				return measure.Row{}, err
			}
		}
		if round > 0 { // the first opens the connections
			ours, baseline, ratios = append(ours, rates[0]), append(baseline, rates[1]), append(ratios, rates[0]/rates[1])
		}
	}
	row := measure.NewRow(job.Name, "req/s", measure.Median(ours), measure.Median(baseline), job.baseline, 0, "")
	row.Ratio = measure.Median(ratios)
	slices.Sort(ratios)
	fmt.Printf("%s: the median of %d ratios is %.3f, and the middle half is %.3f to %.3f\n",
		job.Name, len(ratios), row.Ratio, ratios[len(ratios)/4], ratios[len(ratios)*3/4])
	return row, nil
}

// clients send requests, and keep their connections between rounds.
type clients []func() error

// rate runs one round of closed-loop load, and returns the requests per second.
func (c clients) rate(ctx context.Context, length time.Duration) (float64, error) {
	var requests atomic.Int64
	var running sync.WaitGroup
	errs := make([]error, len(c))
	began := time.Now()
	for i, ask := range c {
		running.Go(func() {
			for more := true; more; more = errs[i] == nil && time.Since(began) < length {
				errs[i] = ask()
				requests.Add(1)
			}
		})
	}
	running.Wait()
	return float64(requests.Load()) / time.Since(began).Seconds(), errors.Join(append(errs, ctx.Err())...)
}
