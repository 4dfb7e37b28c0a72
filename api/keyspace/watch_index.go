package keyspace

import "supercluster/region/record"

// watchers is a set.
type watchers map[*watcher]struct{}

// index finds the watchers of a key within one namespace. Single keys and prefixes are looked up. Other
// spans are rare, and each distinct one is tested.
type index struct {
	keys     map[string]watchers
	prefixes map[string]watchers
	// lengths counts the prefixes of each length.
	lengths map[int]int
	others  map[Span]watchers
}

func newIndex() *index {
	return &index{keys: map[string]watchers{}, prefixes: map[string]watchers{}, lengths: map[int]int{}, others: map[Span]watchers{}}
}

func (x *index) empty() bool { return len(x.keys)+len(x.prefixes)+len(x.others) == 0 }

func (x *index) add(w *watcher) {
	switch {
	case w.Single():
		join(x.keys, w.From, w)
	case w.To == record.PrefixEnd(w.From):
		join(x.prefixes, w.From, w)
		x.lengths[len(w.From)]++
	default:
		join(x.others, w.Span, w)
	}
}

func (x *index) remove(w *watcher) {
	switch {
	case w.Single():
		leave(x.keys, w.From, w)
	case w.To == record.PrefixEnd(w.From):
		leave(x.prefixes, w.From, w)
		if x.lengths[len(w.From)]--; x.lengths[len(w.From)] == 0 {
			delete(x.lengths, len(w.From))
		}
	default:
		leave(x.others, w.Span, w)
	}
}

func join[K comparable](sets map[K]watchers, k K, w *watcher) {
	if sets[k] == nil {
		sets[k] = watchers{}
	}
	sets[k][w] = struct{}{}
}

func leave[K comparable](sets map[K]watchers, k K, w *watcher) {
	if delete(sets[k], w); len(sets[k]) == 0 {
		delete(sets, k)
	}
}

// each calls fn with every watcher of a key.
func (x *index) each(key string, fn func(*watcher)) {
	for w := range x.keys[key] {
		fn(w)
	}
	for n := range x.lengths {
		if n > len(key) {
			continue
		}
		for w := range x.prefixes[key[:n]] {
			fn(w)
		}
	}
	for span, set := range x.others {
		if !span.Contains(key) {
			continue
		}
		for w := range set {
			fn(w)
		}
	}
}
