//go:build integration

package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"supercluster/test/testutil/wait"
)

// fleet is one driver for each library.
type fleet []*driver

// connect starts a fleet, which stops with the test. If adjust is not nil, it can change the
// command `connect` of the driver with the given index.
func (s *suite) connect(t *testing.T, adjust func(i int, command object)) fleet {
	t.Helper()
	var f fleet
	t.Cleanup(func() { f.stop(t) })
	commands := map[*driver]object{}
	for i, sdk := range s.sdks {
		d, err := startDriver(sdk, s.group.Dir)
		must(t, err)
		f = append(f, d)
		commands[d] = object{
			"op": "connect", "servers": s.addresses(sdk.grpc), "tenant": tenant, "token_file": s.tokenFile, "ca_file": s.path("ca.pem"),
		}
		if adjust != nil {
			adjust(i, commands[d])
		}
	}
	f.each(t, func(d *driver) error { return d.call(commands[d], nil) })
	return f
}

// try runs a step on all drivers concurrently, and returns their errors.
func (f fleet) try(step func(*driver) error) error {
	errs := make([]error, len(f))
	var wg sync.WaitGroup
	for i, d := range f {
		wg.Go(func() {
			if err := step(d); err != nil {
				errs[i] = fmt.Errorf("%s: %w", d.name, err)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// each is try, but ends the test if the step fails for any driver.
func (f fleet) each(t *testing.T, step func(*driver) error) {
	t.Helper()
	must(t, f.try(step))
}

// eventually waits until a check succeeds for every driver.
func (f fleet) eventually(t *testing.T, check func(*driver) error) {
	t.Helper()
	f.each(t, func(d *driver) error {
		if err := wait.Poll(context.Background(), patience, pollInterval, func() error { return check(d) }); err != nil {
			return fmt.Errorf("%w; reported errors: %.1000s", err, encode(d.reported()))
		}
		return nil
	})
}

func (f fleet) stop(t *testing.T) {
	t.Helper()
	if err := f.try((*driver).stop); err != nil {
		t.Error(err)
	}
}

// whilePaused runs a function while the processes of the drivers are stopped.
func (f fleet) whilePaused(t *testing.T, run func()) {
	t.Helper()
	defer f.each(t, func(d *driver) error { return d.process.Resume() })
	f.eventually(t, func(d *driver) error { return d.process.Pause() })
	run()
}

// rejects checks that a command fails with an error of the given kind.
func (f fleet) rejects(t *testing.T, kind string, command object) {
	t.Helper()
	f.each(t, func(d *driver) error { return d.fails(kind, command) })
}

func (f fleet) forgetReports() {
	for _, d := range f {
		d.forgetReports()
	}
}

// reports waits until each error hook has received an error of the given kind.
func (f fleet) reports(t *testing.T, kind string) {
	t.Helper()
	f.eventually(t, func(d *driver) error {
		if !slices.ContainsFunc(d.reported(), func(e failure) bool { return e.Kind == kind }) {
			return fmt.Errorf("did not report %s", kind)
		}
		return nil
	})
}
