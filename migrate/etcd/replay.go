package etcd

import (
	"context"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// replay turns the events of one watch into transactions. Consecutive revisions share a transaction
// where they can, so that following keeps up with a busy cluster.
type replay struct {
	*follower
	batch batch
	// group is the changes of a revision that may continue in the next response, and size their bytes.
	group []change
	size  int
	// split is set if the group is not the start of its revision.
	split bool
	// complete is the last revision whose changes are all in the batch or applied, and count the changes that
	// have not been reported.
	complete, count int64
}

// open reports whether a revision has been received only in part.
func (r *replay) open() bool { return len(r.group) > 0 }

func (r *replay) receive(ctx context.Context, response *etcdserverpb.WatchResponse) error {
	if len(response.GetEvents()) == 0 {
		if err := r.flush(ctx); err != nil || response.GetCreated() {
			return err
		}
		r.reached = max(r.reached, response.GetHeader().GetRevision())
		return nil
	}
	if err := r.holdLeases(ctx, leasesOf(response.GetEvents())); err != nil {
		return err
	}
	for _, e := range response.GetEvents() {
		c := change{KeyValue: e.GetKv(), deletion: e.GetType() == mvccpb.Event_DELETE}
		if !c.deletion && c.GetCreateRevision() == c.GetModRevision() {
			c = r.creationOf(e.GetKv())
		}
		if err := checkSize(e.GetKv()); err != nil {
			return err
		}
		if r.open() {
			if ended := r.group[0].GetModRevision() != c.GetModRevision(); ended || len(r.group) == maxTxnOps || r.size > maxTxnBytes {
				if err := r.endGroup(ctx, ended); err != nil {
					return err
				}
			}
		}
		r.group, r.size = append(r.group, c), r.size+c.size()
	}
	if response.GetFragment() {
		return nil
	}
	return r.endGroup(ctx, true)
}

func leasesOf(events []*mvccpb.Event) (ids []int64) {
	for _, e := range events {
		if id := e.GetKv().GetLease(); id != 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

// endGroup moves the group to the batch. last is set if that completes its revision.
func (r *replay) endGroup(ctx context.Context, last bool) error {
	revision := r.group[0].GetModRevision()
	if err := r.stayAhead(ctx, revision); err != nil {
		return err
	}
	whole, err := r.batch.add(ctx, r.group...)
	if err != nil {
		return err
	}
	r.count += int64(len(r.group))
	if r.group, r.size, r.split = nil, 0, r.split || !whole || !last; !last {
		return nil
	}
	if r.split {
		r.report.Follow.SplitTransactions++
	}
	r.complete, r.split = revision, false
	return nil
}

func (r *replay) flush(ctx context.Context) error {
	if err := r.batch.flush(ctx); err != nil {
		return err
	}
	if r.complete > r.applied {
		r.applied, r.reached = r.complete, r.complete
	}
	r.report.Follow.Changes, r.count = r.report.Follow.Changes+r.count, 0
	return nil
}
