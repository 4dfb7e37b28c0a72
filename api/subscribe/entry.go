package subscribe

import (
	"strings"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
	"supercluster/federation/overrides"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/format"
)

// entryFor returns the entry of a record in a slot. It must not be changed.
func (s *Service) entryFor(in slot, rec *record.Record) *pb.TargetEntry {
	e := s.entries.get(rec, in.target.GetRaw())
	if in.alias == "" {
		return e
	}
	return &pb.TargetEntry{Name: in.alias, Revision: e.GetRevision(), Format: e.GetFormat(), Value: e.GetValue(), Error: e.GetError(), Override: e.Override}
}

// newEntry converts a record to an entry.
func newEntry(rec *record.Record, raw bool) *pb.TargetEntry {
	e := &pb.TargetEntry{Name: rec.Key.Name, Revision: rec.ModifyRevision, Format: "json"}
	if overrides.Is(rec) {
		e.Override = new(true)
	}
	var err error
	switch stored := format.OrText(pb.Format(rec.Attributes.Format)); {
	case rec.Key.Kind == record.KindSecret:
		return secretEntry(rec)
	case rec.Key.Kind == record.KindFlag:
		e.Value, err = flagJSON(rec)
	case (raw || stored == pb.Format_FORMAT_TEXT) && utf8.Valid(rec.Value):
		e.Format, e.Value = format.Name(stored), string(rec.Value)
	default:
		e.Value, err = format.ToJSON(stored, rec.Value)
	}
	if err != nil {
		e.Error = strings.ToValidUTF8(err.Error(), "?")
	}
	return e
}

// flagJSON returns the fields of a flag that evaluation needs.
func flagJSON(rec *record.Record) (string, error) {
	var event pb.Event
	if err := registry.FillEvent(&event, registry.NamespaceKey{}, rec); err != nil {
		return "", err
	}
	f := event.GetFlag()
	// JSON would drop an operator from a later release, and its rule would match too many contexts.
	if _, err := flags.Compile(f); err != nil {
		return "", err
	}
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(&pb.Flag{
		Name: rec.Key.Name, Variants: f.GetVariants(), DefaultVariant: f.GetDefaultVariant(), Rules: f.GetRules(), Disabled: f.GetDisabled(),
	})
	if err != nil {
		return "", err
	}
	return format.ToJSON(pb.Format_FORMAT_JSON, text) // protojson varies its white space between builds
}

// generationBytes is the size of each of the two generations of the entry cache.
const generationBytes = 16 << 20

// entryCache converts each version of a record once, however many subscriptions ask for it at the
// same time. When the young generation is full, it replaces the old one.
type entryCache struct {
	mu         sync.Mutex
	young, old map[version]*cachedEntry
	bytes      int
}

type version struct {
	key      record.Key
	revision uint64
	raw      bool
}

type cachedEntry struct {
	once  sync.Once
	entry *pb.TargetEntry
}

// cacheOverhead is about the memory that a cached entry takes apart from its name and value.
const cacheOverhead = 384

func (c *entryCache) get(rec *record.Record, raw bool) *pb.TargetEntry {
	key := version{rec.Key, rec.ModifyRevision, raw}
	c.mu.Lock()
	cached, young := c.young[key]
	if !young {
		if cached = c.old[key]; cached == nil {
			cached = &cachedEntry{}
		}
		if c.young == nil || c.bytes >= generationBytes {
			c.young, c.old, c.bytes = map[version]*cachedEntry{}, c.young, 0
		}
		c.young[key] = cached
	}
	c.mu.Unlock()
	cached.once.Do(func() { cached.entry = newEntry(rec, raw) })
	if !young { // the size is known only now, since aliases can make a value much larger
		c.mu.Lock()
		c.bytes += cacheOverhead + len(cached.entry.GetName()) + len(cached.entry.GetValue())
		c.mu.Unlock()
	}
	return cached.entry
}
