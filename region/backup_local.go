package region

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"supercluster/internal/fault"
	"supercluster/region/backup"
	"supercluster/region/node"
	"supercluster/region/state"
	"supercluster/region/store"
)

// BackupLocal writes a backup of the state that this node has applied. It needs no majority, and
// so may lack writes that other nodes acknowledged.
func (r *Region) BackupLocal(_ context.Context, w io.Writer, version string, at time.Time) (backup.Trailer, error) {
	return writeLocalBackup(w, r.Pin, r.cfg.Node, version, at)
}

// BackupStopped is BackupLocal for the data directory of a node that is not running. A node that
// starts without a majority serves no API, so this is the only way to its state.
func BackupStopped(ctx context.Context, dataDir string, w io.Writer, version string, at time.Time) error {
	folder, err := node.OpenStopped(dataDir)
	if err != nil {
		return err
	}
	defer folder.Close()
	s, err := store.New(store.Config{
		Dir: folder.StateDir(), Shard: 1, Replica: folder.Replica(), Restored: folder.Restored(), RingEvents: 1,
		Fatal: func(error) {}, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	applied, err := s.Open(ctx.Done())
	if err != nil {
		return err
	}
	if applied == 0 {
		err = fault.New(fault.NotFound, "%s has no state yet", dataDir).WithHint("use the data directory of a node that has served")
	} else {
		_, err = writeLocalBackup(w, s.Pin, folder.Node(), version, at)
	}
	return errors.Join(err, s.Close())
}

func writeLocalBackup(w io.Writer, pin func() (state.Reader, func(), error), name, version string, at time.Time) (backup.Trailer, error) {
	rows, release, err := pin()
	if err != nil {
		return backup.Trailer{}, err
	}
	defer release()
	head, err := headerOf(rows)
	if err != nil {
		return backup.Trailer{}, err
	}
	head.Node, head.Version, head.Time, head.Local = name, version, at.UTC(), true
	return writeBackup(w, &head, rows)
}
