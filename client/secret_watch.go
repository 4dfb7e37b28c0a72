package client

import (
	"context"

	"supercluster/internal/base/fault"
)

// secretKind is the kind of a target that announces the versions of a secret, without their values.
const secretKind = "secret"

// A SecretHandle holds the current version of a secret. It is safe for concurrent use.
type SecretHandle struct{ handle Handle[Secret] }

// A SecretOption changes how a secret is watched.
type SecretOption func(*secretOptions)

type secretOptions struct{ optional bool }

// Optional makes a secret without a readable version a normal state instead of an error.
// [Secret.Exists] is then false.
func Optional() SecretOption { return func(o *secretOptions) { o.optional = true } }

// WatchSecret returns a handle that keeps the current version of a secret in memory. It requires only
// the permission reveal on the name. The cache file is not used, so a server must be reachable.
//
// WatchSecret waits for the first value until ctx ends or Config.Timeout has passed, and ctx has no
// effect after that. It fails with [ErrNotFound] if the secret has no readable version, unless
// [Optional] is given.
//
// The handle keeps its value while the servers are unreachable or sealed. Unlike other handles, it
// drops the value when the version is deleted or expires, or when the permission is lost.
func (c *Client) WatchSecret(ctx context.Context, name string, opts ...SecretOption) (*SecretHandle, error) {
	if name == "" {
		return nil, fault.Field("name", "must not be empty")
	}
	h := &SecretHandle{}
	v := newSecretView(c, &h.handle, name)
	for _, opt := range opts {
		opt(&v.secretOptions)
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	if err := c.hub.subscribe(ctx, selector{Kind: secretKind, Names: []string{name}}, &h.handle.subscription, v); err != nil {
		v.stop()
		return nil, err
	}
	if err := v.start(ctx); err != nil {
		h.Close()
		return nil, err
	}
	return h, nil
}

// Get returns the current version without taking a lock. If there is none, the result has only a name.
func (h *SecretHandle) Get() Secret {
	s := h.handle.Get()
	if s.expired() { // a timer can be late, and a closed handle has none
		return Secret{Name: s.Name}
	}
	return s
}

// OnChange calls f with each new version, and with a Secret that does not exist when the handle drops
// its value. Versions that follow each other quickly can be skipped. Calls are delivered like those of
// [Handle.OnChange].
func (h *SecretHandle) OnChange(f func(Secret)) (stop func()) {
	return h.handle.OnChange(func(s Secret) {
		if !s.expired() { // while it was queued
			f(s)
		}
	})
}

// Status returns the current status. Unlike Get, it takes a lock.
func (h *SecretHandle) Status() Status { return h.handle.Status() }

// OnStatus calls f whenever a field of the status other than Age changes, until stop is called or the
// handle is closed.
func (h *SecretHandle) OnStatus(f func(Status)) (stop func()) { return h.handle.OnStatus(f) }

// Close ends the updates and callbacks of the handle. Get returns the last value until it expires.
func (h *SecretHandle) Close() { h.handle.Close() }
