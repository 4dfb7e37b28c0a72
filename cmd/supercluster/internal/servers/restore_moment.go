package servers

import (
	"cmp"
	"encoding/hex"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli/operate"
	"supercluster/internal/base/fault"
	"supercluster/region"
	"supercluster/region/archive"
	"supercluster/region/backup"
	"supercluster/region/record"
)

// maxAhead is how far the clock of a node that made a backup may be ahead of this machine's.
const maxAhead = time.Minute

// restoreChoice has the flags that choose the state to restore.
type restoreChoice struct {
	source    *operate.BackupSource
	at, chain string
	revision  uint64
}

func restoreChoiceFlags(cmd *cobra.Command) *restoreChoice {
	c := &restoreChoice{source: operate.BackupSourceFlags(cmd, os.Getenv, true)}
	cmd.Flags().StringVar(&c.at, "at", "", "restore the state at this time, such as 2026-05-01T10:00:00Z")
	cmd.Flags().Uint64Var(&c.revision, "revision", 0, "restore the state at this revision")
	cmd.Flags().StringVar(&c.chain, "chain", "", "use only this backup chain, as listed by backup ls")
	return c
}

func (c *restoreChoice) moment(cmd *cobra.Command) (m backup.Moment, err error) {
	at, revision := cmd.Flags().Changed("at"), cmd.Flags().Changed("revision")
	switch {
	case at && revision:
		return m, fault.Field("--at", "cannot be used with --revision")
	case revision && c.revision == 0:
		return m, fault.Field("--revision", "is 0; revisions start at 1")
	case !at:
		return backup.Moment{Revision: c.revision}, nil
	}
	if m.Time, err = time.Parse(time.RFC3339, c.at); err != nil || m.Time.IsZero() {
		return m, fault.Field("--at", "%q is not a valid time with a time zone, such as 2026-05-01T10:00:00Z", c.at)
	}
	return m, nil
}

// restore restores from one file, or from the backups in a folder or bucket.
func (c *restoreChoice) restore(cmd *cobra.Command, from, credentials string, cfg region.RestoreConfig) (restored region.Restored, err error) {
	ctx := cmd.Context()
	moment, err := c.moment(cmd)
	if err = cmp.Or(err, c.source.Prepare(cmd, from)); err != nil {
		return restored, err
	}
	c.source.Access.File = cmp.Or(c.source.Access.File, credentials)
	at, err := c.source.Locate(ctx, from)
	if err != nil {
		return restored, err
	}
	defer at.Close()
	if err := at.CheckHasBackups(); err != nil {
		return restored, err
	}
	at.Missing = slices.DeleteFunc(at.Missing, func(p archive.Position) bool {
		return !ofRegion(&cfg, p.Region, p.RegionID) || c.chain != "" && p.Chain != c.chain
	})
	if moment.Newest() && c.chain == "" {
		switch single, err := newestSingle(at, &cfg); {
		case err != nil:
			return restored, err
		case single != nil:
			return restoreSingle(ctx, single, cfg)
		}
	} else if len(at.Scheduled) == 0 {
		return restored, fault.New(fault.Invalid, "%s is not a directory of scheduled backups, which --at, --revision and --chain require", from).
			WithHint("specify the location in the schedule's `to` field")
	}
	span, err := c.completePlan(at, &cfg, moment)
	if err != nil {
		return restored, err
	}
	files := c.source.Files(ctx, at.Archive, span)
	if moment.Newest() {
		if err := requirePosition(at.Positions, span.End(), files[len(files)-1]); err != nil {
			return restored, err
		}
	}
	return region.RestoreReplay(ctx, cfg, region.Replay{Files: files, Moment: moment, Progress: cfg.Progress})
}

// requirePosition fails if nothing shows that a file is the newest of its schedule, although its server has stored a position.
func requirePosition(positions []archive.Position, end archive.File, file region.BackupFile) error {
	if slices.ContainsFunc(positions, func(p archive.Position) bool { return p.RegionID == end.RegionID && p.Schedule == end.Schedule }) {
		return nil
	}
	content, err := file.Open()
	if err != nil {
		return err
	}
	defer content.Close()
	header, err := backup.ReadHeader(content)
	if err != nil || header.FeatureLevel < record.LevelSafeDefaults {
		return err
	}
	return fault.New(fault.Corrupt, "the *.position file of schedule %s is missing, so later backups may be missing too", end.Schedule).
		WithHint("put the file back, or restore what is there with --revision %d", end.Revision)
}

// completePlan is plan, but reports a missing newest file if the moment lies beyond the files that remain.
func (c *restoreChoice) completePlan(at *operate.BackupLocation, cfg *region.RestoreConfig, m backup.Moment) (archive.Span, error) {
	span, err := c.plan(slices.Clone(at.Scheduled), cfg, m)
	if err == nil && m.Newest() {
		return span, span.Reaches(at.Missing)
	}
	if !fault.Is(err, fault.NotFound) {
		return span, err
	}
	newest, newestErr := c.plan(at.Scheduled, cfg, backup.Moment{})
	if newestErr != nil || m.Before(newest.Until, newest.End().Revision) {
		return span, err
	}
	return span, cmp.Or(newest.Reaches(at.Missing), err)
}

// ofRegion reports whether a backup is of the configured region. id has at least 8 hex digits.
func ofRegion(cfg *region.RestoreConfig, name, id string) bool {
	if cfg.ID != [16]byte{} {
		return strings.HasPrefix(hex.EncodeToString(cfg.ID[:]), id)
	}
	return name == cfg.Region
}

// plan chooses among the files of the configured region: by its id if it has an identity, else by its name.
func (c *restoreChoice) plan(files []archive.File, cfg *region.RestoreConfig, m backup.Moment) (archive.Span, error) {
	files = slices.DeleteFunc(files, func(f archive.File) bool {
		return !ofRegion(cfg, f.Region, f.RegionID) || c.chain != "" && f.Chain != c.chain
	})
	switch {
	case len(files) == 0:
		return archive.Span{}, fault.New(fault.NotFound, "no matching backup of region %s found", cfg.Region).
			WithHint("`supercluster backup ls` lists the available regions and chains; identity.dir must contain the identity of that region")
	case slices.ContainsFunc(files, func(f archive.File) bool { return f.RegionID != files[0].RegionID }):
		return archive.Span{}, fault.New(fault.Conflict, "found backups of multiple regions named %s", cfg.Region).
			WithHint("select one with --chain; `supercluster backup ls` lists the chains")
	case m.Newest() && time.Until(files[len(files)-1].Time) > maxAhead && slices.ContainsFunc(files, func(f archive.File) bool { return f.Chain != files[0].Chain }):
		return archive.Span{}, fault.New(fault.Conflict, "%s is dated in the future, so the latest chain cannot be determined", files[len(files)-1].Name()).
			WithHint("check this machine's clock, or select a chain with --chain; `supercluster backup ls` lists the chains")
	}
	return archive.Plan(files, m)
}
