package client

import (
	"context"
	"errors"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

const (
	// cacheAfter is how long a first load waits for all servers together before it uses the cache
	// file, but each of them gets at least minShare.
	cacheAfter, minShare = 2 * time.Second, time.Second
	// firstPatience is how long a first load waits for a server while others have not been tried.
	firstPatience = 3 * time.Second
)

// load fills a new target from a server, or else from the cache file.
func (h *hub) load(ctx context.Context, t *target) error {
	saved := h.cache.find(t.key)
	if h.cache != nil {
		t.decodable = saved.entries()
	}
	if saved != nil {
		t.saved = position{epoch: saved.Epoch, revision: saved.Revision}
	}
	h.mu.Lock()
	err := h.outage
	h.mu.Unlock()
	if saved == nil || !transient(err) { // during a known outage, not every handle has to wait
		err = h.fetch(ctx, t, saved != nil)
	}
	if t.connected && (transient(err) || !rejectedByServer(err)) {
		return nil // the state of a stale server is the last resort
	}
	if saved == nil || !transient(err) {
		return err
	}
	t.contents = contents{entries: saved.entries(), revision: saved.Revision, fromCache: true}
	t.stored, t.err = position{confirmed: time.UnixMilli(saved.Confirmed)}, err
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.session == nil || !h.session.established {
		h.setOutage(err)
	}
	return nil
}

// fetch tries the servers in turn until one responds, an error is final or the time is up. If the
// cache file has the target, it gives up after one round, in which every server is asked.
// It also gives up after one round if a stale server has filled the target.
func (h *hub) fetch(parent context.Context, t *target, cached bool) error {
	c := h.client
	ctx, cancel := context.WithTimeout(parent, c.config.Timeout)
	defer cancel()
	defer context.AfterFunc(h.ctx, cancel)()
	rounds, servers := rounds{servers: len(c.conns)}, time.Duration(len(c.conns))
	deadline, _ := ctx.Deadline()
	share := min(max(cacheAfter/servers, minShare), time.Until(deadline)/servers)
	for at := c.first(true); ; at = c.after(at, true) {
		patience := maxSilence
		if cached {
			patience = share
		} else if t.connected || rounds.failures < len(c.conns)-1 {
			patience = firstPatience
		}
		r := c.newReceiver(ctx, at, patience)
		err := r.load(t)
		r.close()
		switch {
		case err == nil:
			c.answered(at, true)
			c.announce(at)
			return nil
		case h.ctx.Err() != nil:
			return errClosed
		case errors.Is(parent.Err(), context.Canceled):
			return fault.Wrap(fault.Canceled, parent.Err(), "cannot watch %s", &t.selector)
		case ctx.Err() != nil || fault.Is(err, fault.Deadline):
			if rounds.cause == nil {
				c.after(at, true)
				return r.silent()
			}
			return rounds.cause
		case !transient(err) && (rejectedByServer(err) || rounds.failures+1 >= len(c.conns)):
			return err
		}
		pause, complete := rounds.fail(err)
		if complete && (t.connected || cached) {
			c.after(at, true)
			return rounds.cause
		}
		sleep(ctx, pause, nil)
	}
}

// load reads the current state of one target. If the server is stale and there are others, it fails,
// but leaves the most recent of the states that it has seen in the target.
func (r *receiver) load(t *target) error {
	if err := r.open([]*pb.SubscribeTarget{t.selector.request(position{})}, true); err != nil {
		return err
	}
	m, err := r.next()
	if err != nil {
		return err
	}
	if len(m.GetUpdates()) == 0 {
		return fault.New(fault.Internal, "%s did not send the state of %s", r.server(), &t.selector)
	}
	for _, u := range m.GetUpdates() {
		if u.GetError() != nil {
			return t.selector.rejection(u.GetError())
		}
	}
	if t.saved.undoneBy(m, m.GetUpdates()[len(m.GetUpdates())-1]) {
		err = r.behindCache()
	} else if !stale(m) || r.confirmed().After(t.stored.confirmed) {
		t.contents, t.source = contents{entries: entries{}}, time.Time{}
		for _, u := range m.GetUpdates() {
			t.apply(u)
			t.noteSource(u)
		}
		t.changed, t.connected = nil, true
		t.stored = position{epoch: m.GetEpoch(), revision: max(t.contents.revision, m.GetRevision()), confirmed: r.confirmed()}
	}
	if err == nil && stale(m) && len(r.client.conns) > 1 {
		err = r.noLeader()
	}
	_, _ = r.next() // the end of the stream; canceling it instead would make the server log an error
	return err
}

// transient reports whether an error means that a server is down or not ready. It is false for a
// TLS failure, which does not go away by waiting and must not be hidden by the cache file.
func transient(err error) bool {
	if e, ok := fault.As(err); ok && e.Kind == fault.Unauthenticated {
		// A proxy without a backend closes the connection, which is reported with this kind.
		return e.Err == nil && e.Reason != fault.TLSFailed && e.Reason != fault.NoCredentials
	}
	return err != nil && Temporary(err)
}

// rejectedByServer reports whether every server would return the same error. A TLS failure or an
// old release can be a problem of one server.
func rejectedByServer(err error) bool {
	e, ok := fault.As(err)
	return !ok || e.Kind != fault.Unsupported && (e.Kind != fault.Unauthenticated || fromServer(e))
}
