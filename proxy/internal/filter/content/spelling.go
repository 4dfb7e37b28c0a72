package content

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strings"
	"unicode/utf8"

	"supercluster/proxy/internal/message"
)

// openExact is open for a name that a client has chosen. Routes match exact spellings, so the file counts as
// missing if the file system stores it under another one, as when /PRIVATE finds /private.
func (d *disk) openExact(r *message.Request, root, name string) (*file, error) {
	f, err := d.open(r, root+name)
	if err != nil && !errors.Is(err, errDirectory) {
		return nil, err
	}
	if err := d.checkSpelling(r, root, name, f != nil); err != nil {
		f.discard()
		return nil, err
	}
	return f, err
}

// checkSpelling lists only the directories that may ignore case. A segment without ASCII letters cannot
// show that, so its directory is taken to behave like the one below it.
func (d *disk) checkSpelling(r *message.Request, root, name string, isFile bool) error {
	if err := d.enter(r); err != nil {
		return err
	}
	defer d.leave()
	path, inexact := root+strings.TrimSuffix(name, "/"), isFile && !isASCII(name)
	for len(path) > len(root) {
		slash := strings.LastIndexByte(path, '/')
		dir, segment := path[:slash+1], path[slash+1:]
		if other := otherCase(segment); other != segment {
			_, err := os.Lstat(dir + other)
			inexact = !errors.Is(err, fs.ErrNotExist)
		}
		if inexact || runtime.GOOS == "darwin" && !isASCII(segment) { // macOS always ignores Unicode normalization
			if err := d.findEntry(dir, segment); err != nil {
				return err
			}
		}
		path = path[:slash]
	}
	return nil
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(c rune) bool { return c >= utf8.RuneSelf })
}

// otherCase changes the case of the first ASCII letter.
func otherCase(name string) string {
	at := strings.IndexFunc(name, func(c rune) bool { return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' })
	if at < 0 {
		return name
	}
	return name[:at] + string(name[at]^('a'-'A')) + name[at+1:]
}

// findEntry returns errMissing unless a directory has an entry with exactly this name.
func findEntry(dir, name string) error {
	const batch = 256
	f, err := os.OpenFile(dir, openFlags, 0)
	if err != nil {
		return lookupError(err)
	}
	defer f.Close()
	for {
		switch names, err := f.Readdirnames(batch); {
		case slices.Contains(names, name):
			return nil
		case errors.Is(err, io.EOF):
			return errMissing
		case err != nil:
			return lookupError(err)
		}
	}
}
