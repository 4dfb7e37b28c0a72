// Package testnode runs real nodes inside the test process: Raft on loopback, the store on disk, and registry views.
// A test adds the components that it examines. To run the whole server as a process, use package procs.
//
// A started node has the newest feature level, a history ID and the default namespace. It is safe for concurrent use.
package testnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry/live"
	"supercluster/test/testutil/wait"
)

// Node is a running member of a region.
type Node struct {
	Name   string
	Region *region.Region
	Views  *live.Runner
}

// Start runs a region of one node until the test ends. The zero Config is valid; see Open.
func Start(t testing.TB, cfg region.Config) Node {
	t.Helper()
	return StartRegion(t, cfg, 1)[0]
}

// StartRegion runs a region of the given size until the test ends.
func StartRegion(t testing.TB, cfg region.Config, size int) []Node {
	t.Helper()
	cfg.DataDir = cmp.Or(cfg.DataDir, t.TempDir())
	nodes, stop, err := Open(cfg, size)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
	return nodes
}

// Open starts a region that can outlive a test. The region is named dc1 by default, and its nodes n1, n2 and so on.
// A single node uses cfg.DataDir, and several nodes use a subdirectory each.
func Open(cfg region.Config, size int) (nodes []Node, stop func() error, err error) {
	cfg.Region, cfg.Members, cfg.Dev, cfg.Bootstrap = cmp.Or(cfg.Region, "dc1"), map[string]string{}, size == 1, size > 1
	configs := slices.Repeat([]region.Config{cfg}, size)
	for i := range configs {
		c := &configs[i]
		if c.Node = fmt.Sprint("n", i+1); size > 1 {
			c.DataDir = filepath.Join(c.DataDir, c.Node)
		}
		if c.Listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return nil, nil, err
		}
		cfg.Members[c.Node] = c.Listener.Addr().String()
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	failures := make([]error, size)
	stop = func() error { cancel(); running.Wait(); return errors.Join(failures...) }
	for i, c := range configs {
		r, err := region.New(c)
		if err != nil {
			return nil, nil, errors.Join(err, stop())
		}
		views := live.New(live.Config{Source: r, Region: c.Region})
		nodes = append(nodes, Node{c.Node, r, views})
		running.Go(func() {
			defer cancel()
			failures[i] = new(lifecycle.Group).Run(ctx,
				lifecycle.Part{Name: "region", Run: r.Run, Ready: r.Ready(), StopWithin: time.Minute},
				lifecycle.Part{Name: "views", Run: views.Run, StopWithin: time.Minute})
		})
	}
	for _, n := range nodes {
		if err := wait.Poll(ctx, time.Minute, time.Millisecond, n.ready); err != nil {
			return nil, nil, errors.Join(err, stop())
		}
	}
	return nodes, stop, nil
}

func (n Node) ready() error {
	select {
	case <-n.Views.Ready():
		_, found := n.Views.View().Namespace("default", "default")
		if found && n.Region.Status().FeatureLevel == record.FeatureLevel && n.Region.HistoryID() != "" {
			return nil
		}
	default:
	}
	return fmt.Errorf("node %s is not ready: %+v", n.Name, n.Region.Status())
}

// Run runs a component until stop is called or the test ends. An error of the component fails the test.
func Run(t testing.TB, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); err != nil {
			t.Error(err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}
