package client

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// selector is a target of a subscription without its position, in the form of the cache file.
type selector struct {
	Kind         string   `json:"kind"`
	Names        []string `json:"names,omitempty"`
	Prefix       string   `json:"prefix,omitempty"`
	Raw          bool     `json:"raw,omitempty"`
	ExpandRegion bool     `json:"expand_region,omitempty"`
	Port         string   `json:"port,omitempty"`
	Tag          string   `json:"tag,omitempty"`
	Zone         string   `json:"zone,omitempty"`
}

// key is equal for selectors that select the same records.
func (s *selector) key() string {
	text, _ := json.Marshal(s) // strings and booleans always have a JSON form
	return string(text)
}

// cacheable reports whether the target may be saved in the cache file, or loaded from it.
func (s *selector) cacheable() bool { return s.Kind != secretKind }

func (s *selector) String() string {
	if len(s.Names) == 0 {
		return fmt.Sprintf("%s prefix %q", s.Kind, s.Prefix)
	}
	return fmt.Sprintf("%s %q", s.Kind, strings.Join(s.Names, ", "))
}

func (s *selector) request(at position) *pb.SubscribeTarget {
	return &pb.SubscribeTarget{
		Kind: s.Kind, Names: s.Names, Prefix: s.Prefix, Raw: s.Raw, ExpandRegion: s.ExpandRegion,
		Port: s.Port, Tag: s.Tag, Zone: s.Zone, Epoch: at.epoch, Revision: at.revision,
	}
}

// rejection converts the reason why a server does not serve the target.
func (s *selector) rejection(e *pb.TargetError) error {
	kind, _ := fault.KindNamed(e.GetKind()) // an unknown kind is Internal
	return &fault.Error{Kind: kind, Message: fmt.Sprintf("cannot watch %s: %s", s, e.GetMessage()), Hint: e.GetHint()}
}

// position is the point in the history of a region up to which a copy is complete.
type position struct {
	epoch    string
	revision uint64
	// confirmed is when the copy was last known to be current.
	confirmed time.Time
}

// undoneBy reports whether an update comes from a stale server that has not reached the position. A
// server that is up to date is always right, even at a lower revision.
func (p position) undoneBy(m *pb.SubscribeResponse, u *pb.TargetUpdate) bool {
	return stale(m) && u.GetError() == nil && m.GetEpoch() == p.epoch && max(m.GetRevision(), u.GetRevision()) < p.revision
}

// entries are the records of a target, by name. An entry is never modified.
type entries map[string]*pb.TargetEntry

// contents is the state of a target from which handles derive their values.
type contents struct {
	entries entries
	// revision is that of the last update.
	revision  uint64
	fromCache bool
}

// target is the client's copy of the records that a selector selects.
type target struct {
	selector selector
	key      string
	// saved is the position that the cache file had when the target was loaded.
	saved position

	// mu orders updates with the attachment of handles. It is held while values are decoded, and is
	// acquired before hub.mu.
	mu       sync.Mutex
	contents contents
	// changed lists the names that were updated since the last call of publish.
	changed []string
	// decodable holds the last entries that every handle accepted. It is nil without a cache file.
	decodable entries
	// withheld keeps the target out of the cache file until a StagedHandle first accepts its values.
	withheld bool
	// handles is modified with both mu and hub.mu held, so either lock is enough to read it.
	handles []*subscription

	// The following fields are guarded by hub.mu.
	users  int
	stored position
	// source, if set, is when the region last confirmed its copy of the records of another region.
	source time.Time
	// session, if set, is the stream that advances the target beyond stored.
	session   *session
	connected bool
	err       error
}

// position requires hub.mu. Deriving it from the session keeps the cost of a message independent of
// the number of targets.
func (t *target) position() position {
	at := t.stored
	if s := t.session; s != nil {
		if !s.position.confirmed.IsZero() {
			at.confirmed = s.position.confirmed
		}
		if at.epoch == s.position.epoch {
			at.revision = max(at.revision, s.position.revision)
		}
	}
	if !t.source.IsZero() && t.source.Before(at.confirmed) {
		at.confirmed = t.source
	}
	return at
}

// noteSource records the source age of an update, if it has one. It requires hub.mu.
func (t *target) noteSource(u *pb.TargetUpdate) {
	if ms := u.GetSourceAgeMs(); ms > 0 {
		t.source = time.Now().Add(-time.Duration(ms) * time.Millisecond)
	} else if u.SourceAgeMs != nil {
		t.source = time.Time{}
	}
}

// detach stops the session from advancing the target. It requires hub.mu.
func (t *target) detach() { t.stored, t.session = t.position(), nil }

// setConnection records whether the target receives updates. It requires hub.mu.
func (t *target) setConnection(err error) {
	t.connected, t.err = err == nil, err
	for _, s := range t.handles {
		s.notify()
	}
}

// apply changes the entries without publishing them. It requires t.mu.
func (t *target) apply(u *pb.TargetUpdate) {
	if u.GetReplace() {
		t.changed = slices.AppendSeq(t.changed, maps.Keys(t.contents.entries))
		t.contents.entries = make(entries, len(u.GetEntries()))
	}
	for _, e := range u.GetEntries() {
		t.changed = append(t.changed, e.GetName())
		if e.GetDeleted() {
			delete(t.contents.entries, e.GetName())
		} else {
			t.contents.entries[e.GetName()] = e
		}
	}
	t.contents.revision, t.contents.fromCache = cmp.Or(u.GetRevision(), t.contents.revision), false
}

// publish passes the applied changes to the handles. It requires t.mu.
func (t *target) publish() {
	for _, s := range t.handles {
		_ = s.view.update(&t.contents, t.changed) // only the first value can fail
	}
	t.keepDecodable(t.changed)
	if t.changed = t.changed[:0]; cap(t.changed) > 64 {
		t.changed = nil
	}
}

// keepDecodable copies the named entries to decodable, unless a handle rejects them. It requires
// t.mu.
func (t *target) keepDecodable(names []string) {
	if t.decodable == nil || len(t.handles) == 0 {
		return
	}
	if len(t.selector.Names) > 0 {
		names = t.selector.Names // a change to one layer can make another acceptable
	}
	for _, name := range names {
		e := t.contents.entries[name]
		if slices.ContainsFunc(t.handles, func(s *subscription) bool { return s.view.rejects(name) }) && !t.savesRejected(e, t.decodable[name]) {
			continue
		}
		if e != nil {
			t.decodable[name] = e
		} else {
			delete(t.decodable, name)
		}
	}
}

// savesRejected reports whether a rejected entry takes the place of old in the cache file. Without an
// earlier value, an entry that no handle could decode is saved, because it would otherwise look missing.
func (t *target) savesRejected(e, old *pb.TargetEntry) bool {
	if old != nil {
		return old.GetError() != ""
	}
	return e.GetError() != "" || t.selector.Kind == "flag"
}

// sameValue reports whether two entries, either of which may be nil, decode to the same value.
func sameValue(a, b *pb.TargetEntry) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.GetValue() == b.GetValue() && a.GetFormat() == b.GetFormat() && a.GetError() == b.GetError()
}
