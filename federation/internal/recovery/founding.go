package recovery

import (
	"context"
	"encoding/json"
	"hash/crc64"
	"slices"
	"time"

	"supercluster/federation/local"
	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

// A region that was wiped starts exactly like a new one. Only others can tell them apart: a client that has state which
// the region never sent, or a region that dials it as a peer. Both retry within seconds, so a region that has met
// neither after some time in use, or after many new clients, is new.
const (
	probation  = 10 * time.Minute
	maxClients = 128
	// redialWithin is the time in which running peers find a region that has started again.
	redialWithin = 10 * time.Second
	editWithin   = 5 * time.Second
)

// founding is the stored state of a region that may have existed before.
type founding struct {
	// History keeps the record from applying to a restored copy.
	History string `json:"history,omitempty"`
	Empty   bool   `json:"empty,omitempty"`
	// Clients are the hashes of the clients that the region has served.
	Clients []uint64 `json:"clients,omitempty"`
	testimony

	// These outlast the probation. Unproven is set if the region started empty with an old identity, and Accepted once an
	// operator has chosen to continue without the former peers.
	Unproven bool `json:"unproven,omitempty"`
	Accepted bool `json:"accepted,omitempty"`
}

func (f *founding) open() bool { return f.History != "" }

// markEmpty records the proof of a loss, also after the probation.
func (f *founding) markEmpty(history string) { f.History, f.Empty, f.Clients = history, true, nil }

func foundingKey() record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: "founding"}
}

func (g *Gate) readFounding(r state.Reader) (f founding, revision uint64, err error) {
	if g.cfg.History == nil {
		return f, 0, nil
	}
	rec, found, err := state.Get(r, foundingKey(), 0)
	if !found || json.Unmarshal(rec.Value, &f) != nil || f.open() && f.History != g.cfg.History() {
		f = founding{}
	}
	return f, rec.ModifyRevision, err
}

// edit changes the record by compare-and-swap. change reports whether there is anything to write.
func (g *Gate) edit(ctx context.Context, change func(f *founding, exists bool) bool) error {
	ctx, cancel := context.WithTimeout(ctx, editWithin)
	defer cancel()
	select {
	case g.editing <- struct{}{}:
		defer func() { <-g.editing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		err := g.tryEdit(ctx, change)
		if err == nil {
			g.refresh()
		}
		if !local.TooLate(err) {
			return err
		}
	}
}

func (g *Gate) tryEdit(ctx context.Context, change func(*founding, bool) bool) error {
	if _, err := g.here.Store.Linearize(ctx); err != nil {
		return err
	}
	var f founding
	unchanged := record.Compare{Key: foundingKey(), Target: record.CompareModifyRevision, Operator: record.CompareEqual}
	if err := g.here.Read(func(r state.Reader) (err error) {
		f, unchanged.Number, err = g.readFounding(r)
		return err
	}); err != nil || !change(&f, unchanged.Number > 0) {
		return err
	}
	value, err := json.Marshal(f)
	if err != nil {
		return err
	}
	result, err := g.here.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{
		Shard: record.ShardSystem, Compare: []record.Compare{unchanged}, Writer: record.Writer{Actor: "federation"},
		Then: []record.TxnOp{{Type: record.TxnPut, Key: foundingKey(), Value: value}},
	}})
	if err == nil && !result.Txn.Succeeded {
		return fault.New(fault.Conflict, "another node changed the record first")
	}
	return err
}

// found starts the probation, unless another founder has.
func (g *Gate) found(ctx context.Context) error {
	if peers, _ := g.cfg.Peers.List(); !g.cfg.Founder || len(peers) > 0 {
		return nil
	}
	return g.edit(ctx, func(f *founding, exists bool) bool {
		f.History, f.Unproven = g.cfg.History(), g.cfg.HostGroup && g.cfg.OldIdentity
		return !exists
	})
}

// settle ends the probation.
func settle(f *founding, _ bool) bool {
	open := f.open()
	*f = founding{Unproven: f.Unproven, Accepted: f.Accepted}
	return open
}

