package main

import (
	"cmp"
	"encoding/hex"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/fault"
	"supercluster/region"
	"supercluster/region/archive"
	"supercluster/region/backup"
)

// maxAhead is how far the clock of a node that made a backup may be ahead of this machine's.
const maxAhead = time.Minute

// restoreChoice has the flags that choose the state to restore.
type restoreChoice struct {
	source    *cli.BackupSource
	at, chain string
	revision  uint64
}

func restoreChoiceFlags(cmd *cobra.Command) *restoreChoice {
	c := &restoreChoice{source: cli.BackupSourceFlags(cmd, os.Getenv, true)}
	cmd.Flags().StringVar(&c.at, "at", "", "restore the state at this time, such as 2026-05-01T10:00:00Z")
	cmd.Flags().Uint64Var(&c.revision, "revision", 0, "restore the state at this revision")
	cmd.Flags().StringVar(&c.chain, "chain", "", "use only this chain of those that backup ls shows")
	return c
}

func (c *restoreChoice) moment(cmd *cobra.Command) (m backup.Moment, err error) {
	at, revision := cmd.Flags().Changed("at"), cmd.Flags().Changed("revision")
	switch {
	case at && revision:
		return m, fault.Field("--at", "and --revision exclude each other")
	case revision && c.revision == 0:
		return m, fault.Field("--revision", "is 0; revisions begin at 1")
	case !at:
		return backup.Moment{Revision: c.revision}, nil
	}
	if m.Time, err = time.Parse(time.RFC3339, c.at); err != nil || m.Time.IsZero() {
		return m, fault.Field("--at", "%q is no time with a zone, such as 2026-05-01T10:00:00Z", c.at)
	}
	return m, nil
}

// restore restores from one file, or from what schedules wrote to a folder or bucket.
func (c *restoreChoice) restore(cmd *cobra.Command, from, credentials string, cfg region.RestoreConfig) (restored region.Restored, err error) {
	ctx := cmd.Context()
	moment, err := c.moment(cmd)
	if err != nil {
		return restored, err
	}
	c.source.Access.File = cmp.Or(c.source.Access.File, credentials)
	scheduled, err := c.source.Scheduled(ctx, from, func(a *archive.Archive, files []archive.File) error {
		span, err := c.plan(files, &cfg, moment)
		if err == nil {
			restored, err = region.RestoreReplay(ctx, cfg, region.Replay{Files: c.source.Files(ctx, a, span), Moment: moment, Progress: cfg.Progress})
		}
		return err
	})
	switch {
	case scheduled:
		return restored, err
	case !moment.Newest() || c.chain != "":
		return restored, fault.New(fault.Invalid, "%s is no folder with scheduled backups, which --at, --revision and --chain need", from).
			WithHint("name what `to` of the schedule says")
	}
	cfg.Open = func() (io.ReadCloser, error) { return c.source.Open(from) }
	return region.RestoreBackup(ctx, cfg)
}

// plan chooses among the files of the configured region: by its id if it has an identity, else by its name.
func (c *restoreChoice) plan(files []archive.File, cfg *region.RestoreConfig, m backup.Moment) (archive.Span, error) {
	files = slices.DeleteFunc(files, func(f archive.File) bool {
		other := f.Region != cfg.Region
		if cfg.ID != [16]byte{} {
			other = f.RegionID != hex.EncodeToString(cfg.ID[:4])
		}
		return other || c.chain != "" && f.Chain != c.chain
	})
	switch {
	case len(files) == 0:
		return archive.Span{}, fault.New(fault.NotFound, "there is no such backup of region %s", cfg.Region).
			WithHint("`supercluster backup ls` shows the regions and chains that are there; identity.dir must be that of the region")
	case slices.ContainsFunc(files, func(f archive.File) bool { return f.RegionID != files[0].RegionID }):
		return archive.Span{}, fault.New(fault.Conflict, "there are backups of several regions called %s", cfg.Region).
			WithHint("choose one by --chain; `supercluster backup ls` shows the chains")
	case m.Newest() && time.Until(files[len(files)-1].Time) > maxAhead && slices.ContainsFunc(files, func(f archive.File) bool { return f.Chain != files[0].Chain }):
		return archive.Span{}, fault.New(fault.Conflict, "%s is dated in the future, so the newest chain is not known", files[len(files)-1].Name()).
			WithHint("check this machine's clock, or choose by --chain; `supercluster backup ls` shows the chains")
	}
	return archive.Plan(files, m)
}
