package state

import (
	"bytes"

	"supercluster/region/record"
)

// deferral keeps the copies of placed records visible after they have left a channel, until the
// leader hides them. It lets a region catch up with homes that have exchanged placements, where each
// channel removes records whose successors are in the other.
//
// A mark can outlive its copy. Hiding then changes nothing, because planShown finds a record of
// another region, or one that a channel carries again.
type deferral struct{ *machine }

// keep marks a copy that an import is about to hide, and reports whether it did.
func (m deferral) keep(in *inbound, s *shownChange) (bool, error) {
	if !in.defers || s.deleted || s.feed.Regional {
		return false, nil
	}
	c := record.AppendDeferredCopy(nil, &record.DeferredCopy{Tenant: s.key.Tenant, Namespace: s.key.Namespace, Key: s.feed})
	if len(c) > record.MaxDeferredBytes {
		return false, nil
	}
	in.state.Deferred = true
	return true, m.kv.Set(append(record.AppendDeferredPrefix(nil, in.alias, in.channel), c...), []byte{1})
}

// hide treats the listed copies as if they had just left their channel. It skips those without a mark,
// and leaves retained records as they are.
func (m deferral) hide(in *inbound, copies [][]byte) error {
	prefix := record.AppendDeferredPrefix(nil, in.alias, in.channel)
	for _, encoded := range copies {
		key := append(bytes.Clone(prefix), encoded...)
		if _, found, err := m.kv.Get(key); err != nil {
			return err
		} else if !found {
			continue
		}
		c, err := record.DecodeDeferredCopy(encoded)
		if err != nil {
			return err
		}
		if err := m.kv.Delete(key); err != nil {
			return err
		}
		local := localKey(in, &c.Key, &record.Imported{Tenant: c.Tenant, Namespace: c.Namespace})
		if retained, err := ReadRetention(m.kv, local); err != nil {
			return err
		} else if retained.Alias == 0 {
			in.shown = append(in.shown, shownChange{key: local, feed: c.Key})
		}
	}
	left, err := m.kv.Scan(prefix, record.PrefixSuccessor(bytes.Clone(prefix)), false)
	if err != nil {
		return err
	}
	in.state.Deferred = left.Next()
	if err := left.Close(); err != nil {
		return err
	}
	if err := m.setFeedState(in.alias, in.channel, &in.state); err != nil {
		return err
	}
	return m.commitShown(in, record.Writer{Time: m.entry.Time}, record.Trace{}, in.state.Revision)
}

// EachDeferred calls fn for the deferred copies of an imported channel, ordered by namespace.
func EachDeferred(r Reader, alias, channel uint32, fn func(*record.DeferredCopy) error) error {
	prefix := record.AppendDeferredPrefix(nil, alias, channel)
	return scan(r, prefix, record.PrefixSuccessor(bytes.Clone(prefix)), func(key, _ []byte) error {
		c, err := record.DecodeDeferredCopy(key[len(prefix):])
		if err != nil {
			return err
		}
		return fn(&c)
	})
}
