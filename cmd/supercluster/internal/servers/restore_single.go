package servers

import (
	"context"
	"slices"
	"time"

	"supercluster/cmd/supercluster/cli/operate"
	"supercluster/internal/base/fault"
	"supercluster/region"
	"supercluster/region/archive"
	"supercluster/region/backup"
)

const chooseByName = "specify the file to restore, or select scheduled backups with --chain; `supercluster backup ls` lists them"

// candidate is a backup that was made by hand.
type candidate struct {
	file operate.SingleBackup
	backup.Header
	// unreadable is set if the file cannot be decrypted. The header is then from its name, and has no region ID.
	unreadable error
}

// newestSingle returns the backup made by hand that holds the newest state of a location, or nil if
// the scheduled backups hold it. It fails rather than settle for an older state.
func newestSingle(at *operate.BackupLocation, cfg *region.RestoreConfig) (*operate.SingleBackup, error) {
	files := at.Backups()
	if len(files) == 1 && len(at.Scheduled)+len(at.Missing) == 0 {
		return &files[0], nil
	}
	scheduled := slices.DeleteFunc(slices.Clone(at.Scheduled), func(f archive.File) bool { return !ofRegion(cfg, f.Region, f.RegionID) })
	all, err := candidates(files, cfg, len(scheduled) > 0)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	newest := slices.MaxFunc(all, func(x, y candidate) int { return x.Time.Compare(y.Time) })
	if len(scheduled) > 0 {
		last := scheduled[len(scheduled)-1]
		if !newest.Time.After(last.Time) {
			return nil, nil
		}
		if newest.unreadable != nil {
			return nil, cannotDecrypt(newest)
		}
		if last.RegionID != newest.RegionID[:len(last.RegionID)] || last.Revision > newest.Revision {
			return nil, ambiguous(newest, last.Name())
		}
	}
	if newest.unreadable != nil {
		return nil, cannotDecrypt(newest)
	}
	for _, p := range at.Missing {
		if p.Time.After(newest.Time) {
			return nil, p.Lost(newest.file.Path).WithHint("put the file back, or give up its writes by specifying the file to restore")
		}
	}
	// The time proves nothing if the node may have been behind, or if its clock was ahead.
	doubtful := newest.Local || time.Until(newest.Time) > maxAhead
	for _, c := range all {
		if c.unreadable == nil && c.RegionID != newest.RegionID || doubtful && c.Revision > newest.Revision {
			return nil, ambiguous(newest, c.file.Path)
		}
	}
	return &newest.file, nil
}

func cannotDecrypt(newest candidate) error {
	return fault.Wrap(fault.KindOf(newest.unreadable), newest.unreadable, "cannot read the latest backup, %s", newest.file.Path)
}

func ambiguous(newest candidate, other string) error {
	return fault.New(fault.Conflict, "%s has the latest time, but %s has a higher revision or belongs to another region with the same name", newest.file.Path, other).
		WithHint(chooseByName)
}

// candidates reads the headers of files and returns those of the configured region. A file that
// cannot be read may be the newest: that is an error, or a warning alongside scheduled backups.
func candidates(files []operate.SingleBackup, cfg *region.RestoreConfig, scheduled bool) (all []candidate, err error) {
	for _, f := range files {
		h, err := readBackupHeader(f)
		inName, named := f.HeaderFromName()
		switch {
		case named && (fault.Is(err, fault.Invalid) || fault.Is(err, fault.Denied)): // no key, or another one
			if inName.Region == cfg.Region {
				all = append(all, candidate{f, inName, err})
			} else { // the region may have been renamed
				cfg.Progress("warning: " + f.Path + " is skipped, because it has the name of another region and cannot be decrypted")
			}
		case err != nil && scheduled:
			cfg.Progress("warning: " + f.Path + " is skipped: " + err.Error())
		case err != nil:
			return nil, fault.Wrap(fault.KindOf(err), err, "cannot determine the latest backup, because %s is unreadable", f.Path).WithHint(chooseByName)
		case ofRegion(cfg, h.Region, h.RegionID):
			all = append(all, candidate{f, h, nil})
		}
	}
	return all, nil
}

func readBackupHeader(f operate.SingleBackup) (backup.Header, error) {
	r, err := f.Open()
	if err != nil {
		return backup.Header{}, err
	}
	defer r.Close()
	return backup.ReadHeader(r)
}

func restoreSingle(ctx context.Context, f *operate.SingleBackup, cfg region.RestoreConfig) (region.Restored, error) {
	cfg.Open = f.Open
	cfg.Progress("reading " + f.Path)
	if f.Stream {
		return region.RestoreStream(ctx, cfg)
	}
	return region.RestoreBackup(ctx, cfg)
}
