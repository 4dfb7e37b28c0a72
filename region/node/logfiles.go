package node

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/cespare/xxhash/v2"

	"supercluster/internal/base/chunks"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// replaceHint is what to do with a replica that lost votes or entries that it had acknowledged.
const replaceHint = record.ReplaceHint

// checkLog checks every file of the Raft log before Tan opens it, and cuts off a record that a power loss left incomplete. Tan
// takes the first record that it can not read for the end of the log, or of the manifest, and removes files that are not in the
// manifest: a changed byte would make this node forget votes and entries that it had acknowledged.
func checkLog(dir string) error {
	if err := checkHost(dir); err != nil {
		return folderFault(dir, err)
	}
	var logs []string
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || entry.IsDir() || !strings.Contains(filepath.Dir(path), "tandb") {
			return err
		}
		switch name := entry.Name(); {
		case strings.HasSuffix(name, ".log"):
			logs = append(logs, path)
		case name == "CURRENT", strings.HasSuffix(name, ".index"), strings.HasPrefix(name, "BOOTSTRAP-") && !strings.HasSuffix(name, ".tmp"):
			return checkWhole(path, false, true)
		case strings.HasPrefix(name, "MANIFEST-"):
			return checkWhole(path, true, isCurrent(path))
		}
		return nil
	})
	if err != nil {
		return folderFault(dir, err)
	}
	for _, path := range logs {
		_, err := os.Stat(strings.TrimSuffix(path, ".log") + ".index")
		if err = checkRecords(path, errors.Is(err, fs.ErrNotExist)); err == nil {
			err = freeReserved(path)
		}
		if err != nil {
			return folderFault(dir, err)
		}
	}
	return nil
}

// checkHost refuses an empty file among those with which Dragonboat identifies its host: Dragonboat fails on one without a reason.
func checkHost(dir string) error {
	for _, name := range []string{"NODEHOST.ID", hostFlag} {
		info, err := os.Stat(filepath.Join(dir, name))
		if err == nil && info.Size() == 0 {
			return emptyFault(filepath.Join(dir, name))
		}
	}
	return nil
}

// checkWhole refuses a damaged file, and an empty one that must have content: that was synced before the file got its name.
func checkWhole(path string, mayBeTorn, mustHaveContent bool) error {
	_, end, err := checkLogFile(path, mayBeTorn)
	if err == nil && mustHaveContent && end == 0 {
		err = emptyFault(path)
	}
	return err
}

func emptyFault(path string) error {
	return fault.New(fault.Corrupt, "Raft log file %s is empty: its contents were lost or never reached the disk", path).WithHint(replaceHint)
}

// isCurrent reports whether a manifest is the one that CURRENT names.
func isCurrent(manifest string) bool {
	current, err := os.ReadFile(filepath.Join(filepath.Dir(manifest), "CURRENT"))
	return err == nil && strings.Contains(string(current), filepath.Base(manifest)+"\n")
}

// emptyLogs names closed log files without content, for the message of a log that can not be read. Alone they are no fault: nothing may
// have been written to them.
func emptyLogs(dir string) string {
	names := ""
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(path, ".log") {
			return nil // this only adds to another error
		}
		_, closed := os.Stat(strings.TrimSuffix(path, ".log") + ".index")
		if info, err := entry.Info(); err == nil && info.Size() == 0 && closed == nil {
			names += "; " + path + " is empty"
		}
		return nil
	})
	return names
}

// checkRecords refuses a damaged log, and cuts off the zeros that aheadFS wrote behind its records. In a log with an index, which is
// a closed one, Tan does not take them for the end.
func checkRecords(path string, open bool) error {
	state, end, err := checkLogFile(path, open)
	if err != nil || state != chunks.End {
		return err
	}
	if !open { // the process ended between the index and the cut
		at, err := firstByte(path, end)
		if err != nil {
			return err
		}
		if at >= 0 {
			return damaged(path, at)
		}
	}
	return cutFile(path, end)
}

// checkLogFile refuses a damaged file, and says how it ends and where its last record does. In a file that was open when the power
// failed the last record may be incomplete: it is cut off.
func checkLogFile(path string, mayBeTorn bool) (state chunks.State, end int64, err error) {
	state, scan, err := scanFile(path)
	switch {
	case err != nil:
		return state, 0, err
	case state == chunks.Torn && mayBeTorn:
		return state, scan.Begin(), cutFile(path, scan.Begin())
	case state == chunks.Torn || state == chunks.Damaged:
		return state, 0, damaged(path, scan.At())
	}
	return state, scan.Begin(), nil
}

func damaged(path string, at int64) error {
	return fault.New(fault.Corrupt, "Raft log file %s is corrupt at byte %d", path, at).WithHint(replaceHint)
}

// firstByte is the place of the first byte that is not zero, at or after from; -1 if there is none.
func firstByte(path string, from int64) (int64, error) {
	file, err := os.Open(path)
	if err != nil {
		return -1, err
	}
	defer file.Close()
	block := make([]byte, chunks.BlockSize)
	for at := from; ; {
		n, err := file.ReadAt(block, at)
		if i := bytes.IndexFunc(block[:n], func(r rune) bool { return r != 0 }); i >= 0 {
			return at + int64(i), nil
		}
		at += int64(n)
		switch {
		case errors.Is(err, io.EOF):
			return -1, nil
		case err != nil:
			return -1, err
		}
	}
}

func scanFile(path string) (chunks.State, *chunks.Scan, error) {
	scan := &chunks.Scan{Sum: func(b []byte) uint32 { return uint32(xxhash.Sum64(b)) }}
	file, err := os.Open(path)
	if err != nil {
		return 0, nil, err
	}
	defer file.Close()
	block := make([]byte, chunks.BlockSize)
	for {
		n, err := io.ReadFull(file, block)
		if n > 0 {
			if state := scan.Block(block[:n]); state != chunks.Whole {
				return state, scan, nil
			}
		}
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return scan.Close(), scan, nil
		case err != nil:
			return 0, nil, err
		}
	}
}

// cutFile truncates a file, durably.
func cutFile(path string, size int64) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Truncate(size), file.Sync(), file.Close())
}

// freeReserved frees the disk space that is reserved behind the end of a log. Tan begins a new log at each start and never writes to
// the old ones: until a snapshot removes them, 64 MiB for each start would fill a small disk.
func freeReserved(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Blocks*512 <= info.Size()+chunks.BlockSize {
		return nil
	}
	return os.Truncate(path, info.Size())
}

// syncLog makes a closed log durable. Tan does not sync the newest commit index, but the log's index points to it.
func syncLog(dir string) error {
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(path, ".log") {
			return err
		}
		file, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return errors.Join(file.Sync(), file.Close())
	})
}
