package region

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"time"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"supercluster/internal/base/fault"
	"supercluster/region/backup"
	"supercluster/region/node"
	"supercluster/region/record"
	"supercluster/region/store"
)

// BackupFile is a full backup or a file of changes.
type BackupFile struct {
	Name string
	Open func() (io.ReadCloser, error)
}

// Replay is a full backup, the files of changes that continue it, and the moment at which to stop.
type Replay struct {
	Files  []BackupFile
	Moment backup.Moment
	// Progress is told, in words, what is done now.
	Progress func(step string)
}

// RestoreReplay is RestoreBackup for the state of a replay, in place of cfg.Open. It works inside the data folder, so that an interrupted restore
// leaves no decrypted data elsewhere.
func RestoreReplay(ctx context.Context, cfg RestoreConfig, replay Replay) (Restored, error) {
	var merged *os.File // stays readable after its folder is removed
	err := node.WithRestoreFolder(cfg.DataDir, func(dir string) (err error) {
		if merged, err = os.OpenFile(filepath.Join(dir, "merged"), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
			return err
		}
		return replay.Merge(ctx, filepath.Join(dir, "state"), merged)
	})
	if merged != nil {
		defer merged.Close()
	}
	if err != nil {
		return Restored{}, err
	}
	cfg.Open = func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(merged, 0, math.MaxInt64)), nil }
	return RestoreBackup(ctx, cfg)
}

// Merge applies the changes to the full backup in a throw-away store in an empty folder, and writes the result as one full backup. It reads each file
// once. The caller removes the folder.
func (r Replay) Merge(ctx context.Context, dir string, w io.Writer) (err error) {
	s, err := openScratch(ctx, dir)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(ctx.Err(), err, s.Close()) }()
	p := replayer{store: s, moment: r.Moment}
	var said time.Time
	for i, f := range r.Files {
		if time.Since(said) >= time.Second {
			said = time.Now()
			r.Progress(fmt.Sprintf("reading %s (%d of %d)", f.Name, i+1, len(r.Files)))
		}
		if err := p.read(ctx, f, i == 0); err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	rows, release, err := s.Pin()
	if err != nil {
		return err
	}
	defer release()
	head, err := headerOf(rows)
	if err != nil {
		return err
	}
	if want := r.Moment.Revision; want != 0 && want != head.Revision {
		return fault.New(fault.Invalid, "revision %d was skipped, or is part of a batch that was imported atomically from another region", want).WithHint("restore revision %d", head.Revision)
	}
	head.Node, head.Version, head.Time = p.base.Node, p.base.Version, p.time.UTC()
	_, err = writeBackup(w, &head, rows)
	return err
}

// replayer applies log entries to a store up to a moment.
type replayer struct {
	store  *store.Store
	moment backup.Moment
	base   backup.Header
	time   time.Time // of the last entry, or of the full backup
	done   bool
}

func (p *replayer) read(ctx context.Context, f BackupFile, full bool) error {
	file, err := f.Open()
	if err != nil {
		return err
	}
	defer file.Close()
	in, err := backup.NewReader(file)
	if err != nil {
		return err
	}
	defer in.Close()
	if full {
		p.base, p.time = in.Header, in.Header.Time
		_, err := loadBackup(ctx, p.store, in)
		return err
	}
	if now, _ := p.store.Published(); in.Header.RegionID != p.base.RegionID || !p.done && in.Header.After > now.Applied {
		return fault.New(fault.Corrupt, "the incremental backup does not continue the preceding files").WithHint("do not rename the files that a schedule creates")
	}
	return in.Changes(func(a *record.Applied) error { return errors.Join(ctx.Err(), p.apply(a)) })
}

func (p *replayer) apply(a *record.Applied) error {
	now, _ := p.store.Published()
	if p.done = p.done || now.Positions.Data == p.moment.Revision; p.done || a.Index <= now.Applied {
		return nil
	}
	entry, err := record.DecodeEntry(a.Entry)
	if fault.Is(err, fault.Unsupported) {
		return fault.New(fault.Unsupported, "the changes after revision %d were written by a newer version", now.Positions.Data).
			WithHint("use the version that wrote them, or restore with --revision %d", now.Positions.Data)
	} else if err != nil {
		return err
	}
	at, encoded := time.Unix(0, entry.Time), a.Entry
	if p.done = p.moment.Before(at, a.After.Data); p.done {
		// Concurrent writes share an entry: only those up to the revision are applied.
		n := p.moment.Revision - now.Positions.Data
		if p.moment.Revision == 0 || n > uint64(len(a.Cuts)) {
			return nil
		}
		entry.Ops = entry.Ops[:min(int(a.Cuts[n-1]), len(entry.Ops))]
		if encoded, err = record.AppendEntry(nil, entry); err != nil {
			return err
		}
	}
	if _, err := p.store.Update([]sm.Entry{{Index: a.Index, Cmd: encoded}}); err != nil {
		return err
	}
	p.time = at
	if now, _ = p.store.Published(); !p.done && now.Positions != a.After {
		return fault.New(fault.Corrupt, "replaying entry %d produced revisions %v, but the region recorded %v", a.Index, now.Positions, a.After)
	}
	return nil
}
