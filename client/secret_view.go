package client

import (
	"cmp"
	"context"
	"maps"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
)

// secretView reveals a secret whenever its target announces a change. It does so on a goroutine of
// its own, so that a slow call does not hold up the stream.
type secretView struct {
	secretOptions
	client *Client
	handle *Handle[Secret]
	name   string
	// ctx ends when the handle closes.
	ctx    context.Context
	cancel context.CancelFunc
	// announced is the last state of the target.
	announced atomic.Pointer[announcement]
	// wake asks for a call of RevealSecret.
	wake chan struct{}

	// The following fields belong to start, and then to run.
	status   valueStatus
	failures rounds
}

// announcement is what the stream says about a secret.
type announcement struct {
	revision uint64
	exists   bool
}

// revelation is the result of a call of RevealSecret.
type revelation struct {
	// announcement is the one that preceded the call.
	announcement
	started time.Time
	secret  Secret
	err     error
}

func newSecretView(c *Client, handle *Handle[Secret], name string) *secretView {
	v := &secretView{client: c, handle: handle, name: name, wake: make(chan struct{}, 1), failures: rounds{servers: 1}}
	v.ctx, v.cancel = context.WithCancel(c.hub.ctx)
	handle.value.Store(&Secret{Name: name})
	return v
}

func (v *secretView) update(c *contents, _ []string) error {
	e := c.entries[v.name]
	v.announced.Store(&announcement{revision: cmp.Or(e.GetRevision(), c.revision), exists: e != nil})
	signal(v.wake)
	return nil
}

func (v *secretView) rejects(string) bool { return false }

func (v *secretView) stop() {
	v.cancel()
	v.handle.changes.close()
}

// start loads the first value of a handle that has subscribed, and keeps it current from then on.
func (v *secretView) start(ctx context.Context) error {
	<-v.wake // the first state of the target
	// A stream also ends with "denied" if the caller loses an unrelated permission, so a call decides.
	var last error
	v.handle.OnStatus(func(Status) {
		if denial := v.denial(); !sameError(denial, last) {
			last = denial
			signal(v.wake)
		}
	})
	r := v.reveal(ctx)
	if r.err != nil && (!v.optional || !fault.Is(r.err, fault.NotFound)) {
		return r.err
	}
	retry := v.apply(r)
	if !v.client.hub.spawn(func() { v.run(retry) }) {
		return errClosed
	}
	return nil
}

// denial returns the error of the target if its kind is Denied.
func (v *secretView) denial() error {
	v.client.hub.mu.Lock()
	defer v.client.hub.mu.Unlock()
	if err := v.handle.target.err; fault.Is(err, fault.Denied) {
		return err
	}
	return nil
}

func (v *secretView) reveal(ctx context.Context) revelation {
	r := revelation{announcement: *v.announced.Load(), started: time.Now()}
	r.secret, r.err = v.client.Secret(ctx, v.name)
	return r
}

// run makes one call at a time, so that versions are published in order.
func (v *secretView) run(retry <-chan time.Time) {
	wake, results := v.wake, make(chan revelation, 1)
	for {
		var expiry <-chan time.Time
		current := v.handle.Get()
		if !current.Expires.IsZero() {
			expiry = time.After(time.Until(current.Expires))
		}
		select {
		case <-v.ctx.Done():
			return
		case <-expiry:
			if current.expired() { // unless the clock was set back
				v.drop(current.expiryError())
			}
			continue
		case r := <-results:
			if v.ctx.Err() == nil {
				wake, retry = v.wake, v.apply(r)
			}
			continue
		case <-wake:
		case <-retry:
		}
		wake, retry = nil, nil
		v.client.hub.spawn(func() { results <- v.reveal(v.ctx) })
	}
}

// apply publishes the result of a call. It returns when to repeat the call, which is nil for never.
func (v *secretView) apply(r revelation) (retry <-chan time.Time) {
	denial := v.denial()
	switch {
	case r.err == nil:
		v.set(r)
	case fault.Is(r.err, fault.NotFound):
		v.status.revision = r.revision
		v.drop(r.err)
	case fault.Is(r.err, fault.Denied):
		v.drop(r.err)
		if denial == nil { // otherwise, the stream reports when the permission is back
			return time.After(retryRejected)
		}
		return nil
	default:
		v.fail(r, denial)
		pause, _ := v.failures.fail(r.err)
		return time.After(pause)
	}
	v.failures = rounds{servers: 1}
	if denial != nil { // the server that responded may not have learned of it yet
		return time.After(retryRejected)
	}
	return nil
}

func (v *secretView) set(r revelation) {
	v.status = valueStatus{revision: r.revision, exists: true}
	if was := v.handle.Get(); was.Version == r.secret.Version && maps.Equal(was.shared(), r.secret.shared()) {
		v.handle.value.Store(&r.secret) // the expiry may have changed
		v.handle.publish(nil, v.status)
		return
	}
	v.handle.publish(&r.secret, v.status)
}

// fail handles a call that had no definite result. The value stays, unless the stream has said that it
// is no longer readable.
func (v *secretView) fail(r revelation, denial error) {
	switch {
	case denial != nil:
		v.drop(denial)
	case !v.announced.Load().exists:
		v.drop(fault.New(fault.NotFound, "secret %q has no readable version", v.name))
	default:
		if v.status.outdated.IsZero() {
			v.status.outdated = r.started
		}
		v.setError(r.err)
		v.handle.publish(nil, v.status)
	}
}

// drop removes the value.
func (v *secretView) drop(reason error) {
	if v.optional && fault.Is(reason, fault.NotFound) {
		reason = nil
	}
	var value *Secret
	if v.handle.Get().Exists() {
		value = &Secret{Name: v.name}
	}
	v.status.exists, v.status.outdated = false, time.Time{}
	v.setError(reason)
	v.handle.publish(value, v.status)
}

// setError reports an error of a new kind. Its text depends on the server that was tried last.
func (v *secretView) setError(err error) {
	if err != nil && v.status.err != nil && fault.KindOf(err) == fault.KindOf(v.status.err) {
		return
	}
	if v.status.err = err; err != nil && v.denial() == nil { // the stream reports its own errors
		v.client.hub.report(err)
	}
}
