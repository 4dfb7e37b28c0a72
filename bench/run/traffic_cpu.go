package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"supercluster/bench/internal/proctree"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

// preciseCPU returns the CPU time of a process whose threads do not end. Where the kernel has no scheduler
// statistics, the resolution is 10 ms.
func preciseCPU(p *procs.Process) time.Duration {
	total := proctree.ThreadTime(p.Cmd.Process.Pid)
	if total == 0 {
		return p.CPU()
	}
	return total
}

// cpuTarget is a listener and the requests that it gets.
type cpuTarget struct {
	process *procs.Process
	address string
	load    proxyLoad
}

// batchRequests is what each client sends in one batch, which then takes some tens of milliseconds.
const batchRequests = 25

// connect returns a function that sends a batch on the same connections each time, and returns the
// microseconds of CPU time that the proxy used for each request.
func (t cpuTarget) connect(ctx context.Context) (batch func() (float64, error), stop func()) {
	asks, stops := make([]func() error, trafficClients), make([]func(), trafficClients)
	for n := range asks {
		asks[n], stops[n] = t.load.asker(ctx, t.address)
	}
	batch = func() (float64, error) {
		before, errs := preciseCPU(t.process), make([]error, len(asks))
		var clients sync.WaitGroup
		for n, ask := range asks {
			clients.Go(func() {
				for sent := 0; sent < batchRequests && errs[n] == nil; sent++ {
					errs[n] = ask()
				}
			})
		}
		clients.Wait()
		return micros(preciseCPU(t.process)-before) / (trafficClients * batchRequests), errors.Join(append(errs, ctx.Err())...)
	}
	return batch, func() {
		for _, one := range stops {
			one()
		}
	}
}

// comparison is a row of CPU time per request.
type comparison struct {
	name, peerName string
	ours, peer     cpuTarget
}

// row alternates short batches, so that a change in the speed of the machine affects both sides. The figure of
// the peer is ours times the median ratio of adjacent batches.
func (c comparison) row(ctx context.Context, pairs int) (measure.Row, error) {
	var batches [2]func() (float64, error)
	for n, t := range []cpuTarget{c.ours, c.peer} {
		if err := t.await(ctx, c.name); err != nil {
			return measure.Row{}, err
		}
		batch, stop := t.connect(ctx)
		defer stop()
		if _, err := batch(); err != nil { // opens the connections
			return measure.Row{}, fmt.Errorf("%s: %w", c.name, err)
		}
		batches[n] = batch
	}
	var ours, ratios []float64
	for pair := range pairs {
		var used [2]float64
		for _, side := range []int{pair % 2, 1 - pair%2} {
			var err error
			if used[side], err = batches[side](); err != nil {
				return measure.Row{}, fmt.Errorf("%s: %w", c.name, err)
			}
		}
		if used[0] > 0 {
			ours, ratios = append(ours, used[0]), append(ratios, used[1]/used[0])
		}
	}
	if len(ours) == 0 {
		return measure.Row{}, fmt.Errorf("%s: cannot read the CPU time of %s", c.name, c.ours.process.Name)
	}
	cpu := measure.Median(ours)
	return measure.NewRow(c.name, cpuUnit, cpu, cpu*measure.Median(ratios), c.peerName, 0, ""), nil
}

const cpuUnit = "us CPU"

// await waits until the target responds.
func (t cpuTarget) await(ctx context.Context, what string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	var last error
	if err := procs.WaitUntil(ctx, what, func(ctx context.Context) bool { last = t.load.once(ctx, t.address); return last == nil }, t.process); err != nil {
		return errors.Join(err, last)
	}
	return nil
}
