package resource

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// Files replaces each directory in a list with the YAML and JSON files in it, sorted by name.
func Files(a *cli.App, paths []string) (files []string, err error) {
	for _, path := range paths {
		if path == "-" || !isDirectory(path) {
			files = append(files, path)
			continue
		}
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "cannot read %s", path)
		}
		before := len(files)
		for _, e := range entries {
			switch file := filepath.Join(path, e.Name()); {
			case strings.HasPrefix(e.Name(), "."): // files of editors, and the links of a Kubernetes volume
			case isDirectory(file):
				a.Remark("warning: the subdirectory %s is not read; specify it with another -f", file)
			case slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(file))):
				files = append(files, file)
			}
		}
		if len(files) == before {
			return nil, fault.New(fault.Invalid, "the directory %s contains no .yaml, .yml or .json files", path)
		}
	}
	return files, nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
