package node

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"supercluster/internal/base/atomicfile"
)

// hostFlag is the file in which Dragonboat stores the host and the settings that a log was made with. It writes a missing one.
const hostFlag = "dragonboat.ds"

// adoptHost renames the folder in which Dragonboat keeps its files from another host name to this one. Dragonboat refuses the log of
// another host, but a container has a new name at each start. identity.json says which node the data folder belongs to.
func adoptHost(dir, host string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var hosts []string
	for _, e := range entries {
		if e.IsDir() {
			hosts = append(hosts, e.Name())
		}
	}
	if len(hosts) != 1 || hosts[0] == host {
		return nil // a first start, the same host, or something that Dragonboat refuses
	}
	// In this order a start that is interrupted between the two steps is finished by the next one.
	if err := os.Remove(filepath.Join(dir, hostFlag)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return atomicfile.Rename(filepath.Join(dir, hosts[0]), filepath.Join(dir, host))
}
