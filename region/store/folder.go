package store

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"supercluster/internal/base/fault"
)

// The state folder contains
//
//	FORMAT      its format, and the shard and replica that it belongs to; written once, first
//	CURRENT     the name of the current database folder; replaced by a rename
//	db-NNNNNN   Pebble databases: the one that CURRENT names, and those that an interrupted recovery left
const (
	formatFile  = "FORMAT"
	currentFile = "CURRENT"
	formatText  = "supercluster state\nformat 1\nshard %d\nreplica %d\n"
)

var currentPattern = regexp.MustCompile(`^db-([0-9]{6,18})( new)?\n$`)

// folder is the state folder on a file system.
type folder struct {
	fs      vfs.FS
	dir     string
	shard   uint64
	replica uint64
	// step is called before each durable change. Tests make it fail to interrupt an operation there.
	step func(name string) error
}

// current is the content of CURRENT. If created is false, the database was never opened, and its folder may be
// missing.
type current struct {
	number  uint64
	created bool
}

func (c current) name() string { return databaseName(c.number) }

func databaseName(number uint64) string { return fmt.Sprintf("db-%06d", number) }

// prepare creates the folder on first use, checks that it belongs to this replica, and returns what CURRENT says.
func (f *folder) prepare() (current, error) {
	if err := f.makeDir(); err != nil {
		return current{}, err
	}
	names, err := f.fs.List(f.dir)
	if err != nil {
		return current{}, diskFault(err, "cannot list state directory %s", f.dir)
	}
	format, found, err := f.read(formatFile)
	if err != nil {
		return current{}, err
	}
	if !found {
		if foreign := otherFile(names); foreign != "" {
			return current{}, fault.New(fault.Invalid, "directory %s has no %s file but contains %s: it is not a state directory", f.dir, formatFile, foreign).
				WithHint("use a different data directory, or move the contents away")
		}
		if err := f.write(formatFile, fmt.Sprintf(formatText, f.shard, f.replica)); err != nil {
			return current{}, err
		}
	} else if err := f.check(format); err != nil {
		return current{}, err
	}
	return f.readCurrent(names)
}

func (f *folder) makeDir() error {
	if _, err := f.fs.Stat(f.dir); err == nil {
		return nil
	}
	if err := f.fs.MkdirAll(f.dir, 0o700); err != nil {
		return diskFault(err, "cannot create state directory %s", f.dir)
	}
	return f.syncDir(f.fs.PathDir(f.dir))
}

// otherFile returns a file that does not belong into a folder without FORMAT. An interrupted first start leaves only
// a temporary one.
func otherFile(names []string) string {
	for _, name := range names {
		if name != formatFile+".tmp" {
			return name
		}
	}
	return ""
}

// check compares the content of FORMAT with this replica.
func (f *folder) check(content string) error {
	var shard, replica, format uint64
	const pattern = "supercluster state\nformat %d\nshard %d\nreplica %d\n"
	if n, err := fmt.Sscanf(content, pattern, &format, &shard, &replica); n == 0 || !strings.HasPrefix(content, "supercluster state\n") {
		return fault.Wrap(fault.Corrupt, err, "file %s in %s is corrupt", formatFile, f.dir).
			WithHint(replaceHint)
	}
	switch {
	case format != 1:
		return fault.New(fault.Unsupported, "state directory %s has format %d; this version supports format 1", f.dir, format).
			WithHint("run the version that wrote the data directory")
	case content != fmt.Sprintf(formatText, shard, replica):
		return fault.New(fault.Corrupt, "file %s in %s is corrupt", formatFile, f.dir).
			WithHint(replaceHint)
	case shard != f.shard || replica != f.replica:
		return fault.New(fault.Conflict, "state directory %s belongs to shard %d, replica %d; this node is shard %d, replica %d",
			f.dir, shard, replica, f.shard, f.replica).
			WithHint("each node needs its own data directory: check the node's name and data-dir")
	}
	return nil
}

// readCurrent reads CURRENT. It writes the first one if the first start was interrupted before that.
func (f *folder) readCurrent(names []string) (current, error) {
	content, found, err := f.read(currentFile)
	if err != nil {
		return current{}, err
	}
	if !found {
		for _, name := range names {
			if strings.HasPrefix(name, "db-") {
				return current{}, fault.New(fault.Corrupt, "state directory %s is missing the file %s", f.dir, currentFile).
					WithHint(replaceHint)
			}
		}
		first := current{number: 1}
		return first, f.switchTo(first)
	}
	match := currentPattern.FindStringSubmatch(content)
	if match == nil {
		return current{}, fault.New(fault.Corrupt, "file %s in %s is corrupt", currentFile, f.dir).
			WithHint(replaceHint)
	}
	c := current{created: match[2] == ""}
	_, err = fmt.Sscanf(match[1], "%d", &c.number)
	return c, err
}

// switchTo makes CURRENT name a database.
func (f *folder) switchTo(c current) error {
	content := c.name()
	if !c.created {
		content += " new"
	}
	return f.write(currentFile, content+"\n")
}

// clean removes the databases that CURRENT does not name.
func (f *folder) clean(keep current) error {
	names, err := f.fs.List(f.dir)
	if err != nil {
		return diskFault(err, "cannot list state directory %s", f.dir)
	}
	for _, name := range names {
		if !strings.HasPrefix(name, "db-") || name == keep.name() {
			continue
		}
		if err := f.fs.RemoveAll(f.path(name)); err != nil {
			return diskFault(err, "cannot remove unused database %s", f.path(name))
		}
	}
	return nil
}

func (f *folder) path(name string) string { return f.fs.PathJoin(f.dir, name) }

// read returns the content of a small file, and false if it does not exist.
func (f *folder) read(name string) (string, bool, error) {
	if _, err := f.fs.Stat(f.path(name)); isNotExist(err) {
		return "", false, nil
	}
	file, err := f.fs.Open(f.path(name))
	if err != nil {
		return "", false, diskFault(err, "cannot open file %s", f.path(name))
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, 4096))
	if err != nil {
		return "", false, diskFault(err, "cannot read file %s", f.path(name))
	}
	return string(content), true, nil
}

// write replaces a file atomically: after a crash it has the old content or the new one.
func (f *folder) write(name, content string) error {
	temporary := f.path(name + ".tmp")
	for _, act := range []struct {
		step string
		do   func() error
	}{
		{"write", func() error { return f.writeSynced(temporary, content) }},
		{"rename", func() error { return f.fs.Rename(temporary, f.path(name)) }},
		{"sync", func() error { return f.syncDir(f.dir) }},
	} {
		if err := f.step(name + " " + act.step); err != nil {
			return err
		}
		if err := act.do(); err != nil {
			return diskFault(err, "cannot write file %s", f.path(name))
		}
	}
	return nil
}

func (f *folder) writeSynced(path, content string) error {
	file, err := f.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if _, err := io.WriteString(file, content); err != nil {
		return closeAfter(file, err)
	}
	return closeAfter(file, file.Sync())
}

func (f *folder) syncDir(path string) error {
	dir, err := f.fs.OpenDir(path)
	if err != nil {
		return diskFault(err, "cannot open directory %s", path)
	}
	if err := closeAfter(dir, dir.Sync()); err != nil {
		return diskFault(err, "cannot sync directory %s", path)
	}
	return nil
}

// closeAfter closes c and returns the first error.
func closeAfter(c io.Closer, err error) error {
	if closeErr := c.Close(); err == nil {
		err = closeErr
	}
	return err
}
