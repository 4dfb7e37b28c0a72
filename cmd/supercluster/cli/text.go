package cli

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// HealthText returns the lowercase name of a health state.
func HealthText(h pb.Health) string {
	return strings.ToLower(strings.TrimPrefix(h.String(), "HEALTH_"))
}

// ProtocolText returns the lowercase name of a protocol. The default is http.
func ProtocolText(p pb.Protocol) string {
	if p == pb.Protocol_PROTOCOL_UNSPECIFIED {
		return "http"
	}
	return strings.ToLower(strings.TrimPrefix(p.String(), "PROTOCOL_"))
}

// FormatText returns the lowercase name of a config format. The default is text.
func FormatText(f pb.Format) string {
	if f == pb.Format_FORMAT_UNSPECIFIED {
		return "text"
	}
	return strings.ToLower(strings.TrimPrefix(f.String(), "FORMAT_"))
}

// AgeText formats a rounded duration, or a dash for nil.
func AgeText(d *durationpb.Duration) string {
	if d == nil {
		return "-"
	}
	return RoundDuration(d.AsDuration())
}

// RoundDuration formats a duration with a precision that suits its size.
func RoundDuration(d time.Duration) string {
	switch {
	case d >= time.Minute:
		return d.Round(time.Second).String()
	case d >= time.Second:
		return d.Round(100 * time.Millisecond).String()
	default:
		return d.Round(100 * time.Microsecond).String()
	}
}

// TimeText formats a time as RFC 3339 in UTC, or a dash if it is not set.
func TimeText(t *timestamppb.Timestamp) string {
	if t == nil || t.AsTime().Unix() == 0 {
		return "-"
	}
	return t.AsTime().UTC().Format(time.RFC3339)
}

// MapText formats a map as sorted, comma-separated KEY=VALUE pairs.
func MapText(m map[string]string) string {
	pairs := make([]string, 0, len(m))
	for k, v := range m {
		pairs = append(pairs, k+"="+v)
	}
	slices.Sort(pairs)
	return strings.Join(pairs, ",")
}

// CountText formats a count with a noun whose plural ends in s: "1 node", "3 nodes".
func CountText[N int | uint32 | uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// OrDash returns s, or a dash for an empty cell.
func OrDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

func kindText(k pb.Kind) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(k.String(), "KIND_")), "_", "-")
}

// HomeRevision returns the revision of the last change of a record in its home region.
func HomeRevision(r interface {
	GetMeta() *pb.Meta
	GetSource() *pb.Source
},
) uint64 {
	if r.GetSource().GetRevision() != 0 {
		return r.GetSource().GetRevision()
	}
	return r.GetMeta().GetModifyRevision()
}

// RevisionText formats HomeRevision for a table. An override has no revision in the home.
func RevisionText(r registry.Historic) string {
	if r.GetSource().GetOverrideExpires() != nil {
		return "override"
	}
	return fmt.Sprint(HomeRevision(r))
}

// WrittenAt formats the revision of a write, with the region if the write was forwarded.
func WrittenAt(h *pb.WriteHeader) string {
	if h.GetForwarded() {
		return fmt.Sprint(h.GetRevision()) + " of region " + h.GetRegion()
	}
	return fmt.Sprint(h.GetRevision())
}

// KindName returns the canonical name of a kind. An unknown name is returned as it is, because a
// newer server may support it.
func KindName(said string) string {
	if kind, err := registry.ResourceKind(said); err == nil {
		return kind.Name()
	}
	return said
}
