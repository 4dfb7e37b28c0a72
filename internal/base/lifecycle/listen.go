package lifecycle

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"
)

// busyPort is how long a port that is in use is tried again.
const busyPort = time.Second

// Listen opens a TCP port. One that is in use is tried again for a moment: a server that was just stopped may still hold it, and
// so may a program that its process is starting.
func Listen(ctx context.Context, address string) (net.Listener, error) {
	for end := time.Now().Add(busyPort); ; {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
		if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(end) {
			return l, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(10 * time.Millisecond):
		}
	}
}
