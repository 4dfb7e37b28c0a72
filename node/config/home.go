package config

import (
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
	if _, err := os.Lstat(path); err == nil {
		return "", fault.New(fault.Invalid, "%q also exists below a directory named ~ here: use the full path, or ./%s", path, path)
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
