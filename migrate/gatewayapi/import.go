package gatewayapi

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
	"supercluster/migrate/kubernetes/gatewayapi"
)

// maxInput limits the size of all files together.
const maxInput = 32 << 20

// Import converts the manifests in a file or a directory. Services keep their names, unless routes use
// two with the same name. No option applies to manifests.
func Import(file string, _ conversion.Options) (*conversion.Result, error) { return run(file, false) }

// ImportQualified is like Import, but always names services NAME-NAMESPACE.
func ImportQualified(file string, _ conversion.Options) (*conversion.Result, error) {
	return run(file, true)
}

func run(file string, qualify bool) (*conversion.Result, error) {
	var r reader
	if err := r.readPath(file); err != nil {
		return nil, err
	}
	return gatewayapi.Import(file, &r.manifests, qualify)
}

// reader reads the objects of files.
type reader struct {
	manifests gatewayapi.Manifests
	size      int
}

// readPath reads a file, or the YAML and JSON files below a directory.
func (r *reader) readPath(path string) error {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return r.readFile(path)
	}
	return filepath.WalkDir(path+string(filepath.Separator), func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return fault.Wrap(fault.Invalid, err, "cannot read %s", file)
		case entry.IsDir() && strings.HasPrefix(entry.Name(), ".") && filepath.Clean(file) != filepath.Clean(path):
			return filepath.SkipDir
		case entry.IsDir() || !slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(file)):
			return nil
		}
		return r.readFile(file)
	})
}

func (r *reader) readFile(file string) error {
	in, err := os.Open(file)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot read %s", file)
	}
	defer func() { _ = in.Close() }()
	data, err := io.ReadAll(io.LimitReader(in, int64(maxInput-r.size+1)))
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot read %s", file)
	}
	if r.size += len(data); r.size > maxInput {
		return fault.New(fault.TooLarge, "%s: the manifests are larger than %s", file, fault.Size(maxInput)).WithHint("import one Gateway at a time")
	}
	return r.manifests.Add(file, data)
}
