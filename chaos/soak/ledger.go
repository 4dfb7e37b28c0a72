package soak

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	writeEvery = 2 * time.Second
	// One of the first keepWithin writes of a round has a key that is never written again. One write in deleteOneIn is a deletion.
	keepWithin, deleteOneIn = 20, 7
	parallelDeletions       = 8
	// absent is the value of a key that does not exist.
	absent = ""
)

// store is one API as a ledger uses it.
type store struct {
	put    func(ctx context.Context, key, value string) error
	remove func(ctx context.Context, key string) error
	// read returns the values of keys as one node of a user's region has them.
	read func(ctx context.Context, reader *user, node int, keys []string) (map[string]string, error)
	// readers are the users whose regions must have the writes.
	readers []*user
}

// ledger remembers what a store must contain. Each key is written at most once between two verifications, so no later write can hide
// a lost one. Most keys are reused in the next round, so that the amount of data stays nearly constant.
type ledger struct {
	store
	probe *probe
	// allowed has, for each key, the last acknowledged value and the values of later writes with an unknown outcome.
	allowed      map[string][]string
	slot         int
	acknowledged atomic.Int64
}

func (r *run) addLedger(feature string, u *user, s store) *ledger {
	l := &ledger{store: s, allowed: map[string][]string{}}
	l.probe = r.add(feature, u, writeEvery, l.write)
	r.ledgers = append(r.ledgers, l)
	return l
}

func (l *ledger) write(ctx context.Context, n int) (err error) {
	l.slot++
	key, value := fmt.Sprint("k", l.slot), fmt.Sprint("v", n)
	if n%keepWithin == 1 && l.slot <= keepWithin {
		key = fmt.Sprint("kept", n)
	} else if n%deleteOneIn == 0 && l.remove != nil {
		value = absent
	}
	if value == absent {
		err = l.remove(ctx, key)
	} else {
		err = l.put(ctx, key, value)
	}
	l.note(key, value, err == nil)
	return err
}

func (l *ledger) note(key, value string, acknowledged bool) {
	switch {
	case acknowledged:
		l.allowed[key] = []string{value}
		l.acknowledged.Add(1)
	case l.allowed[key] == nil:
		l.allowed[key] = []string{absent, value}
	default:
		l.allowed[key] = append(l.allowed[key], value)
	}
}

// compare returns an error that lists the keys whose values no history of the writes explains.
func (l *ledger) compare(found map[string]string) error {
	var wrong []string
	for _, key := range slices.Sorted(maps.Keys(l.allowed)) {
		if !slices.Contains(l.allowed[key], found[key]) {
			wrong = append(wrong, fmt.Sprintf("%s is %q, want one of %q", key, found[key], l.allowed[key]))
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	return fmt.Errorf("%d wrong keys: %s", len(wrong), strings.Join(wrong[:min(len(wrong), 5)], "; "))
}

// verify pauses the writes, and waits until every node of every region that should have them does.
func (l *ledger) verify(ctx context.Context) error {
	l.probe.gate.Lock()
	defer l.probe.gate.Unlock()
	keys := slices.Collect(maps.Keys(l.allowed))
	for _, reader := range l.readers {
		for node, name := range reader.region.Nodes {
			err := eventually(ctx, func(ctx context.Context) error {
				found, err := l.read(ctx, reader, node, keys)
				if err != nil {
					return err
				}
				return l.compare(found)
			})
			if err != nil {
				return fmt.Errorf("%s written in %s, read from %s-%s: %w", l.probe.feature, l.probe.where, reader.region.Name, name, err)
			}
		}
	}
	return l.nextRound(ctx)
}

// nextRound makes the verified keys available again, and deletes those that a round of the planned length does not need.
// Otherwise a long round would leave more data, which makes the next round longer, and looks like a leak in the servers.
func (l *ledger) nextRound(ctx context.Context) error {
	var deletions errgroup.Group
	deletions.SetLimit(parallelDeletions)
	for ; l.remove != nil && l.slot > int(roundLength/l.probe.every); l.slot-- {
		key := fmt.Sprint("k", l.slot)
		l.allowed[key] = []string{absent}
		deletions.Go(func() error {
			return eventually(ctx, func(ctx context.Context) error { return l.remove(ctx, key) })
		})
	}
	l.slot = 0
	if err := deletions.Wait(); err != nil {
		return fmt.Errorf("delete the surplus of %s in %s: %w", l.probe.feature, l.probe.where, err)
	}
	return nil
}

// verifyLedgers verifies all ledgers, and then compares the digests of the regions.
func (r *run) verifyLedgers(ctx context.Context) error {
	if r.defect == defectLostWrite {
		for _, l := range []*ledger{r.ledgers[0], r.ledgers[len(r.ledgers)-1]} { // the last one is in the moved namespace
			if err := l.remove(ctx, "kept1"); err != nil {
				return err
			}
		}
	}
	problems := make([]error, len(r.ledgers))
	var all sync.WaitGroup
	for i, l := range r.ledgers {
		all.Go(func() { problems[i] = l.verify(ctx) })
	}
	all.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for _, err := range problems {
		if err != nil {
			r.report.LostWrites = append(r.report.LostWrites, err.Error())
		}
	}
	if len(r.report.LostWrites) > 0 {
		return errors.New("acknowledged writes are missing")
	}
	for _, region := range r.regions {
		if err := region.Equal(ctx, patience); err != nil {
			return err
		}
	}
	return nil
}
