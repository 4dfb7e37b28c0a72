package link

import (
	"context"

	"supercluster/internal/base/fault"
)

// Open opens a stream on the main connection.
func (l *Link) Open(ctx context.Context, class Class) (*Stream, error) {
	l.mu.Lock()
	c := l.conn
	l.mu.Unlock()
	if c == nil {
		return nil, fault.New(fault.Unavailable, "there is no connection to the region")
	}
	return c.Open(ctx, class)
}
