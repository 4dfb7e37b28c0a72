package region

import (
	"context"
	"io"
	"math"
	"os"
	"path/filepath"

	"supercluster/internal/base/fault"
	"supercluster/region/node"
)

// RestoreStream is RestoreBackup for a backup that can be read only once, such as a pipe. It keeps
// a copy inside the data directory, so that an interruption leaves no decrypted data elsewhere.
func RestoreStream(ctx context.Context, cfg RestoreConfig) (Restored, error) {
	in, err := cfg.Open()
	if err != nil {
		return Restored{}, err
	}
	defer in.Close()
	var copied *os.File // stays readable after its directory is removed
	err = node.WithRestoreFolder(cfg.DataDir, func(dir string) (err error) {
		if copied, err = os.OpenFile(filepath.Join(dir, "stream"), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
			return err
		}
		// Checking while copying stops at once at an endless input that is not a backup.
		return CheckBackup(io.TeeReader(in, copied))
	})
	if copied != nil {
		defer copied.Close()
	}
	if _, known := fault.As(err); err != nil && !known {
		err = fault.Wrap(fault.Unavailable, err, "cannot copy the backup into %s", cfg.DataDir)
	}
	if err != nil {
		return Restored{}, err
	}
	cfg.Open = func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(copied, 0, math.MaxInt64)), nil }
	return RestoreBackup(ctx, cfg)
}
