package drive

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"supercluster/chaos/history"
	"supercluster/region/record"
)

// KeyServer is a Server that also has leases, locks and the kind kv.
type KeyServer interface {
	Server
	// Lease makes a call once. It sets Revision, and the Token of an acquire.
	Lease(context.Context, *history.Lease) error
	// FollowKeys is Follow for the kind kv. Each message has one revision.
	FollowKeys(ctx context.Context, from record.Positions, tell Tell)
	// Keys reads all keys, linearizably.
	Keys(context.Context) (*history.Watch, error)
}

// The ways in which KeyServer.Lease says no.
var (
	ErrGone    = errors.New("the lease does not exist")
	ErrNotHeld = errors.New("the lock is not held")
)

const (
	holdersPerRegion = 4
	// stepsPerTTL is the number of calls that a holder makes within the shortest TTL.
	stepsPerTTL = 12
)

func (s *Site) servesKeys() bool {
	servers := s.Serving()
	if len(servers) == 0 {
		return false
	}
	_, ok := servers[0].(KeyServer)
	return ok
}

// holder is a client that has one lease after another, and contends for locks with them.
type holder struct {
	client
	// session has the lease, the lock and the token that calls use.
	session history.Lease
}

// holders runs those of all regions until ctx ends.
func (r *Run) holders(ctx context.Context) {
	var all sync.WaitGroup
	for i, s := range r.sites {
		for n := 0; n < holdersPerRegion && s.servesKeys(); n++ {
			number := 100*(i+1) + 50 + n
			h := &holder{client: client{site: s, number: number, random: rand.New(rand.NewPCG(r.Plan.Seed, uint64(number)))}}
			all.Go(func() {
				for h.rest(ctx) {
					h.hold(ctx, n == 0)
				}
			})
		}
	}
	all.Wait()
}

func (h *holder) rest(ctx context.Context) bool {
	return Pause(ctx, h.site.run.tier.Pace.TTL/stepsPerTTL)
}

// hold uses one lease until it ends. A lasting lease is renewed beyond its first stored deadline, and takes
// no lock. Others are soon revoked or abandoned.
func (h *holder) hold(ctx context.Context, lasting bool) {
	h.count++
	h.life = h.site.lifeNow()
	ttl, steps := h.site.run.tier.Pace.TTL, 2+h.random.IntN(stepsPerTTL)
	h.session = history.Lease{ID: uint64(h.number)<<32 | uint64(h.count), TTL: int64(ttl), Lock: "mutex", Permits: 1}
	if lasting {
		h.session.TTL *= 3
	} else if h.random.IntN(3) == 0 {
		h.session.TTL, h.session.Lock, h.session.Permits = 2*int64(ttl), "pair", 2
	}
	if h.call(ctx, history.LeaseGrant).Outcome != history.OK || h.call(ctx, history.LeasePut).Outcome != history.OK {
		return
	}
	for ; (lasting || steps > 0) && h.rest(ctx); steps-- {
		if h.call(ctx, history.LeaseKeep).Gone || !lasting && h.contend(ctx).Gone {
			return
		}
	}
	if h.random.IntN(3) == 0 {
		h.call(ctx, history.LeaseRevoke)
		return
	}
	// A client that was paused continues with a token that may no longer be valid.
	if h.session.Token != 0 && Pause(ctx, time.Duration(h.random.Int64N(2*h.session.TTL))) {
		h.call(ctx, history.LeaseFenced)
	}
}

// contend takes the next step with the lock.
func (h *holder) contend(ctx context.Context) history.Lease {
	switch {
	case h.session.Token == 0:
		got := h.call(ctx, history.LeaseAcquire)
		h.session.Token = got.Token
		return got
	case h.random.IntN(4) > 0:
		return h.call(ctx, history.LeaseFenced)
	default:
		h.call(ctx, history.LeaseRelease)
		stale := h.call(ctx, history.LeaseFenced)
		h.session.Token = 0
		return stale
	}
}

// call makes one call on any server, and records it. A lease of an earlier life of the region is gone.
func (h *holder) call(ctx context.Context, what string) history.Lease {
	h.site.gate.RLock()
	defer h.site.gate.RUnlock()
	s, ok := h.server().(KeyServer)
	if over := h.site.lifeNow() != h.life; over || !ok {
		return history.Lease{Gone: over}
	}
	call, log := h.session, h.site.run.Log
	call.Call, call.Sent = what, log.Now()
	switch what {
	case history.LeasePut:
		call.Key, call.Value = fmt.Sprintf("leased/%x", call.ID), fmt.Sprint(call.Sent)
	case history.LeaseFenced:
		call.Key, call.Value = "guarded/"+call.Lock, fmt.Sprintf("%d.%d", h.number, call.Sent)
	}
	asking, cancel := context.WithTimeout(ctx, h.site.run.tier.Pace.Ask)
	defer cancel()
	err := s.Lease(asking, &call)
	line := history.Line{Type: history.Leased, Client: h.number, Region: h.site.name, Node: s.Name(), Lease: &call}
	switch call.Gone = errors.Is(err, ErrGone); {
	case err == nil:
		call.Outcome = history.OK
	case call.Gone || errors.Is(err, ErrNotHeld):
		call.Outcome = history.Fail
	default:
		call.Outcome, line.Text = history.Unknown, err.Error()
	}
	log.Add(line)
	return call
}

// readKeys records the final keys of a region, and returns their revision.
func (s *Site) readKeys(ctx context.Context) (revision uint64, err error) {
	if !s.servesKeys() {
		return 0, nil
	}
	err = Wait(ctx, s.run.Plan.Phases.Final.Duration(), "a read", func(ctx context.Context) string {
		ctx, cancel := context.WithTimeout(ctx, s.run.tier.Pace.KnowIn)
		defer cancel()
		keys, err := s.Serving()[0].(KeyServer).Keys(ctx)
		if err != nil {
			return err.Error()
		}
		s.run.Log.Add(history.Line{Type: history.KeysRead, Region: s.name, Watch: keys})
		revision = keys.Revision
		return ""
	})
	return revision, err
}
