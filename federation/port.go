package federation

import (
	"context"
	"sync"
)

// port runs the endpoint once, for both Listen and Run.
type port struct {
	once  sync.Once
	stop  context.CancelFunc
	ended chan struct{}
	err   error
}

// servePort starts the endpoint unless it runs, and stops it when ctx ends.
func (f *Federation) servePort(ctx context.Context) error {
	p := &f.port
	p.once.Do(func() {
		running, stop := context.WithCancel(context.WithoutCancel(ctx))
		p.stop, p.ended = stop, make(chan struct{})
		go func() {
			defer close(p.ended)
			p.err = f.endpoint.Run(running)
		}()
	})
	defer context.AfterFunc(ctx, p.stop)()
	<-p.ended
	return p.err
}

// Listen serves the federation port before the region exists, so that former peers can call, until ctx ends. Run takes
// the port over.
func (f *Federation) Listen(ctx context.Context) error {
	if err := f.servePort(ctx); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}
