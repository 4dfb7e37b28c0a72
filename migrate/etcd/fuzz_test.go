package etcd

import (
	"path/filepath"
	"testing"

	"supercluster/internal/base/fault"
)

// A damaged database is either rejected when it is opened, or can be read to its end. The input is a
// patch, because most of a database is padding.
func FuzzSnapshot(f *testing.F) {
	const pageSize = 4096
	for page := range uint8(16) {
		f.Add(page, uint16(8), []byte{branchPage})
		f.Add(page, uint16(pageHeader+4), []byte{0xff, 0xff})
	}
	path := filepath.Join(f.TempDir(), "db")
	f.Fuzz(func(t *testing.T, page uint8, offset uint16, patch []byte) {
		data := fixture(t, "3.7.3")
		data = data[:len(data)/pageSize*pageSize] // without the checksum
		copy(data[(int(page)*pageSize+int(offset))%len(data):], patch)
		if opened, _, err := contents(t, save(t, path, data)); err != nil && (opened != nil || !fault.Is(err, fault.Invalid)) {
			t.Fatal(err)
		}
	})
}
