package config

import (
	"bytes"
	"maps"
	"slices"

	"supercluster/xds/resources"
)

// subscription is what the proxy wants and has of one resource type.
type subscription struct {
	typ resources.Type
	// wildcard is set if it wants all resources. Otherwise users counts the references to each name.
	wildcard bool
	users    map[string]int
	// awaited are the wanted names about which no server has said anything yet.
	awaited map[string]bool
	// delivered is set once any server has sent a response.
	delivered bool
	have      map[string]*resource

	// requested is set once the current stream has had a request, and changed are the names that
	// have gained their first user or lost their last since then.
	requested bool
	changed   map[string]bool
}

func newSubscription(t resources.Type) *subscription {
	return &subscription{
		typ: t, wildcard: t == resources.Cluster || t == resources.Listener,
		users: map[string]int{}, awaited: map[string]bool{}, have: map[string]*resource{}, changed: map[string]bool{},
	}
}

// has reports whether the proxy has accepted a resource with the same content.
func (s *subscription) has(r *resource) bool {
	old := s.have[r.GetName()]
	return old.GetVersion() != "" && bytes.Equal(old.GetResource().GetValue(), r.GetResource().GetValue())
}

// request returns what the server has to be told, or nil.
func (s *subscription) request() *request {
	changed := s.changed
	if len(changed) > 0 {
		s.changed = map[string]bool{}
	}
	if !s.requested {
		return s.firstRequest()
	}
	if len(changed) == 0 {
		return nil
	}
	r := &request{TypeUrl: s.typ.URL()}
	for name := range changed {
		if s.users[name] > 0 {
			r.ResourceNamesSubscribe = append(r.ResourceNamesSubscribe, name)
		} else {
			r.ResourceNamesUnsubscribe = append(r.ResourceNamesUnsubscribe, name)
		}
	}
	return r
}

// firstRequest lists the versions that the proxy has, so that the server sends only the differences.
func (s *subscription) firstRequest() *request {
	if s.requested = s.wildcard || len(s.users) > 0; !s.requested {
		return nil
	}
	versions := make(map[string]string, len(s.have))
	for name, r := range s.have {
		versions[name] = r.GetVersion()
	}
	return &request{TypeUrl: s.typ.URL(), ResourceNamesSubscribe: slices.Collect(maps.Keys(s.users)), InitialResourceVersions: versions}
}

// key identifies a resource.
type key struct {
	typ  resources.Type
	name string
}

func keysOf(t resources.Type, names ...string) (all []key) {
	for _, name := range names {
		if name != "" {
			all = append(all, key{t, name})
		}
	}
	return all
}

// acquire subscribes to resources.
func (s *state) acquire(keys []key) {
	for _, k := range keys {
		sub := s.subs[k.typ]
		if sub.users[k.name]++; sub.users[k.name] == 1 {
			sub.changed[k.name], sub.awaited[k.name] = true, true
		}
	}
}

// release undoes acquire, and forgets the resources that have no other user.
func (s *state) release(keys []key) {
	for _, k := range keys {
		sub := s.subs[k.typ]
		if sub.users[k.name]--; sub.users[k.name] > 0 {
			continue
		}
		sub.changed[k.name] = true
		delete(sub.users, k.name)
		delete(sub.awaited, k.name)
		s.forget(k)
		if k.typ == resources.Secret {
			s.to.Certs.Remove(k.name)
		}
	}
}

// refer replaces the resources that a cluster or listener uses.
func (s *state) refer(from key, to []key) {
	s.acquire(to)
	s.release(s.references[from])
	if s.references[from] = to; len(to) == 0 {
		delete(s.references, from)
	}
}

func (s *state) awaits(keys []key) bool {
	return slices.ContainsFunc(keys, func(k key) bool { return s.subs[k.typ].awaited[k.name] })
}
