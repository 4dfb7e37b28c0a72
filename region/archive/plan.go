package archive

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/backup"
)

// Span is a full backup and the changes that continue it without a gap. Every moment from the backup's time to Until can be restored.
type Span struct {
	Files []File
	Until time.Time
}

// End returns the last file.
func (s Span) End() File { return s.Files[len(s.Files)-1] }

// reaches reports whether a span has a moment that is not before its full backup.
func (s Span) reaches(m backup.Moment) bool {
	return m.Revision != 0 && s.End().Revision >= m.Revision || !m.Time.IsZero() && !s.Until.Before(m.Time)
}

// follow continues a full backup until it reaches a moment, or as far as possible. byIndex is ordered by the last entry, since the clocks of
// successive leaders may differ.
func follow(byIndex []File, full File, m backup.Moment) Span {
	s := Span{Files: []File{full}, Until: full.Time}
	for _, f := range byIndex {
		if f.Chain != full.Chain || s.reaches(m) {
			continue
		}
		if at := s.End().Last.Index; !f.Full() && f.After <= at && at < f.Last.Index {
			s.Files = append(s.Files, f)
		}
		if f.Last.Index == s.End().Last.Index && f.Time.After(s.Until) {
			s.Until = f.Time
		}
	}
	return s
}

func sortedByIndex(files []File) []File {
	return slices.SortedStableFunc(slices.Values(files), func(x, y File) int {
		return cmp.Or(cmp.Compare(x.Last.Index, y.Last.Index), cmp.Compare(y.After, x.After))
	})
}

// Spans returns a span for each full backup, up to the next one of its chain. Files are as List returns them.
func Spans(files []File) (all []Span) {
	byIndex, next := sortedByIndex(files), map[string]time.Time{}
	for _, f := range slices.Backward(files) {
		if f.Full() {
			all = append(all, follow(byIndex, f, backup.Moment{Time: next[f.Chain]}))
			next[f.Chain] = f.Time
		}
	}
	slices.Reverse(all)
	return all
}

// Gap returns an error if the chain has changes after the end of a span, and none that continue it.
func (s Span) Gap(files []File) error {
	end, later := s.End(), false
	for _, f := range files {
		if f.Chain == end.Chain && !f.Full() && f.Last.Index > end.Last.Index {
			if f.After <= end.Last.Index {
				return nil
			}
			later = true
		}
	}
	if !later {
		return nil
	}
	return fault.New(fault.Corrupt, "the incremental backup after %s is missing", s.end()).
		WithHint("restore up to the gap with --revision %d, or restore a point in time after the next full backup", end.Revision)
}

func (s Span) end() string { return moment(s.Until, s.End().Revision) }

func moment(t time.Time, revision uint64) string {
	return fmt.Sprintf("%s, revision %d", t.Format(time.RFC3339Nano), revision)
}

// Plan returns the files that restore a moment, from those of one region as List returns them. If several chains have the moment, the one with the
// newest full backup counts. It never settles for an older state than the one asked for.
func Plan(files []File, m backup.Moment) (Span, error) {
	first := slices.IndexFunc(files, File.Full)
	if first < 0 {
		return Span{}, fault.New(fault.NotFound, "no full backup found").WithHint("run `supercluster backup ls` to list the backups in a directory or bucket")
	}
	byIndex, newest := sortedByIndex(files), files[len(files)-1]
	var nearest Span
	for _, f := range slices.Backward(files) {
		if !f.Full() || m.Before(f.Time, f.Revision) {
			continue
		}
		s := follow(byIndex, f, m)
		switch {
		case m.Newest() && f.Chain == newest.Chain:
			return s, s.Gap(files)
		case s.reaches(m):
			return s, nil
		case m.Revision != 0 && s.Gap(files) != nil && slices.ContainsFunc(files, func(g File) bool { return g.Chain == f.Chain && g.Revision >= m.Revision }):
			return Span{}, s.Gap(files) // an older chain may have another history under the same revision
		case s.Until.After(nearest.Until):
			nearest = s
		}
	}
	if nearest.Files == nil {
		return Span{}, fault.New(fault.NotFound, "%s is before the first backup, taken at %s", m, moment(files[first].Time, files[first].Revision)).
			WithHint("choose that point in time or a later one")
	}
	return Span{}, cmp.Or(nearest.Gap(files), unreached(m, nearest, newest))
}

func unreached(m backup.Moment, nearest Span, newest File) error {
	if !m.Newest() && !newest.Time.After(nearest.Until) {
		return fault.New(fault.NotFound, "%s is after the last backup, which ends at %s", m, nearest.end()).
			WithHint("omit --at and --revision to restore the latest state; no backup file is written while nothing changes")
	}
	return fault.New(fault.NotFound, "no backup covers %s: the preceding backups end at %s", m, nearest.end()).
		WithHint("restore that point in time with --at, or run `supercluster backup ls` to find later backups")
}

// Expired returns the files of one schedule that are no longer kept. The newest keep full backups stay, and so do all since a time:
// the extra backups of a node that keeps restarting must not push out the older ones.
func Expired(files []File, keep int, since time.Time) []File {
	var changes, full []File
	oldest := map[string]uint64{} // by chain, the index of the oldest full backup that stays
	for _, f := range slices.Backward(files) {
		if !f.Full() {
			continue
		}
		if keep--; keep >= 0 || f.Time.After(since) {
			oldest[f.Chain] = f.Last.Index
		} else {
			full = append(full, f)
		}
	}
	for _, f := range files {
		if index, kept := oldest[f.Chain]; !f.Full() && (!kept || f.Last.Index <= index) {
			changes = append(changes, f)
		}
	}
	return append(full, changes...)
}
