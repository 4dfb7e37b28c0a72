// Package wait polls for a condition in tests, chaos scenarios and benchmarks.
//
// A condition runs on the caller's goroutine, so it may fail the test. It runs at least once, and is never interrupted.
// In a synctest bubble, timeouts and intervals are in virtual time. All functions are safe for concurrent use.
package wait

import (
	"context"
	"errors"
	"math"
	"time"
)

// NoTimeout makes Poll wait for as long as its context lasts.
const NoTimeout time.Duration = math.MaxInt64

// T is the part of testing.TB that For uses.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
}

// For fails the test unless the condition holds within the timeout. It checks every 2 ms.
func For(t T, timeout time.Duration, what string, holds func() bool) {
	t.Helper()
	if !Until(timeout, 2*time.Millisecond, holds) {
		t.Fatalf("timed out after %v waiting for: %s", timeout, what)
	}
}

// Until reports whether the condition holds within the timeout. Use it instead of For if the condition is expensive,
// or if the failure message should describe the final state.
func Until(timeout, interval time.Duration, holds func() bool) bool {
	for began := time.Now(); !holds(); time.Sleep(interval) {
		if time.Since(began) > timeout {
			return false
		}
	}
	return true
}

// WithBackoff is like Until, for a condition that is as expensive as running a command. It pauses for half of the time
// that it has waited, between 10 and 250 ms, so it can miss a state that is shorter than that.
func WithBackoff(timeout time.Duration, holds func() bool) bool {
	for began := time.Now(); !holds(); {
		waited := time.Since(began)
		if waited > timeout {
			return false
		}
		time.Sleep(min(max(waited/2, 10*time.Millisecond), 250*time.Millisecond))
	}
	return true
}

// Poll repeats check until it returns nil or the result of Stop, the timeout passes, or ctx ends. It returns the last
// error, but prefers one from before the end of ctx, because a later one usually reports only the cancellation.
func Poll(ctx context.Context, timeout, interval time.Duration, check func() error) (last error) {
	for began := time.Now(); ; {
		err := check()
		if final, ok := errors.AsType[stopped](err); ok {
			return final.error
		}
		if err == nil || last == nil || ctx.Err() == nil {
			last = err
		}
		if err == nil || time.Since(began) > timeout {
			return last
		}
		if Sleep(ctx, interval) != nil {
			return last
		}
	}
}

// Sleep pauses for d. If ctx ends first, it returns the cause.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// Stop wraps an error that further attempts cannot resolve, so that Poll returns it immediately.
func Stop(err error) error { return stopped{err} }

type stopped struct{ error }
