package retirement

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"supercluster/federation/adoption"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/global/transfer"
	"supercluster/region/record"
	"supercluster/region/state"
)

// runPrefix starts the names of the settings that store runs.
const runPrefix = "retirement-sent/"

// warnEvery is the time between warnings about copies that cannot be withdrawn.
const warnEvery = time.Minute

// run is the sending of one namespace during one freeze.
type run struct {
	Region    [16]byte       `json:"region"`
	Principal string         `json:"principal"`
	Space     adoption.Space `json:"space"`
	// ID is the revision of the freeze.
	ID uint64 `json:"id"`

	// abandoned is set if that freeze has ended, and parted if the new home is no longer a peer.
	abandoned, parted bool
}

func settingKey(name string) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: name}
}

func settingsUnder(prefix string) record.Range {
	return record.Range{Kind: record.KindSetting, Scope: record.ScopeRegion, From: prefix, To: record.PrefixEnd(prefix)}
}

func (r run) key() record.Key {
	return settingKey(fmt.Sprintf("%s%x/%08x/%08x/%x", runPrefix, r.Region, r.Space.Tenant, r.Space.Namespace, r.ID))
}

func (m *Mover) read(fn func(state.Reader) error) error {
	rows, release, err := m.cfg.Region.Pin()
	if err != nil {
		return err
	}
	defer release()
	return fn(rows)
}

func (m *Mover) change(ctx context.Context, actor string, ops ...record.TxnOp) error {
	txn := &record.Txn{Shard: record.ShardSystem, Writer: writer(actor), Then: ops}
	_, err := m.cfg.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	return err
}

// freezeOf returns the revision of the hold of a namespace, or 0.
func freezeOf(rows state.Reader, in adoption.Space) (uint64, error) {
	hold, found, err := state.Get(rows, record.HoldKey(in.Tenant, in.Namespace), 0)
	if !found {
		return 0, err
	}
	return hold.ModifyRevision, err
}

func isPeer(rows state.Reader, id [16]byte) (bool, error) {
	_, region, found, err := state.FindRegion(rows, id)
	return found && !region.Removed, err
}

// beginRun gives a run its ID, and stores it.
func (m *Mover) beginRun(ctx context.Context, r run) (run, error) {
	if err := m.read(func(rows state.Reader) (err error) {
		r.ID, err = freezeOf(rows, r.Space)
		return err
	}); err != nil {
		return r, err
	}
	value, _ := json.Marshal(r) // only strings and numbers
	return r, m.change(ctx, r.Principal, record.TxnOp{Type: record.TxnPut, Key: r.key(), Value: value})
}

func (m *Mover) runs() (all []run, _ error) {
	err := m.read(func(rows state.Reader) (failed error) {
		err := state.EachRecord(rows, settingsUnder(runPrefix), 0, func(rec *record.Record) bool {
			var r run
			if all = append(all, r); json.Unmarshal(rec.Value, &all[len(all)-1]) != nil {
				failed = fault.New(fault.Corrupt, "the record of an earlier attempt to move the data is damaged")
			}
			return failed == nil
		})
		for i := 0; err == nil && i < len(all); i++ {
			freeze, unread := freezeOf(rows, all[i].Space)
			peer, unknown := isPeer(rows, all[i].Region)
			all[i].abandoned, all[i].parted, err = freeze != all[i].ID, !peer, cmp.Or(unread, unknown)
		}
		return cmp.Or(failed, err)
	})
	return all, err
}

