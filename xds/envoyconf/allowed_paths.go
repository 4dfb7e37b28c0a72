package envoyconf

import (
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"supercluster/internal/base/fault"
)

// MetadataPaths is the key of node.metadata that lists the allowed directories.
const MetadataPaths = "sc.allowed-paths"

const (
	maxAllowedPaths = 32
	maxAllowedPath  = 1024
)

// AllowedPaths are the directories in which the operator of a proxy lets the registry name files and
// Unix sockets. The zero value allows none. Values are comparable.
type AllowedPaths struct {
	lines string // sorted, one directory per line
}

// ParseAllowedPaths validates absolute directory names. Their order and repetitions have no effect.
func ParseAllowedPaths(field string, dirs []string) (AllowedPaths, error) {
	if len(dirs) > maxAllowedPaths {
		return AllowedPaths{}, fault.Field(field, "lists %d directories, the limit is %d", len(dirs), maxAllowedPaths).WithHint("allow a common parent directory")
	}
	clean := make([]string, len(dirs))
	for n, dir := range dirs {
		switch {
		case len(dir) > maxAllowedPath:
			return AllowedPaths{}, fault.Oversized(field, "a path", len(dir), maxAllowedPath)
		case !path.IsAbs(dir) || !utf8.ValidString(dir) || strings.ContainsFunc(dir, unicode.IsControl):
			return AllowedPaths{}, fault.Field(field, "%q is not an absolute path", dir).WithHint("specify a directory on the proxy's machine, such as /var/www")
		}
		clean[n] = path.Clean(dir)
	}
	slices.Sort(clean)
	return AllowedPaths{strings.Join(slices.Compact(clean), "\n")}, nil
}

// Dirs returns the directories.
func (a AllowedPaths) Dirs() []string {
	if a.lines == "" {
		return nil
	}
	return strings.Split(a.lines, "\n")
}

// Allows reports whether an absolute path is one of the directories or below one. It compares names
// and does not resolve symbolic links.
func (a AllowedPaths) Allows(name string) bool {
	name = path.Clean(name) + "/"
	return slices.ContainsFunc(a.Dirs(), func(dir string) bool { return strings.HasPrefix(name, strings.TrimSuffix(dir, "/")+"/") })
}

// AllowPaths adds the allowed directories to node.metadata.
func AllowPaths(metadata map[string]any, dirs []string) error {
	allowed, err := ParseAllowedPaths("allow-path", dirs)
	if len(dirs) > 0 {
		metadata[MetadataPaths] = allowed.Dirs()
	}
	return err
}
