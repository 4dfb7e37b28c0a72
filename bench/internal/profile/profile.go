// Package profile saves pprof profiles from the admin listener of a process that is being measured.
package profile

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"supercluster/bench/internal/httpconn"
)

// Heap is the profile of the live heap.
const Heap = "heap?gc=1"

// UnderLoad writes a CPU profile of our server under a load to name.pprof, and then its heap profile to name.heap.
func UnderLoad(admin, name string, load func(length time.Duration) error) error {
	const seconds = 3
	saved := make(chan error, 1)
	go func() { saved <- Save(admin, fmt.Sprintf("profile?seconds=%d", seconds), name+".pprof") }()
	return errors.Join(load(seconds*time.Second), <-saved, Save(admin, Heap, name+".heap"))
}

// Save copies a profile from the admin listener of our server to a file.
func Save(admin, profile, path string) error {
	c, err := httpconn.Dial(admin)
	if err != nil {
		return err
	}
	defer c.Close()
	data, err := c.Do(http.MethodGet, "/debug/pprof/"+profile, "")
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o750)); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o600)
}
