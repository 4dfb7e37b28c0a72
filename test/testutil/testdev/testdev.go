// Package testdev runs whole nodes in a test's process, as `supercluster dev` does. It links the entire server, so use package
// testnode if a test needs only the store and the view. Its functions are safe for concurrent use.
package testdev

import (
	"context"
	"maps"
	"testing"

	"supercluster/node"
	"supercluster/node/devmode"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testlog"
)

// Regions are regions that run until the test ends. Their log is printed if it fails.
type Regions struct {
	*devmode.Regions
	Log *testlog.Buffer
}

// Start runs one region without peers on free ports. flags are configuration values by their flag names, and may be nil.
func Start(t testing.TB, flags map[string][]string) *Regions {
	t.Helper()
	return start(t, node.DevOptions{Regions: 1, Flags: flags})
}

// StartFederation is like Start, but runs regions dc1 to dcN, which share the default tenant.
func StartFederation(t testing.TB, n int, flags map[string][]string) *Regions {
	t.Helper()
	return start(t, node.DevOptions{Federated: true, Regions: n, Flags: flags})
}

// start makes several attempts, because another program can take a port before it is opened.
func start(t testing.TB, o node.DevOptions) *Regions {
	t.Helper()
	log := &testlog.Buffer{}
	o.Logs, o.Version = log, "dev"
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(log.String())
		}
	})
	for attempt := 1; ; attempt++ {
		d, err := tryStart(t, o)
		if err == nil {
			return &Regions{d.Internals(), log}
		}
		if attempt == 20 {
			t.Fatal(err)
		}
	}
}

func tryStart(t testing.TB, o node.DevOptions) (d *node.Dev, err error) {
	// The first call of TempDir also ensures that the test's other directories are removed after the regions have stopped.
	flags := map[string][]string{"data-dir": {t.TempDir()}}
	maps.Copy(flags, o.Flags)
	o.Flags = flags
	if o.PortOffset, err = procs.FreeDevOffset(o.Regions); err != nil {
		return nil, err
	}
	if d, err = node.NewDev(o); err != nil {
		return nil, err
	}
	t.Cleanup(d.Close)
	ctx, cancel := context.WithCancel(context.Background())
	ready, done := make(chan struct{}), make(chan error, 1)
	go func() { done <- d.Run(ctx, func() { close(ready) }) }()
	select {
	case <-ready:
	case err := <-done:
		cancel()
		return nil, err
	}
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return d, nil
}
