package placement

import (
	"context"
	"fmt"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

const (
	// checkEvery is the interval between two looks at the retained records.
	checkEvery = 500 * time.Millisecond
	// backfillGrace is the time that a home gets to send a record that it has begun to export again.
	backfillGrace = 15 * time.Second
)

// Deletions ends the retention of records whose deletion this region did not see. A snapshot, for
// example, does not say whether a missing record was deleted or is no longer exported. It was deleted
// if its home would export it. Placements travel in another channel, so that is known only after
// all channels of the home have been confirmed as current. Deletions is not safe for concurrent use.
type Deletions struct {
	table *Table
	age   func(region [16]byte) (time.Duration, bool)
	next  time.Time
	// due has the time after which a confirmation proves the deletion of a record. It is zero for a
	// record that its home withheld at the last check.
	due map[recordVersion]time.Time
}

// NewDeletions returns the task for one term of a leader.
func NewDeletions(tb *Table, age func(region [16]byte) (time.Duration, bool)) *Deletions {
	return &Deletions{table: tb, age: age}
}

// Check deletes the retained records that their home is known to have deleted.
func (d *Deletions) Check(ctx context.Context) error {
	began := time.Now()
	if began.Before(d.next) {
		return nil
	}
	confirmed := map[uint32]time.Time{} // before the read, so that the rows are at least as new
	peers, _ := d.table.peers.List()
	for _, p := range peers {
		if age, known := d.age(p.ID); known {
			confirmed[p.Alias] = began.Add(-age)
		}
	}
	var deleted []recordVersion
	before := d.due
	d.due = map[recordVersion]time.Time{}
	err := d.table.here.Read(func(r state.Reader) error {
		return state.EachRetained(r, func(k record.Key, mark *record.Retention) error {
			v, err := versionOf(r, k)
			if err != nil {
				return err
			}
			home, c, err := d.table.missingFrom(r, k, mark)
			due, seen := before[v]
			switch {
			case err != nil || c.filling:
				return err
			case home == 0:
				due = time.Time{}
			case due.IsZero() && (home != mark.Alias || !seen && c.generation == mark.Generation):
				due = time.Now()
			case due.IsZero():
				due = time.Now().Add(backfillGrace)
			case confirmed[home].After(due):
				deleted = append(deleted, v)
			}
			d.due[v] = due
			return nil
		})
	})
	d.next = began.Add(max(checkEvery, 50*time.Since(began))) // at most 2% of a core
	if err == nil {
		_, err = endRetention(ctx, d.table.here, deleted, record.TxnDelete, record.Writer{Actor: "federation", Message: "deleted in its home"})
	}
	return err
}

// missingFrom returns the home of a retained record if it appears to have deleted the record, or 0.
func (tb *Table) missingFrom(r state.Reader, k record.Key, mark *record.Retention) (home uint32, c carriage, err error) {
	ns, found, err := state.ReadFederated(r, k.Tenant, k.Namespace)
	if err != nil || !found {
		return 0, c, err
	}
	p, key := ns.Home(k.Name), feedKeyOf(k, mark)
	byAdopter := p.Home == mark.DeletedBy && p.Home != mark.Alias && p.From != 0
	if !byAdopter && p.Home != mark.Alias {
		return 0, c, nil
	}
	if byAdopter {
		if key.Tenant, _, err = state.LinkedTenant(r, p.Home, k.Tenant); err != nil {
			return 0, c, err
		}
	}
	if c, err = tb.carriageOf(r, p.Home, key); err != nil || c.stored || c.generation == 0 {
		return 0, c, err
	}
	if !byAdopter {
		if rec, _, err := state.Get(r, k, 0); err != nil || tb.mayBeLost(&rec, mark, c) {
			return 0, c, err
		}
	}
	if claims, err := claimsHome(r, p.Home, key); err != nil || !claims || !c.allPlacements {
		return 0, c, err
	}
	return p.Home, c, nil
}

// mayBeLost reports whether the home of a retained record has been restored since it last sent the
// record, and does not declare that it has recovered that version. What it has recovered from a
// channel counts only if the channel carried the record until the snapshot.
func (tb *Table) mayBeLost(rec *record.Record, mark *record.Retention, c carriage) bool {
	if c.incarnation <= mark.Incarnation {
		return false
	}
	home, revision := tb.peers.Find(rec.Origin.Home), rec.Origin.HomeRevision
	return home == nil || !slices.ContainsFunc(home.Doc.GetRecovered(), func(e *pb.RecoveredIncarnation) bool {
		return e.GetIncarnation() == mark.Incarnation && (revision <= e.GetRevision() || mark.Generation != 0 && revision <= e.GetChannels()[c.channel])
	})
}

// carriage describes how the channels of a region treat a key.
type carriage struct {
	// channel would carry the record here. It and the next two fields are 0 if none would.
	channel                 uint32
	generation, incarnation uint64
	stored                  bool // a channel has the record
	filling                 bool // a snapshot or a remap is in progress
	allPlacements           bool // this region receives all placements of the region
}

func (tb *Table) carriageOf(r state.Reader, alias uint32, k *record.FeedKey) (c carriage, err error) {
	wire := record.AppendFeedKey(nil, k)
	err = state.EachFeedState(r, alias, func(channel uint32, s *record.FeedState) error {
		_, resyncing, err := state.ReadResync(r, alias, channel)
		if err != nil {
			return err
		}
		if doc, err := record.DecodeChannelDocument(s.Document); err == nil && doc.Channel.MayHave(tb.here.Identity.RegionID) {
			c.allPlacements = c.allPlacements || doc.Channel.Class == record.ClassControl && len(doc.Channel.Selector) == 0
			if carries(&doc.Channel, k) {
				c.channel, c.generation, c.incarnation = channel, doc.Channel.Generation, s.Position.Incarnation
			}
		}
		_, stored, err := r.Get(record.AppendImportedKey(nil, alias, channel, wire))
		c.stored, c.filling = c.stored || stored, c.filling || resyncing || s.Backfilling
		return err
	})
	return c, err
}

func carries(c *record.Channel, k *record.FeedKey) bool {
	return c.Class == k.Kind.Row().Class && c.Selector.Picks(k)
}

// claimsHome reports whether a peer's own placements make it the home of a key.
func claimsHome(r state.Reader, alias uint32, k *record.FeedKey) (bool, error) {
	regions, err := state.Regions(r)
	if err != nil {
		return false, err
	}
	prefix := fmt.Sprintf("%x/%s/", k.Tenant, k.Namespace)
	theirs, err := state.ReadRange(r, record.Range{Kind: record.KindPlacement, Scope: alias, From: prefix, To: record.PrefixEnd(prefix)}, 0)
	return err == nil && homeIn(saidOf(theirs.Records), k.Name) == regions[alias-1].ID, err
}
