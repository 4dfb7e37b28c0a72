package region

import (
	"context"
	"io"
	"log/slog"
	"time"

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
	return readStopped(ctx, folder, func(s *store.Store) error {
		_, err := writeLocalBackup(w, s.Pin, folder.Node(), version, at)
		return err
	})
}

// readStopped calls read with the state of a node that is not running, once that has all committed entries of its log.
func readStopped(ctx context.Context, folder *node.Folder, read func(*store.Store) error) error {
	var replica *node.Node
	s, err := store.New(store.Config{
		Dir: folder.StateDir(), Shard: 1, Replica: folder.Replica(), Restored: folder.Restored(), RingEvents: 1,
		Fatal: func(err error) { replica.Fail(err) }, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	if replica, err = node.NewOffline(folder, s); err != nil {
		return err
	}
	applied := func() uint64 {
		now, _ := s.Published()
		return now.Applied
	}
	return replica.Replay(ctx, applied, func() error { return read(s) })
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
