package archive

import (
	"context"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/region/backup"
)

// A gap shows that a file is missing from the middle of a chain, but nothing follows the last one. A schedule therefore keeps an empty
// file whose name repeats the position of its newest backup.
const positionSuffix = ".position"

// Position is the newest file that a schedule has written, whether or not it still exists.
type Position File

func (p Position) name() string {
	f := File(p)
	f.Encrypted = false
	return strings.TrimSuffix(strings.TrimSuffix(f.Name(), backup.Suffix), backup.ChangesSuffix) + positionSuffix
}

// Position returns the position in the name of an entry, if it has one.
func (e Entry) Position() (Position, bool) {
	base, ok := strings.CutSuffix(e.Name, positionSuffix)
	if !ok {
		return Position{}, false
	}
	if f, ok := ParseName(base + backup.Suffix); ok {
		return Position(f), true
	}
	f, ok := ParseName(base + backup.ChangesSuffix)
	return Position(f), ok
}

// PutPosition stores a position.
func (a *Archive) PutPosition(ctx context.Context, p Position) error {
	return a.storage.put(ctx, p.name(), strings.NewReader(""))
}

// RemovePosition removes a position. One that is not there is no error.
func (a *Archive) RemovePosition(ctx context.Context, p Position) error {
	return a.storage.remove(ctx, p.name())
}

// Missing returns the positions whose file is not among files.
func Missing(positions []Position, files []File) []Position {
	return slices.DeleteFunc(slices.Clone(positions), func(p Position) bool {
		return slices.ContainsFunc(files, func(f File) bool { return f.Last == p.Last && Position(f).name() == p.name() })
	})
}

// Reaches fails if a span lacks writes of a file that is missing.
func (s Span) Reaches(missing []Position) error {
	end := s.End()
	for _, p := range missing {
		superseded := p.Last == end.Last || !p.Time.After(s.Until)
		if p.Chain == end.Chain {
			superseded = p.Last.Index <= end.Last.Index
		}
		if !superseded {
			return p.Lost(s.end()).WithHint("put the file back, or give up its writes with --revision %d", end.Revision)
		}
	}
	return nil
}

// Lost returns the error for a missing file. end says where the remaining backups end.
func (p Position) Lost(end string) *fault.Error {
	return fault.New(fault.Corrupt, "the newest file of schedule %s is missing: it reached %s, and the remaining backups end at %s",
		p.Schedule, moment(p.Time, p.Revision), end)
}
