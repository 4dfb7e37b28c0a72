package subscribe

import (
	"cmp"
	"context"
	"errors"
	"time"

	"supercluster/region/record"
)

// replayIdle is how soon a replay notices that its last revision has no commit.
const replayIdle = 10 * time.Millisecond

var errCaughtUp = errors.New("the replay is complete")

// catchUp sends the changes up to a position from the history of the store.
func (s *subscription) catchUp(ctx context.Context, until record.Positions) error {
	if err := s.checkNamespace(ctx, until); err != nil {
		return err
	}
	if s.at >= until.Data || len(s.slots.values) == 0 {
		s.at = max(s.at, until.Data)
		return nil
	}
	err := s.cfg.Region.Follow(ctx, until.With(record.ShardData, s.at), replayIdle, func(commits []record.Commit, at record.Positions) error {
		for i := range commits {
			if p := commits[i].Position; p.Shard != record.ShardData || p.Revision > until.Data {
				continue
			}
			if err := s.replay(ctx, &commits[i], until.Data); err != nil {
				return err
			}
		}
		if s.at = min(at.Data, until.Data); s.at == until.Data {
			return errCaughtUp
		}
		return s.beat()
	})
	if errors.Is(err, errCaughtUp) {
		return nil
	}
	return cmp.Or(err, ctx.Err())
}

// checkNamespace fails if the namespace has been deleted, even if another one has taken its name.
func (s *subscription) checkNamespace(ctx context.Context, at record.Positions) error {
	if len(s.targets) == 0 {
		return nil
	}
	if err := s.cfg.Views.Wait(ctx, record.Positions{}.With(record.ShardSystem, at.System)); err != nil {
		return err
	}
	if _, exists := s.cfg.Views.View().NamespaceNamed(s.tenantID, s.namespaceID); !exists {
		return reopen("the namespace has been deleted")
	}
	return nil
}

// replay sends one commit of the history, which ends at the revision until.
func (s *subscription) replay(ctx context.Context, commit *record.Commit, until uint64) error {
	if err := s.replaceOrphans(ctx, commit, until); err != nil {
		return err
	}
	if s.selectEvents(commit); len(s.hits) == 0 {
		return nil
	}
	return s.writeHits(commit, s.out.send)
}

// replaceOrphans sends the whole state of the targets that select a record of a deleted namespace.
// The name of that namespace is unknown, so it may be the one that the client has its copy from.
func (s *subscription) replaceOrphans(ctx context.Context, commit *record.Commit, until uint64) error {
	for i := range commit.Events {
		key := commit.Events[i].Record.Key
		if !s.mayBePredecessor(key.Tenant, key.Namespace) {
			continue
		}
		key.Tenant, key.Namespace = s.tenantID, s.namespaceID
		for _, m := range s.slots.appendMatches(nil, key) {
			if m.target.from >= commit.Position.Revision {
				continue
			}
			s.metrics.replaced(ctx, causeNamespace, 1)
			b := s.newBatch(s.out.send)
			if err := s.writeState(ctx, b, m.target, until); err != nil {
				return err
			}
			if err := b.finish(commit.Position.Revision - 1); err != nil {
				return err
			}
		}
	}
	return nil
}

// mayBePredecessor reports whether a namespace is deleted, and not known to be of another tenant.
func (s *subscription) mayBePredecessor(tenant, namespace uint32) bool {
	if tenant == s.tenantID && namespace == s.namespaceID {
		return false
	}
	v := s.cfg.Views.View()
	if _, exists := v.TenantName(tenant); exists && tenant != s.tenantID {
		return false
	}
	_, exists := v.NamespaceNamed(tenant, namespace)
	return !exists
}
