package discovery

// set is a set whose zero value is empty. It frees its memory when it becomes empty, so that iterating
// over a set that once was large is cheap.
type set[K comparable] map[K]struct{}

func (s set[K]) has(k K) bool {
	_, ok := s[k]
	return ok
}

// add reports whether the element is new.
func (s *set[K]) add(k K) bool {
	if *s == nil {
		*s = set[K]{}
	}
	before := len(*s)
	(*s)[k] = struct{}{}
	return len(*s) > before
}

// remove reports whether the element was there.
func (s *set[K]) remove(k K) bool {
	had := s.has(k)
	if delete(*s, k); len(*s) == 0 {
		*s = nil
	}
	return had
}

// take empties the set and returns its elements.
func (s *set[K]) take() set[K] {
	all := *s
	*s = nil
	return all
}

// key names an instance within the namespace of a worker.
type key struct{ service, id string }

// keySet is a set of instances that can be listed by service. The zero value is empty.
type keySet struct {
	byService map[string]set[string]
	size      int
}

func (s *keySet) has(k key) bool { return s.byService[k.service].has(k.id) }

// put adds or removes an instance, and reports whether that changed the set.
func (s *keySet) put(k key, present bool) bool {
	if s.has(k) == present {
		return false
	}
	ids := s.byService[k.service]
	if present {
		ids.add(k.id)
		s.size++
	} else {
		ids.remove(k.id)
		s.size--
	}
	switch {
	case ids == nil:
		delete(s.byService, k.service)
	case s.byService == nil:
		s.byService = map[string]set[string]{k.service: ids}
	default:
		s.byService[k.service] = ids
	}
	return true
}

// all visits the instances in no particular order.
func (s *keySet) all(yield func(key) bool) {
	for service, ids := range s.byService {
		for id := range ids {
			if !yield(key{service, id}) {
				return
			}
		}
	}
}
