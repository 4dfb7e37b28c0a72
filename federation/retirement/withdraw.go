package retirement

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"supercluster/federation/adoption"
	"supercluster/federation/rpc"
	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/rbac"
)

// warnEvery is the time between warnings about copies that cannot be withdrawn.
const warnEvery = time.Minute

// maxLogged limits the names in a warning.
const maxLogged = 10

// run is the sending of one namespace during one freeze.
type run struct {
	Region    [16]byte       `json:"region"`
	Principal string         `json:"principal"`
	Space     adoption.Space `json:"space"`
	// ID is the revision of the freeze in History.
	ID      uint64 `json:"id"`
	History string `json:"history"`

	// abandoned is set if that freeze has ended. final is set if the copies must stay: the new home is no longer a peer, or this region
	// has been restored, or no longer stores the namespace.
	abandoned, final bool
}

// number identifies a run in the new home. A restored region uses revisions again.
func (r run) number() uint64 {
	sum := sha256.Sum256([]byte(r.History))
	return r.ID ^ binary.BigEndian.Uint64(sum[:])
}

func settingKey(name string) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: name}
}

func settingsUnder(prefix string) record.Range {
	return record.Range{Kind: record.KindSetting, Scope: record.ScopeRegion, From: prefix, To: record.PrefixEnd(prefix)}
}

func (r run) key() record.Key {
	return settingKey(fmt.Sprintf("%s%x/%08x/%08x/%x", transfer.RunsPrefix, r.Region, r.Space.Tenant, r.Space.Namespace, r.ID))
}

func (m *Mover) change(ctx context.Context, actor string, ops ...record.TxnOp) error {
	txn := &record.Txn{Shard: record.ShardSystem, Writer: writer(actor), Then: ops}
	_, err := m.cfg.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	return err
}

var (
	errThawed      = fault.New(fault.Busy, "the freeze of a namespace has ended")
	errNoOriginals = fault.New(fault.Busy, "this region no longer stores a namespace whose copies it was withdrawing")
)

// holdOf describes the hold of a namespace. Both numbers are 0 if there is none.
func holdOf(rows state.Reader, in adoption.Space) (revision, epoch uint64, _ error) {
	hold, found, err := state.Get(rows, record.HoldKey(in.Tenant, in.Namespace), 0)
	if !found {
		return 0, 0, err
	}
	return hold.ModifyRevision, hold.Attributes.Flags, err
}

func isPeer(rows state.Reader, id [16]byte) (bool, error) {
	_, region, found, err := state.FindRegion(rows, id)
	return found && !region.Removed, err
}

// beginRun gives a run its ID, and stores it.
func (m *Mover) beginRun(ctx context.Context, r run) (run, error) {
	if err := state.Read(m.cfg.Region, func(rows state.Reader) error {
		revision, epoch, err := holdOf(rows, r.Space)
		if r.ID, r.History = revision, m.cfg.Region.HistoryID(); err == nil && (epoch != adoption.RetirementHold || r.History == "") {
			return errThawed
		}
		return err
	}); err != nil {
		return r, err
	}
	value, _ := json.Marshal(r) // only strings and numbers
	txn := &record.Txn{Shard: record.ShardSystem, Writer: writer(r.Principal)}
	txn.Then = []record.TxnOp{{Type: record.TxnPut, Key: r.key(), Value: value}}
	rbac.Require(txn, record.HoldKey(r.Space.Tenant, r.Space.Namespace), r.ID) // a group that takes the hold looks for runs afterwards
	result, err := m.cfg.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	if err == nil && (result.Txn == nil || !result.Txn.Succeeded) {
		err = errThawed
	}
	return r, err
}

