package webhook

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// positionPrefix starts the names of the settings that hold positions. Unlike a record in the
// namespace, a setting takes no data revision, counts toward no quota and passes the disk alarm.
const positionPrefix = "webhook/"

// maxUnsaved is how many revisions without a selected change a position may pass before it is
// saved. It is far less than automatic compaction retains.
const maxUnsaved = 10_000

func positionKey(hook record.Key) record.Key {
	return record.Key{
		Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion,
		Name: fmt.Sprintf("%s%d/%d/%s", positionPrefix, hook.Tenant, hook.Namespace, hook.Name),
	}
}

func (t *term) load(ctx context.Context) error {
	found, _, err := t.cfg.Region.Range(ctx, record.Range{
		Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion,
		From: positionPrefix, To: record.PrefixEnd(positionPrefix),
	}, 0, record.LevelLocal)
	t.stored = map[record.Key]*pb.WebhookPosition{}
	for _, r := range found.Records {
		p := &pb.WebhookPosition{}
		if err := proto.Unmarshal(r.Value, p); err != nil {
			return fault.Wrap(fault.Corrupt, err, "cannot decode the setting %q", r.Key.Name)
		}
		t.stored[r.Key] = p
	}
	return err
}

// unsaved is a position to write, or with a nil position one to delete.
type unsaved struct {
	key      record.Key
	position *pb.WebhookPosition
}

// save stores the positions that need it, or with all those that have moved at all, and removes
// those of deleted webhooks. A failure is left to the next call.
func (t *term) save(ctx context.Context, all bool) {
	for some := range slices.Chunk(t.unsaved(all), record.MaxOps) {
		if err := t.write(ctx, some); err != nil {
			if ctx.Err() == nil || all {
				t.cfg.Log.Warn("cannot store the positions of webhooks; the next leader may repeat events", "error", err)
			}
			return
		}
	}
}

func (t *term) unsaved(all bool) (changed []unsaved) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key := range t.stored {
		if t.workers[key] == nil && t.view != nil {
			changed = append(changed, unsaved{key, nil})
		}
	}
	if len(t.workers) == 0 {
		return changed
	}
	oldest := t.cfg.Oldest()
	for key, w := range t.workers {
		if now, stored := w.progress.snapshot(), t.stored[key]; !proto.Equal(now, stored) && (all || worthSaving(now, stored, oldest)) {
			changed = append(changed, unsaved{key, now})
		}
	}
	return changed
}

// worthSaving reports whether a position differs from the stored one by more than a few revisions
// without selected changes. If those were compacted, the next leader would report a false gap.
func worthSaving(now, stored *pb.WebhookPosition, oldest uint64) bool {
	same := proto.CloneOf(now)
	same.Revision, same.Index = stored.GetRevision(), stored.GetIndex()
	return !proto.Equal(same, stored) || now.GetRevision() >= stored.GetRevision()+maxUnsaved || stored.GetRevision()+1 < oldest
}

func (t *term) write(ctx context.Context, some []unsaved) error {
	txn := &record.Txn{Shard: record.ShardSystem, Writer: record.Writer{Time: time.Now().UnixNano(), Actor: "node " + t.cfg.Node}}
	for _, u := range some {
		op := record.TxnOp{Type: record.TxnDelete, Key: u.key}
		if u.position != nil {
			value, err := proto.Marshal(u.position)
			if err != nil {
				return fault.Wrap(fault.Internal, err, "cannot encode a position")
			}
			op.Type, op.Value = record.TxnPut, value
		}
		txn.Then = append(txn.Then, op)
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if _, err := t.cfg.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn}); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, u := range some {
		if t.stored[u.key] = u.position; u.position == nil {
			delete(t.stored, u.key)
		}
	}
	return nil
}
