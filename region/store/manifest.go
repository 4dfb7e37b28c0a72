package store

import (
	"errors"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"supercluster/internal/base/chunks"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// replaceHint tells users what to do with a replica whose disk corrupted data.
const replaceHint = record.ReplaceHint

// checkManifest verifies the list of a database's files before Pebble opens it. Pebble takes the first unreadable
// record for the end of the list. It would then open an older state with the newest log and silently miss what is in
// between.
func (s *Store) checkManifest(path string) error {
	found, err := pebble.Peek(path, s.folder.fs)
	if err != nil || !found.Exists {
		return diskFault(err, "cannot inspect database %s", path)
	}
	file, err := s.folder.fs.Open(found.ManifestFilename)
	if err != nil {
		return diskFault(err, "cannot open the manifest of database %s", path)
	}
	scan := chunks.Scan{Sum: pebbleSum}
	state, err := scanAll(&scan, file)
	if err := closeAfter(file, err); err != nil {
		return diskFault(err, "cannot read the manifest of database %s", path)
	}
	if state == chunks.Damaged {
		return fault.New(fault.Corrupt, "%s is corrupt at byte %d", found.ManifestFilename, scan.At()).WithHint(replaceHint)
	}
	return nil
}

func scanAll(scan *chunks.Scan, file io.Reader) (chunks.State, error) {
	block := make([]byte, chunks.BlockSize)
	for {
		n, err := io.ReadFull(file, block)
		if n > 0 {
			if state := scan.Block(block[:n]); state != chunks.Whole {
				return state, nil
			}
		}
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return scan.Close(), nil
		case err != nil:
			return 0, err
		}
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// pebbleSum is Pebble's checksum: a rotated CRC32C plus a constant, so that data which contains checksums does not
// weaken it.
func pebbleSum(b []byte) uint32 {
	c := crc32.Checksum(b, castagnoli)
	return (c>>15 | c<<17) + 0xa282ead8
}
