package owned

import (
	"context"

	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// overPending makes a write that expects a revision of a record. If the pending version of a rollout rejects the
// write although the record is unchanged, it repeats the write to replace that version.
func (p *pass) overPending(ctx context.Context, x *item, revision uint64, write func(expect uint64) error) error {
	rejection := write(revision)
	if !registry.IsTrafficKind(x.kind) || !fault.Is(rejection, fault.Conflict) && !fault.Is(rejection, fault.Exists) {
		return rejection
	}
	r, err := p.unfinishedRollout(ctx, x.key)
	if err != nil {
		return err
	}
	pending := registry.PendingRevision(r)
	if owner, _ := markOf(r.GetCandidate()); pending == 0 || revision == 0 && owner != p.config.Owner {
		return rejection
	}
	if o := p.verify(ctx, x, revision); o.stale || o.err != nil {
		return rejection
	}
	return write(pending)
}