// withdraw has the new home delete the copies of abandoned runs. A run is forgotten only when none of its calls can still be in
// progress there. settled reports that none is left.
func (m *Mover) withdraw(ctx context.Context) (settled bool, _ error) {
	quiet := time.Since(*m.interrupted.Load()) > rpc.Timeout
	all, err := m.runs()
	if err != nil || len(all) == 0 {
		return err == nil, err
	}
	leaving, err := m.cfg.Federation.Adopter().Leaving()
	if err != nil {
		return false, err
	}
	settled = true
	for _, r := range all {
		var failed error
		if r.abandoned && !r.parted {
			failed = m.withdrawRun(ctx, r)
		}
		// The copies of a region that has left must stay, also if it joins again.
		if failed == nil && (r.parted || r.abandoned && quiet || !r.abandoned && leaving) {
			if failed = m.change(ctx, "federation", record.TxnOp{Type: record.TxnDelete, Key: r.key()}); fault.Is(failed, fault.NotFound) {
				failed = nil
			}
		} else if r.abandoned {
			settled = false
		}
		err = cmp.Or(err, failed)
	}
	return settled && err == nil, err
}

func (m *Mover) withdrawRun(ctx context.Context, r run) error {
	for {
		answer, err := m.ask(ctx, r, transfer.Merge{Withdraw: true})
		if f, ok := fault.As(err); ok && f.Kind != fault.NotFound {
			return fault.Wrap(f.Kind, err, "cannot withdraw the data that an abandoned retirement has copied to region %s: %s",
				m.cfg.Federation.Homes().Name(r.Region), f.Message).WithHint("%s", f.Hint)
		} else if ok { // the namespace is gone
			return nil
		}
		if err != nil || !answer.More {
			return err
		}
	}
}

// awaitWithdrawal removes the copies of abandoned runs. A job that writes waits until they cannot return, because it would take them
// for its own.
func (j *job) awaitWithdrawal(ctx context.Context) error {
	all, err := j.runs()
	if at := slices.IndexFunc(all, func(r run) bool { return !r.abandoned && r.Region != j.Region }); err == nil && at >= 0 && !j.DryRun {
		err = fault.New(fault.Conflict, "the data was being moved to region %s, and that has now been abandoned",
			j.cfg.Federation.Homes().Name(all[at].Region)).WithHint("repeat the command")
	}
	for settled := false; err == nil && len(all) > 0; {
		j.report("withdrawing the copies of an earlier run")
		if settled, err = j.withdraw(ctx); settled || !j.Write {
			break
		}
		if !lifecycle.Sleep(ctx, reviewEvery) {
			return ctx.Err()
		}
	}
	return err
}

// tidy withdraws what this region has sent in vain, and forgets what former peers have sent, until ctx ends.
func (m *Mover) tidy(ctx context.Context) {
	var warned time.Time
	for lifecycle.Sleep(ctx, reviewEvery) {
		_, err := m.withdraw(ctx)
		if err = cmp.Or(err, m.keepArrivals(ctx)); err != nil && ctx.Err() == nil && time.Since(warned) > warnEvery {
			m.cfg.Log.Warn("cannot tidy up after a retirement; retrying", "error", err)
			warned = time.Now()
		}
	}
}

// keepArrivals deletes the lists of what former peers have sent, so that it can no longer be withdrawn.
func (m *Mover) keepArrivals(ctx context.Context) error {
	var lists []record.TxnOp
	err := m.read(func(rows state.Reader) error {
		var names []string
		err := state.EachHead(rows, settingsUnder(transfer.ArrivalsPrefix), func(rec *record.Record) error {
			names = append(names, strings.Clone(rec.Key.Name))
			return nil
		})
		for i := 0; err == nil && i < len(names); i++ {
			var id [16]byte
			text, _, _ := strings.Cut(names[i][len(transfer.ArrivalsPrefix):], "/")
			decoded, _ := hex.DecodeString(text) // no peer has a damaged ID
			copy(id[:], decoded)
			var peer bool
			if peer, err = isPeer(rows, id); !peer {
				lists = append(lists, record.TxnOp{Type: record.TxnDelete, Key: settingKey(names[i])})
			}
		}
		return err
	})
	for batch := range slices.Chunk(lists, record.MaxOps) {
		if err == nil {
			err = m.change(ctx, "federation", batch...)
		}
	}
	return err
}
