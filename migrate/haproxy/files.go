package haproxy

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
	"supercluster/migrate/conversion"
)

// maxInput bounds the configuration files together, and also the files that they refer to.
const maxInput = 16 << 20

// configFiles returns a file, or the .cfg files of a directory in the order in which HAProxy reads them.
func configFiles(path string) ([]string, error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}, nil // reading it reports the error
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, conversion.Unreadable(path, err)
	}
	var files []string
	for _, entry := range entries {
		if name := entry.Name(); strings.HasSuffix(name, ".cfg") && name[0] != '.' && !entry.IsDir() {
			files = append(files, filepath.Join(path, name))
		}
	}
	if len(files) == 0 {
		return nil, fault.New(fault.Invalid, "%s: the directory contains no .cfg file", path)
	}
	return files, nil
}

// readText reads a text file and subtracts its size from room.
func readText(path string, room *int) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", conversion.WithoutPath(err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, int64(*room)+1))
	if err != nil {
		return "", conversion.WithoutPath(err)
	}
	if len(data) > *room {
		*room = 0
		return "", fmt.Errorf("the files exceed the limit of %s", fault.Size(maxInput))
	}
	*room -= len(data)
	text := string(textfile.Decode(data))
	if !strings.Contains(text, "\n") {
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	return text, nil
}

// includes reads the files that directives refer to: lists, maps, certificates and error pages.
type includes struct {
	// root stands for `/`, and directory is that of the configuration.
	root, directory string
	room            int
	texts           map[string]string
	// absent has the files that do not exist, by the text of their error.
	absent map[string]*absence
}

// locate returns the place of a file on this machine.
func (in *includes) locate(name string) string {
	if !filepath.IsAbs(name) {
		return filepath.Join(in.directory, name)
	}
	return filepath.Join(in.root, filepath.Clean(name))
}

// read returns the content of a file. Repositories often keep a file beside the configuration and
// copy it elsewhere in an image, so it looks there too.
func (in *includes) read(l *line, name string) (string, error) {
	path := in.locate(name)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) && in.root == "" {
		for _, near := range []string{filepath.Join(filepath.Base(filepath.Dir(name)), filepath.Base(name)), filepath.Base(name)} {
			if found, failed := os.Stat(in.locate(near)); failed == nil {
				path, info, err = in.locate(near), found, nil
				l.Differs("%s does not exist, so %s was read instead.", name, path)
				break
			}
		}
	}
	text, known := in.texts[path]
	switch {
	case err != nil:
	case !info.Mode().IsRegular():
		err = errors.New("not a regular file")
	case !known:
		if text, err = readText(path, &in.room); err == nil {
			in.texts[path] = text
		}
	}
	if err != nil {
		err = fmt.Errorf("%s cannot be read (%w); copy it to this machine, or use --root", name, conversion.WithoutPath(err))
		if errors.Is(err, fs.ErrNotExist) {
			err = in.lacks(l, name, err)
		}
		return "", err
	}
	return text, nil
}

// entries returns the lines of a list without comments and blank lines.
func (c *converter) entries(l *line, name string) ([]string, error) {
	text, err := c.files.read(l, name)
	var all []string
	for entry := range strings.Lines(text) {
		if entry = strings.TrimSpace(entry); entry != "" && entry[0] != '#' {
			all = append(all, entry)
		}
	}
	c.spend(len(all))
	return all, err
}
