package subscribe

import (
	"context"
	"fmt"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// subscription is one call of Subscribe. Only its inbox is shared with other goroutines.
type subscription struct {
	*Service
	namespace             registry.NamespaceKey
	tenantID, namespaceID uint32
	once                  bool
	heartbeat             time.Duration

	targets  []*target
	rejected []*pb.TargetUpdate
	slots    index[slot]
	// secrets is set if one of the targets is a secret.
	secrets bool
	// planned has the service targets that have joined the plans.
	planned map[*target]*planned

	inbox *inbox
	out   *sender
	epoch string
	// at is the revision up to which every change has been sent.
	at uint64
	// behindUntil is the revision at which the stream started, until a message has reached it. It is 0
	// after that, and if there is nothing to replay.
	behindUntil uint64
	// oldSources is set while a source age applies to one of the targets.
	oldSources bool

	// These buffers are reused for each change.
	matches   []slot
	hits      []hit
	signature []byte
}

// run serves the subscription. It returns nil only for a request with once.
func (s *subscription) run(ctx context.Context) error {
	ages := s.sourceAges()
	st, err := s.findSafeStart(ctx)
	if err != nil {
		return err
	}
	if err := s.checkSecrets(); err != nil {
		return err
	}
	if len(s.targets) > 0 { // a caller without access must not learn whether the namespace exists
		v := s.cfg.Views.View()
		if _, err := v.Resolve("", s.namespace.Tenant, s.namespace.Namespace); err != nil {
			return err
		}
		s.tenantID, s.namespaceID, _ = v.NamespaceIDs(s.namespace.Tenant, s.namespace.Namespace)
	}
	// IDs are never reused, so a position in a deleted namespace is not valid in its successor.
	st.epoch = fmt.Sprintf("%s%d.%d", st.history, s.tenantID, s.namespaceID)
	s.epoch = st.epoch
	defer s.plans.leave(s)
	if err := s.sendFirst(ctx, &st, ages); err != nil || s.once {
		return err
	}
	m := &member{inbox: s.inbox, tenant: s.tenantID, selectors: s.indexTargets()}
	s.feed.join(ctx, m)
	defer s.feed.leave(m)
	for {
		// The feed can be behind the start, which the first replay must reach.
		until := s.feed.resume(m)
		until.Data = max(until.Data, st.at.Data)
		if err := s.checkSecrets(); err != nil {
			return err
		}
		if err := s.catchUp(ctx, until); err != nil {
			return err
		}
		if s.behindUntil > 0 {
			if err := s.newBatch(s.out.send).finish(s.at); err != nil {
				return err
			}
		}
		if err := s.sendSourceAges(ctx); err != nil {
			return err
		}
		if err := s.follow(ctx, m, st.epochEnded); err != nil {
			return err
		}
	}
}

// indexTargets fills s.slots, and returns the distinct selectors of the targets.
func (s *subscription) indexTargets() []selector {
	for _, t := range s.targets {
		if t.isService() {
			continue
		}
		if len(t.names) == 0 {
			s.slots.add(selector{s.key(t, t.GetPrefix()), true}, slot{target: t})
		}
		for _, n := range t.names {
			s.slots.add(selector{key: s.key(t, n.stored)}, slotOf(t, n))
		}
	}
	selectors := make([]selector, 0, len(s.slots.values))
	for sel := range s.slots.values {
		selectors = append(selectors, sel)
	}
	return selectors
}

// follow sends what arrives in the inbox. It returns nil when the feed has dropped the subscription.
func (s *subscription) follow(ctx context.Context, m *member, epochEnded <-chan struct{}) error {
	idle := time.NewTimer(s.untilHeartbeat())
	defer idle.Stop()
	var spare []*change
	for due := false; ; {
		// The inbox has every change up to a revision that was read before it.
		revision := m.run.revision.Load()
		mail := s.inbox.take(spare)
		if err := s.checkSecrets(); err != nil {
			return err
		}
		if err := s.deliver(&mail); err != nil || mail.dropped {
			return err
		}
		spare, s.at = mail.changes, max(s.at, revision)
		if due { // at least once per heartbeat interval, even if the stream is busy
			if err := s.sendSourceAges(ctx); err != nil {
				return err
			}
			if err := s.beat(); err != nil {
				return err
			}
			idle.Reset(s.untilHeartbeat())
		}
		select {
		case <-s.inbox.ready:
			due = false
		case <-idle.C:
			due = true
		case <-epochEnded:
			return reopen("the region has started a new incarnation")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *subscription) deliver(m *mail) error {
	defer clear(m.changes)
	for _, c := range m.changes {
		if c.Position.Revision <= s.at {
			continue
		}
		if err := s.sendChange(c); err != nil {
			return err
		}
		s.at = c.Position.Revision
	}
	if len(m.services) == 0 || m.err != nil {
		return m.err
	}
	b := s.newBatch(s.out.send)
	for t, r := range m.services {
		s.writeService(b, t, r)
	}
	return b.finish(s.at)
}

func (s *subscription) untilHeartbeat() time.Duration { return s.heartbeat - time.Since(s.out.last) }

// beat sends a heartbeat if one is due.
func (s *subscription) beat() error {
	if s.untilHeartbeat() > 0 {
		return nil
	}
	return s.newBatch(s.out.send).finish(s.at)
}
