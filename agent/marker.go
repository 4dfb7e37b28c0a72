package agent

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"supercluster/internal/base/atomicfile"
)

// markerOf returns the path of the empty file that exists from just before a destination is replaced
// until its reload command succeeds. Neither * nor *.conf matches its name.
func markerOf(destination string) string {
	if strings.HasSuffix(destination, "/") { // a certificate directory, whose parent may be read-only
		return destination + ".reload-pending"
	}
	dir, name := filepath.Split(identity(destination))
	if len(name) > maxStem {
		name = fmt.Sprintf("%x", sha256.Sum256([]byte(name)))
	}
	return dir + "." + name + ".reload-pending"
}

// markPending creates the marker of a destination. It does not follow a link in its place.
func markPending(destination string) error {
	path := markerOf(destination)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	} else if err == nil {
		err = f.Close()
		_ = atomicfile.Sync(filepath.Dir(path)) // not all file systems support this
	}
	return fileError(err, "cannot write %s", path)
}

func isPending(destination string) bool {
	_, err := os.Lstat(markerOf(destination))
	return err == nil
}

func clearPending(destination string) error {
	path := markerOf(destination)
	if !isPending(destination) {
		return nil
	}
	return fileError(os.Remove(path), "cannot remove %s", path)
}
