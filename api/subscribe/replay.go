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
			if err := s.replay(ctx, &commits[i]); err != nil {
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

// replay sends one commit of the history.
func (s *subscription) replay(ctx context.Context, commit *record.Commit) error {
	commit, err := s.overlay.Commit(ctx, commit, func(k record.Key) bool {
		s.matches = s.slots.appendMatches(s.matches[:0], k)
		return len(s.matches) > 0
	})
	if err != nil {
		return err
	}
	if s.selectEvents(commit); len(s.hits) == 0 {
		return nil
	}
	return s.writeHits(commit, s.out.send)
}
