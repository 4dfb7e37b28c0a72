package xds

import "supercluster/xds/resources"

// move gives a session the same audience in another variant, without ending its stream. The client is sent what differs between the two,
// as after any other change. It returns the release of the audience that the session does not have afterwards.
func (s *session) move(to *audience) (release func(), err error) {
	s.placeMu.Lock()
	defer s.placeMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	if s.closed {
		return to.release, nil
	}
	var transfers [resources.Types]transfer
	for t := range transfers {
		transfers[t] = s.subscriptions[t].detach()
	}
	release, working := s.release, s.working
	s.audience = *to
	s.hostForms.reset()
	s.acceptance.judgements = nil
	s.slotsUnsettled = true
	s.cache.seq++
	s.working.takeOver(&s.subscriber, working)
	omitted := s.acceptance.omitted
	s.acceptance.omitted = map[*entry][]string{}
	for e, without := range omitted {
		if now := transfers[resources.VirtualHost].twin(e); now.exists {
			s.acceptance.omitted[now] = without
		}
	}
	for t := range transfers {
		if err := transfers[t].subscribe(); err != nil {
			return release, err
		}
		transfers[t].translate()
		transfers[t].markDifferences(s.inventory().lacksOf(&s.subscriptions[t], nil), &s.acceptance)
	}
	return release, nil
}

// transfer is a subscription on its way from one table to another.
type transfer struct {
	*subscription
	byName []string
	// before are the resources that it wanted in the old table.
	before map[string]formerEntry
}

// formerEntry is an entry of the old table, and whether the client has acknowledged any version of it.
type formerEntry struct {
	sentEntry
	acked bool
}

// eachWanted visits the existing resources that the client subscribes to, some of them twice.
func (sub *subscription) eachWanted(visit func(e *entry)) {
	if sub.wildcard {
		for _, e := range sub.owner.covered(sub.typ) {
			visit(e)
		}
	}
	sub.eachNamed(func(e *entry) {
		if e.exists {
			visit(e)
		}
	})
}

// detach takes a subscription out of its table.
func (sub *subscription) detach() transfer {
	s, t := sub.owner, transfer{subscription: sub, before: map[string]formerEntry{}}
	sub.eachWanted(func(e *entry) { t.before[e.name] = formerEntry{sentEntry{e, e.served()}, sub.has(e)} })
	s.unfollow(sub)
	sub.eachNamed(func(e *entry) {
		t.byName = append(t.byName, e.name)
		sub.unsubscribe(e)
		s.tenant.forget(sub.typ, e)
	})
	sub.have = idSet{}
	return t
}

// subscribe subscribes to the same in the new table.
func (t *transfer) subscribe() error {
	if t.wildcard {
		t.owner.follow(t.subscription)
	}
	for _, name := range t.byName {
		e, err := t.owner.tenant.entryFor(t.typ, name)
		if err != nil {
			return err
		}
		t.subscription.subscribe(e)
	}
	return nil
}

// twin returns the entry of the same name in the new table, or else one that is in no table, like an entry that was removed.
func (t *transfer) twin(e *entry) *entry {
	if now := t.owner.tenant.tables[t.typ].entries[e.name]; now != nil {
		return now
	}
	return &entry{name: e.name, res: e.res}
}

// translate replaces the entries in what is due, in flight and rejected.
func (t *transfer) translate() {
	for _, list := range [][]*entry{t.dirty.list, t.forced.list, t.gone.list} {
		for n, e := range list {
			list[n] = t.twin(e)
		}
	}
	for n, sent := range t.sentEntries {
		t.sentEntries[n].entry = t.twin(sent.entry)
	}
	t.movedNonce = t.nonce
	rejected := t.rejected
	t.rejected = map[*entry]rejectedEntry{}
	for e, r := range rejected {
		if now := t.twin(e); now.exists {
			t.rejected[now] = r
		}
	}
}

// markDifferences marks what the new table has in another version, or lacks. Endpoints and secrets go with what names them.
func (t *transfer) markDifferences(lacking []piece, a *acceptance) {
	s := t.owner
	unsettled := map[*entry]bool{}
	for _, p := range lacking {
		unsettled[p.entry] = true // nil stands for all
	}
	t.eachWanted(func(e *entry) {
		was, had := t.before[e.name]
		if was.acked {
			t.have.add(e.id)
		}
		if was.acked && e.earlier == nil && e.res.marks.Security != 0 {
			e.earlier = was.good.Load()
		}
		switch {
		case !had || was.version.version != e.served().version:
			t.dirty.add(e)
			t.dirtySeq = s.cache.seq
		case was.acked && !unsettled[e] && !unsettled[nil]:
			a.took(t.subscription, sentEntry{e, e.served()}) // a table that is new needs a version to hold back to
		}
	})
	if t.typ == resources.Endpoint || t.typ == resources.Secret {
		return
	}
	for _, name := range sortedKeys(t.before) {
		if now := t.twin(t.before[name].entry); !now.exists || !t.wants(now) {
			t.gone.add(now)
			t.goneSeq = s.cache.seq
			t.forgetAcked(now)
		}
	}
}
