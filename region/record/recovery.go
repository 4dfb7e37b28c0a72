package record

import (
	"fmt"
	"strings"
)

// RecoveryWriter returns the writer of the changes with which a healing region takes its records
// and settings back from its peers.
func RecoveryWriter(time int64) Writer {
	return Writer{Time: time, Actor: "federation", Message: "recovered from a peer"}
}

// Recovers reports whether w is a RecoveryWriter.
func (w *Writer) Recovers() bool { return *w == RecoveryWriter(w.Time) }

// Registers reports whether the channels of a class carry registrations, which a healing region
// keeps accepting.
func (c Class) Registers() bool { return c == ClassEndpoints || c == ClassSummaries }

// Dropped identifies a version of another region's record that this region has set aside, because
// the record's home may no longer have it.
type Dropped struct {
	Record Key
	// Alias is the region that wrote the version, at Revision of Incarnation.
	Alias                 uint32
	Incarnation, Revision uint64
	// Channel is the channel whose new incarnation lacks the version, or 0 if an adopter lacks it.
	Channel uint32
}

// Key returns the key under which the version is kept. Its name extends that of a SupersededKey.
func (d *Dropped) Key() Key {
	k := SupersededKey(d.Record, d.Revision)
	k.Kind, k.Name = KindDropped, fmt.Sprintf("%s.%d.%d.%d", k.Name, d.Incarnation, d.Alias, d.Channel)
	return k
}

// DroppedOf reverses Dropped.Key. It returns false if the name is malformed.
func DroppedOf(k Key) (d Dropped, ok bool) {
	d.Record, ok = SupersededOf(k)
	_, numbers, _ := strings.Cut(k.Name[len(d.Record.Name):], ".")
	_, err := fmt.Sscanf(numbers, "%d.%d.%d.%d", &d.Revision, &d.Incarnation, &d.Alias, &d.Channel)
	return d, ok && err == nil
}
