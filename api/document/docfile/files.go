package docfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
)

// Files replaces each directory in a list with the YAML and JSON files in it, sorted by name.
func Files(paths []string) (files []string, err error) {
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
			file := filepath.Join(path, e.Name())
			if !isHidden(e.Name()) && hasDocumentExtension(file) && !isDirectory(file) {
				files = append(files, file)
			}
		}
		if len(files) == before {
			return nil, fault.New(fault.Invalid, "the directory %s contains no .yaml, .yml or .json files", path).
				WithHint("subdirectories are not read; specify each with its own -f")
		}
	}
	return files, nil
}

// isHidden is true for the files of editors and version control, and for the links of a Kubernetes volume.
func isHidden(name string) bool { return strings.HasPrefix(name, ".") }

func hasDocumentExtension(file string) bool {
	return slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(file)))
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
