package node

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
)

// restoreLeaves lists what an unfinished restore may leave, in the order of removal: restoreName marks it and is last.
func restoreLeaves() []string {
	return []string{identityName + ".new", raftName, stateName, restoreName}
}

// restoreUnfinished reports whether a folder without an identity is that of a restore that did not finish.
func restoreUnfinished(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, restoreName))
	return err == nil
}

// beginRestore marks an unused folder as one that is being restored. It removes what an unfinished restore left there, and refuses a
// folder with anything else in it.
func beginRestore(dir string) error {
	if restoreUnfinished(dir) {
		if err := holdsOnly(dir, restoreLeaves()...); err != nil {
			return err
		}
		if err := clearRestore(dir); err != nil {
			return err
		}
	}
	if err := unused(dir); err != nil {
		return err
	}
	if err := errors.Join(os.Mkdir(filepath.Join(dir, restoreName), 0o700), atomicfile.Sync(dir)); err != nil {
		return folderFault(dir, err)
	}
	return nil
}

// finishedRestore returns the identity of a folder that was restored and never started, nil if it has no identity, and an error for any other.
func finishedRestore(dir string) (*identity, error) {
	data, err := os.ReadFile(filepath.Join(dir, identityName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if id, bad := parseIdentity(dir, data); err == nil && bad == nil && id.Restored > 0 && id.Boot == restoreBoot {
		return &id, nil
	}
	return nil, inUseFault(dir)
}

func inUseFault(dir string) error {
	return fault.New(fault.Conflict, "data directory %s already belongs to a node: a restore does not overwrite it", dir).
		WithHint("on every member, move the directory away or use a different data-dir")
}

// WithRestoreFolder calls use with an empty temporary folder inside a data folder that is about to be restored, and removes it afterwards. After a
// crash the data folder is that of an unfinished restore.
func WithRestoreFolder(dir string, use func(temporary string) error) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return folderFault(dir, err)
	}
	lock, err := lockFolder(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	f, temporary := &Folder{dir: dir}, filepath.Join(dir, restoreName)
	done, err := finishedRestore(dir)
	if done != nil {
		err = errors.Join(f.dropRestore(), os.Mkdir(temporary, 0o700))
	} else if err == nil {
		err = beginRestore(dir)
	}
	if err != nil {
		return err
	}
	return errors.Join(use(temporary), f.dropRestore())
}

// clearRestore removes what a restore left in a folder that nothing else wrote to.
func clearRestore(dir string) error {
	for _, name := range restoreLeaves() {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return folderFault(dir, err)
		}
	}
	return nil
}

// dropRestore removes the temporary files of a restore. A start does it too, for a restore that was killed right after it had written
// the identity: the folder of a node that ran must never look like an unfinished restore.
func (f *Folder) dropRestore() error {
	path := filepath.Join(f.dir, restoreName)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := errors.Join(os.RemoveAll(path), atomicfile.Sync(f.dir)); err != nil {
		return folderFault(f.dir, err)
	}
	return nil
}

// unfinishedFault is the error for a folder with an unfinished restore.
func unfinishedFault(dir string) error {
	return fault.New(fault.Conflict, "data directory %s contains an incomplete restore and cannot be used", dir).
		WithHint("run `supercluster backup restore FILE --config CONFIG` again, which clears the directory and starts over, or remove the directory to cancel the restore")
}

// syncAll makes a folder durable with everything in it.
func syncAll(dir string) error {
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return atomicfile.Sync(path)
	})
}
