package files

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// file is a file to read.
type file struct {
	// path is its name in messages, whose extension selects the format. target is the path without symbolic links.
	path, target string
	// hidden is set for a file in a directory whose name starts with a dot.
	hidden bool
}

func hasFormat(path string) bool { return isFormat(path, ".json") || isFormat(path, ".hcl") }

// fileAt follows symbolic links. If a link has no extension of a format, that of its target counts.
func fileAt(path string) file {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return file{path: path, target: path} // reading it reports the error
	}
	if !hasFormat(path) && hasFormat(target) {
		path = target
	}
	return file{path: path, target: target}
}

// list returns the file at a path, or the files of a directory without its subdirectories. what precedes the path in an error.
func (r *reader) list(path, what string) (files []file) {
	info, err := os.Stat(path)
	if err == nil && !info.IsDir() {
		return []file{fileAt(path)}
	}
	var entries []os.DirEntry
	if err == nil {
		entries, err = os.ReadDir(path)
	}
	if err != nil {
		r.problems = append(r.problems, fmt.Sprintf("cannot read %s%s: %v", what, path, cause(err)))
	}
	for _, entry := range entries {
		f := fileAt(filepath.Join(path, entry.Name()))
		f.hidden = strings.HasPrefix(entry.Name(), ".")
		info, err := os.Stat(f.path)
		switch {
		case err == nil && info.IsDir():
		case hasFormat(f.path):
			files = append(files, f)
		case !f.hidden:
			r.config.Warnings = append(r.config.Warnings, f.path+": skipped, because its name does not end in .json or .hcl")
		}
	}
	return files
}

// read skips a hidden file that is not valid, because editors and file managers leave such files behind.
func (r *reader) read(f file) {
	if f.hidden {
		trial := &reader{config: &Config{}}
		trial.read(file{path: f.path})
		if len(trial.problems) > 0 {
			r.config.Warnings = append(r.config.Warnings, f.path+": skipped, because it is hidden and not valid: "+trial.problems[0])
			return
		}
	}
	if text, err := readFile(f.path); err != nil {
		r.problems = append(r.problems, fmt.Sprintf("cannot read %s: %v", f.path, cause(err)))
	} else {
		r.parse(f.path, text)
	}
}
