package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

func main() {
	if err := run(os.Stdout, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "pack:", err)
		os.Exit(1)
	}
}

func run(w io.Writer, args []string) error {
	seconds, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64)
	if err != nil {
		return fmt.Errorf("SOURCE_DATE_EPOCH: %w", err)
	}
	at := time.Unix(seconds, 0).UTC()
	switch {
	case len(args) > 1 && args[0] == "archive":
		return writeArchive(w, at, args[1:])
	case len(args) == 3 && args[0] == "sbom":
		return writeSBOM(w, at, args[1], args[2])
	case len(args) > 4 && args[0] == "image":
		return (&image{at: at, version: args[1], commit: args[2]}).write(w, args[3], args[4:])
	}
	return errors.New("usage: pack archive BINARY FILE... | image VERSION COMMIT CA-BUNDLE DIRECTORY... | sbom VERSION BINARY")
}

// entry is a file of a tar archive, or a folder when its name ends with a slash.
type entry struct {
	name  string
	mode  int64
	owner int
	data  []byte
}

func writeTar(w io.Writer, at time.Time, entries []entry) error {
	archive := tar.NewWriter(w)
	for _, e := range entries {
		if err := archive.WriteHeader(&tar.Header{Name: e.name, Mode: e.mode, Uid: e.owner, Gid: e.owner, Size: int64(len(e.data)), ModTime: at}); err != nil {
			return err
		}
		if _, err := archive.Write(e.data); err != nil {
			return err
		}
	}
	return archive.Close()
}

// writeArchive packs files, of which the first is the program.
func writeArchive(w io.Writer, at time.Time, paths []string) error {
	var entries []entry
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		entries = append(entries, entry{name: filepath.Base(path), mode: 0o644, data: data})
	}
	entries[0].mode = 0o755
	zipped := gzip.NewWriter(w)
	return errors.Join(writeTar(zipped, at, entries), zipped.Close())
}