func (m *Mover) runs() (all []run, _ error) {
	err := state.Read(m.cfg.Region, func(rows state.Reader) (failed error) {
		err := state.EachRecord(rows, settingsUnder(transfer.RunsPrefix), 0, func(rec *record.Record) bool {
			var r run
			if all = append(all, r); json.Unmarshal(rec.Value, &all[len(all)-1]) != nil {
				failed = fault.New(fault.Corrupt, "the record of an earlier attempt to move the data is damaged")
			}
			return failed == nil
		})
		for i := 0; err == nil && i < len(all); i++ {
			r, history := &all[i], m.cfg.Region.HistoryID()
			freeze, epoch, unread := holdOf(rows, r.Space)
			peer, unknown := isPeer(rows, r.Region)
			r.abandoned, r.final = freeze != r.ID, !peer || epoch > adoption.RetirementHold || history != r.History
			err = cmp.Or(unread, unknown)
			if history == "" {
				err = fault.New(fault.Busy, "this server is starting")
			}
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
		if r.final && !leaving {
			m.cfg.Log.Warn("the data that a retirement has copied can no longer be withdrawn, so it stays; revoke its tokens there too",
				"region", m.cfg.Federation.Homes().Name(r.Region))
		} else if r.abandoned && !leaving {
			failed = m.withdrawRun(ctx, r)
		}
		// The copies of a region that has left must stay, also if it joins again.
		if failed == nil && (r.final || leaving || r.abandoned && quiet) {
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
	for call := (transfer.Merge{Withdraw: true}); ; {
		answer, err := m.ask(ctx, r, call)
		if f, ok := fault.As(err); ok && f.Kind != fault.NotFound {
			return fault.Wrap(f.Kind, err, "cannot withdraw the data that an abandoned retirement has copied to region %s: %s",
				m.cfg.Federation.Homes().Name(r.Region), f.Message).WithHint("%s", f.Hint)
		} else if ok { // the namespace is gone
			return nil
		}
		if len(answer.Stay) > 0 {
			m.cfg.Log.Warn("copies of an abandoned retirement stay, because they may be in use there",
				"region", m.cfg.Federation.Homes().Name(r.Region), "count", len(answer.Stay),
				"first", strings.Join(answer.Stay[:min(len(answer.Stay), maxLogged)], ", "))
		}
		if err != nil || !answer.More {
			return err
		}
		if call, err = m.confirm(ctx, r, answer); err != nil {
			return err
		}
	}
}

// confirm lets the new home continue a withdrawal, if this region still stores the namespace.
func (m *Mover) confirm(ctx context.Context, r run, asked transfer.Merged) (call transfer.Merge, _ error) {
	if err := m.cfg.Data.Secrets.CatchUp(ctx); err != nil {
		return call, err
	}
	in, exists := m.cfg.Data.View().NamespaceNamed(r.Space.Tenant, r.Space.Namespace)
	if leaving, err := m.cfg.Federation.Adopter().Leaving(); err != nil || leaving || !exists {
		return call, cmp.Or(err, error(errNoOriginals))
	}
	space, err := m.cfg.Data.Open(in)
	if err != nil {
		return call, err
	}
	defer space.Close()
	if space.Hold > adoption.RetirementHold {
		return call, errNoOriginals
	}
	return transfer.Confirm(asked), nil
}

// CheckWithdrawn implements adoption.Data.
func (m *Mover) CheckWithdrawn() error {
	all, err := m.runs()
	if err != nil || len(all) == 0 {
		return err
	}
	return fault.New(fault.Conflict, "an unfinished retirement of region %s has copied data to region %s",
		m.cfg.Data.View().Region(), m.cfg.Federation.Homes().Name(all[0].Region)).
		WithHint("finish that one first, or wait a minute until its copies are withdrawn")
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
		if err = cmp.Or(err, m.keepOfFormerPeers(ctx)); err != nil && ctx.Err() == nil && time.Since(warned) > warnEvery {
			m.cfg.Log.Warn("cannot tidy up after a retirement; retrying", "error", err)
			warned = time.Now()
		}
	}
}

// keepOfFormerPeers also stops listing the copies of earlier runs as superseded, if the last run has made them part of the moved data.
func (m *Mover) keepOfFormerPeers(ctx context.Context) error {
	_, err := m.keepArrivals(ctx, func(rows state.Reader, from [16]byte, rest string) (bool, error) {
		peer, err := isPeer(rows, from)
		if err != nil || peer {
			return false, err
		}
		if in, reviewed := transfer.ReviewedSpace(fmt.Sprintf("%s%x/%s", transfer.ArrivalsPrefix, from, rest)); reviewed {
			err = m.cfg.Federation.Adopter().DiscardDataFrom(ctx, in, from, writer("federation"))
		}
		return true, err
	})
	return err
}

// Keep implements adoption.Data.
func (m *Mover) Keep(ctx context.Context, region [16]byte) (bool, error) {
	m.receiving.Lock()
	defer m.receiving.Unlock()
	return m.keepArrivals(ctx, func(_ state.Reader, from [16]byte, _ string) (bool, error) { return from == region, nil })
}

// keepArrivals deletes some lists of what other regions have sent, so that it can no longer be withdrawn. selects also gets the part of
// a name that follows the sender.
func (m *Mover) keepArrivals(
	ctx context.Context, selects func(rows state.Reader, from [16]byte, rest string) (bool, error),
) (found bool, _ error) {
	var lists []record.TxnOp
	err := state.Read(m.cfg.Region, func(rows state.Reader) error {
		var names []string
		err := state.EachHead(rows, settingsUnder(transfer.ArrivalsPrefix), func(rec *record.Record) error {
			names = append(names, strings.Clone(rec.Key.Name))
			return nil
		})
		for i := 0; err == nil && i < len(names); i++ {
			id, rest := senderOf(names[i])
			var selected bool
			if selected, err = selects(rows, id, rest); selected {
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
	return len(lists) > 0, err
}
