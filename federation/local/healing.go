package local

import (
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

// HealingKey is the key of the report of the last healing.
func HealingKey() record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: "healing"}
}

// StoredHealing returns that report, or nil if it is missing or damaged.
func StoredHealing(r state.Reader) (*pb.Healing, error) {
	rec, found, err := state.Get(r, HealingKey(), 0)
	report := &pb.Healing{}
	if err != nil || !found || proto.Unmarshal(rec.Value, report) != nil {
		return nil, err
	}
	return report, nil
}

// WithMark appends the mark of a record's owner or set to the message of a writer. A mark starts with "[".
// The result is a stored format, which Recovers reads.
func WithMark(w record.Writer, mark string) record.Writer {
	if mark != "" {
		w.Message += " " + mark
	}
	return w
}

// Recovers is like Writer.Recovers, but also accepts the mark of a record's owner or set, which healing keeps in the message.
func Recovers(w record.Writer) bool {
	w.Message, _, _ = strings.Cut(w.Message, " [")
	return w.Recovers()
}
