package xds

import (
	"slices"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/xds/resources"
)

// secretUser is a listener or cluster that names a secret.
type secretUser struct {
	typ resources.Type
	*entry
}

// nameSecrets sets the secrets that a listener or cluster names. One that nobody names is dropped.
func (p *publication) nameSecrets(t resources.Type, e *entry, secrets []*resources.Resource) {
	before, user := e.secrets, secretUser{t, e}
	e.secrets = secretNames(secrets)
	if t == resources.Listener {
		p.unsettleSlots(e)
	}
	for _, s := range secrets {
		if users := p.tenant.secretUsers[s.Name]; !slices.Contains(users, user) {
			p.tenant.secretUsers[s.Name] = append(users, user)
		}
		if s.Message != nil {
			p.put(put{typ: resources.Secret, res: s})
		}
	}
	if slices.Equal(before, e.secrets) {
		return
	}
	kept := slices.Sorted(slices.Values(e.secrets))
	for _, name := range before {
		if _, found := slices.BinarySearch(kept, name); found {
			continue
		}
		e.good.Store(nil) // the version before may need the secret
		users := p.tenant.secretUsers[name]
		if at := slices.Index(users, user); at >= 0 {
			users = slices.Delete(users, at, at+1)
		}
		if p.tenant.secretUsers[name] = users; len(users) == 0 {
			delete(p.tenant.secretUsers, name)
			p.drop(drop{resources.Secret, name})
		}
	}
}

// secretNames returns the distinct names of some secrets, in their order.
func secretNames(secrets []*resources.Resource) (names []string) {
	for _, s := range secrets {
		if resources.AutomaticHost(s.Name) != "" || !slices.Contains(names, s.Name) { // the many automatic ones are distinct
			names = append(names, s.Name)
		}
	}
	return names
}

// unsettleSlots makes the proxies with a listener compare its slots with its certificates.
func (p *publication) unsettleSlots(listener *entry) {
	for _, set := range listener.wildcards {
		for sub := range set.subscribers {
			sub.owner.slotsUnsettled = true
			p.trace(&sub.owner.subscriptions[resources.Secret])
			p.touch(sub.owner)
		}
	}
}

// sees reports whether one of the client's own listeners or clusters names a secret. Others get none, also if they know
// its name.
func (s *subscriber) sees(secret *entry) bool {
	if resources.IsMeshSecret(secret.name) {
		return s.client.identity.has(secret.name)
	}
	return slices.ContainsFunc(s.tenant.secretUsers[secret.name], func(u secretUser) bool {
		if s.gateway != nil && !resources.HasFiles(secret.name) && !s.gateway.admits(s.client) {
			return false // who may be the gateway may have changed since the client came
		}
		if u.typ == resources.Listener {
			return s.wildcards[u.typ].has(u.entry)
		}
		return s.subscriptions[u.typ].wants(u.entry)
	})
}

// resendSecrets sends the secrets of new and changed listeners or clusters again, which wait for them.
func (s *session) resendSecrets(users []*entry) {
	secrets := &s.subscriptions[resources.Secret]
	for _, u := range users {
		for _, name := range u.secrets {
			if resources.AutomaticHost(name) != "" && (s.client.dialect.Builtin || !s.client.dialect.NamedSecrets) {
				break // these come last, and the proxy keeps them when their listener changes
			}
			if e := s.tenant.tables[resources.Secret].entries[name]; e != nil && secrets.names(e) {
				secrets.force(e)
			}
		}
	}
}

// reread marks the secrets whose files the client has to read again now. Envoy sees by itself when a file is moved into their
// folder, but not when one is written in place or a link is made anew, as certbot does, or when a missing one is there. It returns when to call it next; zero is after the
// next wake.
func (s *session) reread(now time.Time) (next time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	secrets := &s.subscriptions[resources.Secret]
	if !secrets.requested || secrets.pending {
		return next
	}
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	secrets.eachNamed(func(e *entry) {
		if !resources.HasFiles(e.name) || !secrets.available(e) {
			return
		}
		at := s.readAt.Add(s.limits.Reread)
		if r, ok := secrets.rejected[e]; ok {
			at = r.at.Add(s.limits.Retry)
		}
		if !now.Before(at) {
			secrets.force(e)
		} else if next.IsZero() || at.Before(next) {
			next = at
		}
	})
	all := !now.Before(s.readAt.Add(s.limits.Reread))
	if all {
		s.readAt = now
	}
	return lifecycle.Earliest(next, s.slots.reread(now, s.readAt, all))
}

// stillMissing reports whether a client rejects a secret again for the reason of the last time.
func (sub *subscription) stillMissing(sent []sentEntry, text string) bool {
	if sub.typ != resources.Secret || len(sent) != 1 {
		return false
	}
	sub.retries = 0 // the bad one is found
	before, ok := sub.rejected[sent[0].entry]
	return ok && before.text == printable(text, maxNACKText)
}

// secretFor returns the form of a secret to send now.
func (s *session) secretFor(e *entry) *encoded {
	if resources.IsMeshSecret(e.name) {
		return s.client.identity.secret(e.name).send()
	}
	if !resources.HasFiles(e.name) {
		return e.served()
	}
	r, err := resources.Reread(e.res.message, s.subscriptions[resources.Secret].sentAt)
	if err != nil {
		return e.res // it was valid before, and is still with another folder
	}
	return encodedOf(r)
}
