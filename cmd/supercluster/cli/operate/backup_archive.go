package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/region"
	"supercluster/region/archive"
	"supercluster/region/backup"
)

// spanText is what is printed of a scheduled full backup with its changes.
type spanText struct {
	Region        string    `json:"region"`
	Schedule      string    `json:"schedule"`
	Chain         string    `json:"chain"`
	From          time.Time `json:"from"`
	Until         time.Time `json:"until"`
	FromRevision  uint64    `json:"from_revision"`
	UntilRevision uint64    `json:"until_revision"`
	Files         int       `json:"files"`
	Encrypted     bool      `json:"encrypted"`
}

func describeSpan(s archive.Span, at *BackupLocation) backupText {
	f := s.Files[0]
	b := backupText{File: f.Name(), State: "whole", Span: &spanText{f.Region, f.Schedule, f.Chain, f.Time, s.Until, f.Revision, s.End().Revision, len(s.Files), f.Encrypted}}
	b.Group = backup.OfGroup(f.Region, f.RegionID)
	for _, f := range s.Files {
		b.Size += f.Size
	}
	if err := at.lostAfter(s); err != nil {
		b.State, b.Error = "later changes lost", errtext.Of(err)
	}
	return b
}

// lostAfter fails if a file that follows a span is missing.
func (l *BackupLocation) lostAfter(s archive.Span) error {
	full := s.Files[0]
	sameSchedule := func(f archive.File) bool { return f.RegionID == full.RegionID && f.Schedule == full.Schedule }
	missing := slices.DeleteFunc(slices.Clone(l.Missing), func(p archive.Position) bool { return !sameSchedule(archive.File(p)) })
	if slices.ContainsFunc(l.Scheduled, func(f archive.File) bool { return f.Full() && sameSchedule(f) && f.Time.After(full.Time) }) {
		missing = nil // the span of that backup reports them
	}
	return cmp.Or(s.Gap(l.Scheduled), s.Reaches(missing))
}

// spanTable lists scheduled backups.
func spanTable(all []backupText) *cli.Table {
	const layout = "2006-01-02T15:04:05.000Z"
	t := &cli.Table{Header: []string{"REGION", "SCHEDULE", "CHAIN", "FROM", "UNTIL", "REVISIONS", "FILES", "SIZE", "STATE"}}
	for _, b := range all {
		s := b.Span
		t.Add(s.Region, s.Schedule, s.Chain, s.From.Format(layout), s.Until.Format(layout), fmt.Sprintf("%d-%d", s.FromRevision, s.UntilRevision),
			fmt.Sprint(s.Files), sizeText(uint64(b.Size)), b.State)
	}
	return t
}

// printBackups prints scheduled backups and single files, the latter as rows of t.
func printBackups(a *cli.App, scheduled, single []backupText, t *cli.Table) error {
	if a.Flags.Output == cli.OutputTable && slices.ContainsFunc(slices.Concat(scheduled, single), func(b backupText) bool { return b.Group }) {
		defer a.Remark("backups of `group-*` hold the surviving namespaces; restore them with `supercluster backup restore --group`")
	}
	if a.Flags.Output == cli.OutputTable && len(scheduled) > 0 {
		if err := a.PrintPlain(scheduled, spanTable(scheduled)); err != nil || len(single) == 0 {
			return err
		}
	}
	return a.PrintPlain(append(append([]backupText{}, scheduled...), single...), t)
}

// verifySpans replays every full backup of an archive with its changes.
func verifySpans(ctx context.Context, a *cli.App, source *BackupSource, at *BackupLocation) (all []backupText, wrong error) {
	spans := archive.Spans(at.Scheduled)
	if len(spans) == 0 {
		return nil, fault.New(fault.NotFound, "no full backup found").WithHint("specify the location in the schedule's `to` field")
	}
	for _, s := range spans {
		dir, err := os.MkdirTemp("", "supercluster-verify-")
		if err != nil {
			return all, backupFault(os.TempDir(), err)
		}
		replay := region.Replay{Files: source.Files(ctx, at.Archive, s), Progress: func(step string) { fmt.Fprintln(a.Err, step) }}
		err = errors.Join(replay.Merge(ctx, dir, io.Discard), os.RemoveAll(dir))
		b := describeSpan(s, at)
		switch {
		case fault.Is(err, fault.Corrupt):
			b.State, b.Error = "damaged", errtext.Of(err)
		case fault.Is(err, fault.Denied): // newer ones may be for this key
			b.State, b.Error = "not readable", errtext.Of(err)
		case err != nil:
			return all, err
		case b.Error == "":
			b.State = "verified"
		}
		all, wrong = append(all, b), errors.Join(wrong, err, at.lostAfter(s))
	}
	return all, cmp.Or(wrong, newestRestorable(at.Scheduled))
}

// newestRestorable fails if the newest changes of a schedule have lost their full backup, and so are in no span.
func newestRestorable(files []archive.File) error {
	bySchedule := map[string][]archive.File{}
	for _, f := range files {
		bySchedule[f.RegionID+f.Schedule] = append(bySchedule[f.RegionID+f.Schedule], f)
	}
	for _, own := range bySchedule {
		if _, err := archive.Plan(own, backup.Moment{}); err != nil {
			return fault.Wrap(fault.Corrupt, err, "the latest full backup of schedule %s in region %s is lost", own[0].Schedule, own[0].Region)
		}
	}
	return nil
}
