package keyspace

import (
	"context"
	"slices"

	"supercluster/region/record"
	"supercluster/registry/access"
)

// Observe calls fn with the first holder of a lock, and again whenever the holder or its value changes,
// until ctx ends or fn fails. It skips changes only if they are compacted before fn has taken them.
func (s Space) Observe(ctx context.Context, name string, fn func(holder *record.Record, revision uint64) error) error {
	if err := s.allow(access.VerbWatch, Prefix(name+"/")); err != nil {
		return err
	}
	at, err := s.lockPlace(ctx, name)
	if err != nil {
		return err
	}
	var reported record.Record
	report := func(l *Lock) error {
		if len(l.Queue) == 0 || l.Queue[0].ModifyRevision == reported.ModifyRevision && l.Queue[0].Key == reported.Key {
			return nil
		}
		reported = l.Queue[0]
		return fn(&reported, l.Revision)
	}
	for err == nil {
		var l Lock
		if l, err = s.keys.lock(ctx, at, name, false); err == nil {
			err = s.followLock(ctx, at, &l, report)
		}
	}
	return err
}

// followLock calls fn with a lock, and again after each revision that changes it. It returns nil if the
// next revision has been compacted.
func (s Space) followLock(ctx context.Context, at place, l *Lock, fn func(*Lock) error) error {
	stream := s.openStream(at)
	defer stream.Close()
	err := stream.add(Watch{Span: Prefix(l.Name + "/"), Start: l.Revision + 1})
	if err == nil {
		err = fn(l)
	}
	for err == nil {
		var messages []Message
		messages, err = stream.Next(ctx)
		for _, m := range messages {
			if m.Type == Canceled {
				return err
			}
			for i := 0; i < len(m.Events) && err == nil; i++ {
				if l.apply(&m.Events[i].Event); i == len(m.Events)-1 || m.Events[i+1].Record.ModifyRevision > l.Revision {
					err = fn(l)
				}
			}
		}
	}
	return err
}

// apply updates the queue with the change of a key.
func (l *Lock) apply(e *record.Event) {
	rec := &e.Record
	l.Revision = rec.ModifyRevision
	l.Queue = slices.DeleteFunc(l.Queue, func(r record.Record) bool { return r.Key.Name == rec.Key.Name })
	if name, contends := record.LockOf(rec.Key.Name, rec.Lease); e.Type != record.EventPut || !contends || name != l.Name {
		return
	}
	i := len(l.Queue)
	for i > 0 && (l.Queue[i-1].CreateRevision > rec.CreateRevision || l.Queue[i-1].CreateRevision == rec.CreateRevision && l.Queue[i-1].Key.Name > rec.Key.Name) {
		i--
	}
	l.Queue = slices.Insert(l.Queue, i, *rec)
}
