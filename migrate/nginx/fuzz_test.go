package nginx

import (
	"path/filepath"
	"strings"
	"testing"

	"supercluster/api/document"
	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
	"supercluster/test/testutil/fuzzing"
)

// A configuration is either rejected as invalid, or yields verdicts and documents that can be applied.
func FuzzImport(f *testing.F) {
	for _, config := range fuzzing.Seeds(f, `[;}]\s*$|^# configuration file`) {
		f.Add(config)
	}
	f.Fuzz(func(t *testing.T, config string) {
		if fuzzing.MayLeaveDirectory(config) {
			return
		}
		root := writeFiles(t, files{"nginx.conf": config})
		result, err := Import(filepath.Join(root, "nginx.conf"), conversion.Options{Root: root})
		if fault.Is(err, fault.Invalid) || err == nil && strings.Contains(config, "%!") { // which looks like a formatting error in a note
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := invariants(result); err != nil {
			t.Fatal(err)
		}
		convertFiles(t, files{"nginx.conf": config}, conversion.Options{Root: root, Builtin: true})
		written, err := result.Files(document.Scope{})
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range written {
			if _, err := document.Parse(file.Name, file.Data); err != nil {
				t.Fatalf("%v\n%s", err, file.Data)
			}
		}
	})
}
