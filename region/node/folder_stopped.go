package node

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"supercluster/internal/base/fault"
)

// OpenStopped locks the data directory of a node that is not running, so that its state can be
// read. It does not count as a start.
func OpenStopped(dir string) (*Folder, error) {
	f, err := OpenFormer(dir)
	if err != nil {
		return nil, err
	}
	if _, unmarked := os.Stat(filepath.Join(dir, KeptName)); f.id.Removed && unmarked != nil {
		return nil, errors.Join(f.removedFault(), f.lock.Close())
	}
	return f, nil
}

// OpenFormer is OpenStopped, but also accepts the directory of a node that was removed from its region.
func OpenFormer(dir string) (*Folder, error) {
	path := filepath.Join(dir, identityName)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.NotFound, "%s is not the data directory of a node: it has no %s", dir, identityName).
			WithHint("specify the data-dir from the node's configuration")
	}
	lock, err := lockFolder(dir)
	if err != nil {
		return nil, err
	}
	f := &Folder{dir: dir, lock: lock}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, errors.Join(folderFault(dir, err), lock.Close())
	}
	if f.id, err = parseIdentity(dir, data); err == nil && !f.id.Started {
		err = fault.New(fault.NotFound, "%s has no state yet", dir).WithHint("use the data directory of a node that has been running")
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return f, nil
}

// Node returns the name of the node that owns the directory.
func (f *Folder) Node() string { return f.id.Node }
