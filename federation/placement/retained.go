package placement

import (
	"context"
	"errors"
	"slices"
	"strings"

	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Limits of a page of retained records, and of a transaction that changes them.
const (
	pageRecords = 1000
	pageBytes   = 1 << 20
	txnRecords  = 256
	txnBytes    = 256 << 10
)

// The reasons why a record is retained.
const (
	peerRemoved    = "peer-removed"
	tenantUnlinked = "tenant-unlinked"
	homeChanged    = "home-changed"
	notSelected    = "not-selected"
	notExported    = "not-exported"
	lostByHome     = "lost"
)

// Selection selects retained records of a namespace.
type Selection struct {
	Tenant, Namespace uint32
	Prefix            string
	// Region is the name or ID of the region that wrote them. Empty selects all.
	Region string
}

// Retained is a record that stays in force without updates from the region that wrote it.
type Retained struct {
	Record         record.Record
	Region, Reason string
}

// Cursor returns the position of the record in a listing.
func (r *Retained) Cursor() string { return cursorOf(r.Record.Key) }

func cursorOf(k record.Key) string { return string(record.AppendRetentionName(nil, k.Kind, k.Name)) }

func (tb *Table) eachSelected(s Selection, after string, fn func(state.Reader, record.Key, *record.Retention) error) (err error) {
	var region [16]byte
	if s.Region != "" {
		if region, err = tb.peers.CurrentOrFormer(s.Region); err != nil {
			return err
		}
	}
	return tb.here.Read(func(r state.Reader) error {
		alias, _, _, err := state.FindRegion(r, region)
		if err != nil {
			return err
		}
		return state.EachRetainedAfter(r, after, func(k record.Key, mark *record.Retention) error {
			if k.Tenant != s.Tenant || k.Namespace != s.Namespace || !strings.HasPrefix(k.Name, s.Prefix) || s.Region != "" && mark.Alias != alias {
				return nil
			}
			return fn(r, k, mark)
		})
	})
}

var errPageFull = errors.New("the page is full")

// ListRetained returns the page of retained records after a cursor, and whether more follow.
func (tb *Table) ListRetained(s Selection, after string) (page []Retained, more bool, err error) {
	size := 0
	err = tb.eachSelected(s, after, func(r state.Reader, k record.Key, mark *record.Retention) error {
		if len(page) >= pageRecords || size >= pageBytes {
			return errPageFull
		}
		rec, _, err := state.Get(r, k, 0)
		if err != nil {
			return err
		}
		reason, err := tb.reasonOf(r, &rec, mark)
		page, size = append(page, Retained{rec, tb.peers.Name(rec.Origin.Home), reason}), size+len(rec.Value)
		return err
	})
	if errors.Is(err, errPageFull) {
		return page, true, nil
	}
	return page, false, err
}

func feedKeyOf(k record.Key, mark *record.Retention) *record.FeedKey {
	return &record.FeedKey{Tenant: mark.Tenant, Namespace: mark.Namespace, Kind: k.Kind, Name: k.Name}
}

// reasonOf returns the first condition that keeps a retained record from being imported.
func (tb *Table) reasonOf(r state.Reader, rec *record.Record, mark *record.Retention) (string, error) {
	k := rec.Key
	regions, err := state.Regions(r)
	if err != nil || regions[mark.Alias-1].Removed {
		return peerRemoved, err
	}
	if ns, found, err := state.ReadFederated(r, k.Tenant, k.Namespace); err != nil || !found || ns.Home(k.Name).Home != mark.Alias {
		return homeChanged, err
	}
	if remote, _, err := state.LinkedTenant(r, mark.Alias, k.Tenant); err != nil || remote != mark.Tenant {
		return tenantUnlinked, err
	}
	if selector, err := state.ImportSelector(r, mark.Alias); err != nil || !selector.Picks(feedKeyOf(k, mark)) {
		return notSelected, err
	}
	if c, err := tb.carriageOf(r, mark.Alias, feedKeyOf(k, mark)); err != nil || tb.mayBeLost(rec, mark, c) {
		return lostByHome, err
	}
	return notExported, nil
}

// recordVersion identifies the version of a record on which a decision is based.
type recordVersion struct {
	key      record.Key
	revision uint64
}

func versionOf(r state.Reader, k record.Key) (recordVersion, error) {
	rec, _, err := state.Get(r, k, 0)
	return recordVersion{k, rec.ModifyRevision}, err
}

// DiscardRetained deletes retained records and returns their number.
func (tb *Table) DiscardRetained(ctx context.Context, s Selection, w record.Writer) (uint64, error) {
	var all []recordVersion
	if err := tb.eachSelected(s, "", func(r state.Reader, k record.Key, _ *record.Retention) error {
		v, err := versionOf(r, k)
		all = append(all, v)
		return err
	}); err != nil {
		return 0, err
	}
	return endRetention(ctx, tb.here, all, record.TxnDelete, w)
}

// AdoptRetained writes the retained records under a placement as this region's own, if it is their
// home. It returns their number and a region that they came from. Records of a former home that are
// still stored in its channels do not need this, because the state machine hands them over.
func (tb *Table) AdoptRetained(ctx context.Context, s Selection, w record.Writer) (n uint64, from string, err error) {
	var all []recordVersion
	if err := tb.eachSelected(s, "", func(r state.Reader, k record.Key, _ *record.Retention) error {
		ns, found, err := state.ReadFederated(r, k.Tenant, k.Namespace)
		if err != nil || !found || ns.Home(k.Name) != ns.Home(s.Prefix) || ns.Home(k.Name).Home != state.AliasSelf {
			return err
		}
		rec, _, err := state.Get(r, k, 0)
		all, from = append(all, recordVersion{k, rec.ModifyRevision}), tb.peers.Name(rec.Origin.Home)
		return err
	}); err != nil {
		return 0, "", err
	}
	n, err = endRetention(ctx, tb.here, all, record.TxnPut, w)
	return n, from, err
}

// endRetention puts or deletes retained records, unless they have changed. Policies are put first
// and deleted last, so that no region has a route without them in between.
func endRetention(ctx context.Context, here *local.Region, all []recordVersion, how record.TxnOpType, w record.Writer) (n uint64, err error) {
	rank := func(v recordVersion) int {
		if state.IsPolicy(v.key.Kind) == (how == record.TxnPut) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(all, func(a, b recordVersion) int { return rank(a) - rank(b) })
	for len(all) > 0 {
		txn := &record.Txn{Shard: record.ShardData, Writer: w}
		if err := here.Read(func(r state.Reader) error {
			for size := 0; len(all) > 0 && len(txn.Then) < txnRecords && size < txnBytes; all = all[1:] {
				op := record.TxnOp{Type: how, Key: all[0].key}
				if how == record.TxnPut {
					rec, _, err := state.Get(r, op.Key, 0)
					if err != nil {
						return err
					}
					op.Value, size = rec.Value, size+len(rec.Value)
				}
				txn.Then = append(txn.Then, op)
				txn.Compare = append(txn.Compare, record.Compare{
					Key: op.Key, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: all[0].revision,
				})
			}
			return nil
		}); err != nil {
			return n, err
		}
		res, err := here.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
		if err != nil {
			return n, err
		}
		if !res.Txn.Succeeded {
			return n, fault.New(fault.Conflict, "a retained record changed after %d records were processed", n).WithHint("repeat the command")
		}
		n += uint64(len(txn.Then))
	}
	return n, nil
}

// CheckVisible fails if a record of this region would hide the result of a write that is forwarded
// to the home of a key.
func (tb *Table) CheckVisible(k record.Key, home string) error {
	return tb.here.Read(func(r state.Reader) error {
		rec, found, err := state.Get(r, k, 0)
		if err != nil || !found {
			return err
		}
		own, hides := rec.Origin == record.Origin{}, false
		if own {
			hides, err = shadows(r, k)
		} else if state.Retainable(k.Kind) {
			hides, err = tb.staysRetained(r, &rec)
		}
		if err != nil || !hides {
			return err
		}
		flags, err := namespaceFlags(r, k.Tenant, k.Namespace)
		if err != nil {
			return err
		}
		if own {
			return fault.New(fault.Invalid, "the write would not be visible here: a local %s %q shadows the one of its home, region %q", k.Kind.Name(), k.Name, home).
				WithHint("delete the local record with `supercluster delete %s %s %s`, then repeat the write", k.Kind.Name(), shellArgument(k.Name), "--no-forward"+flags)
		}
		return fault.New(fault.Invalid, "the write would not be visible here: %s %q is retained, and is no longer imported from region %q", k.Kind.Name(), k.Name, home).
			WithHint("send the write to that region, or import the record again; `supercluster federation retained%s` shows the cause", flags)
	})
}

// shadows reports whether a local record takes precedence over that of another home. After an
// adoption it does not, because it is set aside.
func shadows(r state.Reader, k record.Key) (bool, error) {
	ns, found, err := state.ReadFederated(r, k.Tenant, k.Namespace)
	return err == nil && found && ns.Home(k.Name).Home != state.AliasSelf && ns.Home(k.Name).From != state.AliasSelf, err
}

// staysRetained reports whether a record is retained and a new version would not be imported.
func (tb *Table) staysRetained(r state.Reader, rec *record.Record) (bool, error) {
	k := rec.Key
	mark, err := state.ReadRetention(r, k)
	if err != nil || mark.Alias == 0 {
		return false, err
	}
	reason, err := tb.reasonOf(r, rec, &mark)
	if err != nil || reason != notExported {
		return reason == notSelected || reason == tenantUnlinked, err
	}
	c, err := tb.carriageOf(r, mark.Alias, feedKeyOf(k, &mark))
	return c.generation == 0, err
}
