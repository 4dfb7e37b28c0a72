package health

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"supercluster/internal/base/fault"
)

// reason describes for users why a probe failed.
func reason(ctx context.Context, t target, err error) string {
	var system syscall.Errno
	var network *net.OpError
	switch f, ok := fault.As(err); {
	case ok:
		return f.Text()
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(ctx.Err(), context.DeadlineExceeded):
		return timedOut(t, errors.As(err, &network) && network.Op == "dial")
	case errors.As(err, &system):
		return system.Error()
	case errors.As(err, &network):
		return network.Err.Error()
	default:
		return err.Error()
	}
}

// timedOut describes a time-out. Without a connection the cause is a firewall or a dead host, else a busy server.
func timedOut(t target, connecting bool) string {
	if connecting {
		return fmt.Sprintf("connection timed out after %v", t.timeout)
	}
	return fmt.Sprintf("connected, but the response timed out after %v", t.timeout)
}

// lasting reports whether a failed write would fail again if retried.
func lasting(err error) bool {
	switch fault.KindOf(err) {
	case fault.Busy, fault.Unavailable, fault.OutcomeUnknown, fault.Deadline, fault.Canceled, fault.Exhausted:
		return false
	default:
		return true
	}
}
