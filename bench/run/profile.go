package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

// heapProfile is the profile of the live heap.
const heapProfile = "heap?gc=1"

// writeProfiles writes a CPU profile of our server under a load to name.pprof, and then its heap profile to name.heap.
func writeProfiles(admin, name string, load func(length time.Duration) error) error {
	const seconds = 3
	saved := make(chan error, 1)
	go func() { saved <- saveProfile(admin, fmt.Sprintf("profile?seconds=%d", seconds), name+".pprof") }()
	return errors.Join(load(seconds*time.Second), <-saved, saveProfile(admin, heapProfile, name+".heap"))
}

// saveProfile copies a profile from the admin listener of our server to a file.
func saveProfile(admin, profile, path string) error {
	c, err := dialHTTP(admin)
	if err != nil {
		return err
	}
	defer c.close()
	data, err := c.do(http.MethodGet, "/debug/pprof/"+profile, "")
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o750)); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o600)
}
