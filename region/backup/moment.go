package backup

import (
	"fmt"
	"time"
)

// Moment is the state to restore: that at a time or that at a data revision. The zero value is the newest one.
type Moment struct {
	Time     time.Time
	Revision uint64
}

// Newest reports whether the moment names neither a time nor a revision.
func (m Moment) Newest() bool { return m.Time.IsZero() && m.Revision == 0 }

// Before reports whether the moment is before a state of a time and a revision.
func (m Moment) Before(t time.Time, revision uint64) bool {
	return m.Revision != 0 && m.Revision < revision || !m.Time.IsZero() && m.Time.Before(t)
}

// String names the moment for people.
func (m Moment) String() string {
	switch {
	case m.Revision != 0:
		return fmt.Sprintf("revision %d", m.Revision)
	case m.Newest():
		return "the latest state"
	default:
		return m.Time.UTC().Format(time.RFC3339Nano)
	}
}