// Enroll implements outdated.Gate.
func (g *Gate) Enroll(ctx context.Context, client string) (unknown bool) {
	if !lifecycle.Await(ctx, g.loaded) || g.is(outdated.Current) || g.is(outdated.Empty) {
		return false
	}
	hash := crc64.Checksum([]byte(client), crc64.MakeTable(crc64.ECMA))
	f, err := g.read()
	if err != nil || !f.founding.open() || slices.Contains(f.founding.Clients, hash) {
		return false
	}
	g.mu.Lock()
	served := slices.Contains(g.unstored, hash)
	g.mu.Unlock()
	return !served && g.storeClient(ctx, hash)
}

// storeClient adds a client to the record, and reports whether it was missing. After a failure, review tries again.
// Otherwise the client's next stream would count as evidence against the region that has served it.
func (g *Gate) storeClient(ctx context.Context, hash uint64) bool {
	unknown := true
	err := g.edit(ctx, func(f *founding, _ bool) bool {
		unknown = f.open() && !slices.Contains(f.Clients, hash)
		if !unknown || f.Empty {
			return false
		}
		f.Clients = append(f.Clients, hash)
		return len(f.Clients) <= maxClients || settle(f, true)
	})
	g.logFailure(err)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.unstored = slices.DeleteFunc(g.unstored, func(other uint64) bool { return other == hash })
	if err != nil && len(g.unstored) <= maxClients {
		g.unstored = append(g.unstored, hash)
	}
	return unknown
}

// retryClient stores one of the clients for which that has failed.
func (g *Gate) retryClient(ctx context.Context) {
	g.mu.Lock()
	waiting := slices.Clone(g.unstored)
	g.mu.Unlock()
	if len(waiting) > 0 {
		g.storeClient(ctx, waiting[0])
	}
}

// Suspect implements outdated.Gate.
func (g *Gate) Suspect(ctx context.Context) {
	switch {
	case g.Unverified() && !g.is(outdated.Checking):
		g.logFailure(g.announce(ctx, contradicted))
	case g.is(outdated.New):
		g.update(func() { g.suspected = true })
		g.storeSuspicion(ctx)
	}
}

func (g *Gate) storeSuspicion(ctx context.Context) {
	g.logFailure(g.edit(ctx, func(f *founding, _ bool) bool {
		first := f.open() && !f.Empty
		f.Empty, f.Clients = true, nil
		return first
	}))
}

// review stores the evidence against a new region, or ends its probation without any.
func (g *Gate) review(ctx context.Context) {
	if g.is(outdated.Current) && (g.warned || !g.wasDialed()) {
		return
	}
	g.retryClient(ctx)
	switch f, err := g.read(); {
	case err != nil || f.founding.Empty:
	case !f.founding.open():
		if !f.peered && !g.warned && g.wasDialed() {
			g.here.Log.Warn(dialedSummary, "command", inviteCommand)
		}
		g.warned = g.wasDialed()
	case !f.peered && (g.is(outdated.Empty) || g.wasRecognized()):
		g.storeSuspicion(ctx)
	case g.unused():
		g.unusedAt = time.Now()
	case time.Since(g.unusedAt) > probation && g.is(outdated.New):
		g.logFailure(g.edit(ctx, func(f *founding, _ bool) bool { return !f.Empty && settle(f, true) }))
	}
}

func (g *Gate) logFailure(err error) {
	if err != nil {
		g.here.Log.Debug("cannot update the recovery phase of the region", "error", err)
	}
}

// Blank implements outdated.Gate.
func (g *Gate) Blank() bool {
	if !g.cfg.Founder || g.is(outdated.Current) {
		return false
	}
	select {
	case <-g.loaded:
		return g.is(outdated.New) && time.Since(g.began) < redialWithin && g.unused()
	default:
		return g.unused()
	}
}

// unused reports whether no client has written anything. The first revision creates the default tenant.
func (g *Gate) unused() bool {
	at, err := g.here.Positions()
	return err == nil && at.Data <= 1
}
