package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"supercluster/internal/base/fault"
)

// Path reads a path as a shell would have: no shell sees what stands in a file, in the environment or behind the = of a flag. ~ is the home
// folder of the user. ~name/x is refused, because who writes it means the home folder of another user, and a folder of that name would be made
// beside the program. ~name alone is a file of that name, as editors leave them.
func Path(path string) (string, error) {
	rest, ok := strings.CutPrefix(path, "~")
	name, _, below := strings.Cut(rest, "/")
	switch {
	case !ok || name != "" && !below:
		return path, nil
	case name != "":
		return "", fault.New(fault.Invalid, "%q: ~user paths are not supported: use the full path, or ./%s for a directory with that name", path, path)
	}
	home, err := os.UserHomeDir()
	if err != nil || home == "" {
		return "", fault.New(fault.Invalid, "%q refers to the home directory, but HOME is not set to one: use the full path", path)
	}
	return filepath.Join(home, rest), nil
}

// file is a text that names a file or folder.
func file(key, flag, doc string, at func(*Server) *string) Field {
	f := text(key, flag, doc, at)
	f.set = func(s *Server, values []string) error {
		path, err := one(values)
		if err == nil {
			*at(s), err = Path(path)
		}
		return err
	}
	return f
}

// dataDir is a file, but for a folder that is there under the very name that was written: it has the data of a server.
func dataDir(f Field) Field {
	set := f.set
	f.set = func(s *Server, values []string) error {
		if len(values) == 1 && strings.HasPrefix(values[0], "~") {
			if _, err := os.Lstat(values[0]); !errors.Is(err, os.ErrNotExist) {
				s.DataDir = values[0]
				return nil
			}
		}
		return set(s, values)
	}
	return f
}
