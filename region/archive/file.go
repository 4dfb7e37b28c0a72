package archive

import (
	"fmt"
	"regexp"
	"strconv"
	"time"

	"supercluster/region/backup"
	"supercluster/region/record"
)

// Suffixes of encrypted files and of unfinished uploads.
const (
	EncryptedSuffix = ".age"
	partialSuffix   = ".partial"
)

const timeLayout = "20060102T150405.000Z"

// File is a full backup or a file of changes, as its name describes it.
type File struct {
	Region string
	// RegionID is the first 8 hex digits of the region's id.
	RegionID string
	Schedule string
	// Time, in whole milliseconds: the file reaches at least to every write acknowledged before it.
	Time     time.Time
	Revision uint64
	// Chain is the same for files that continue each other.
	Chain string
	// After is the log index that the changes follow; 0 for a full backup. Last is the last entry.
	After     uint64
	Last      record.LogPoint
	Encrypted bool
	// Size is in bytes, and not part of the name.
	Size int64
}

// Full reports whether the file is a full backup.
func (f File) Full() bool { return f.After == 0 }

// Name returns the name in the folder or below the bucket's prefix.
func (f File) Name() string {
	suffix := backup.ChangesSuffix
	if f.Full() {
		suffix = backup.Suffix
	}
	if f.Encrypted {
		suffix += EncryptedSuffix
	}
	return fmt.Sprintf("%s_%s_%s_%s_r%d_%s_%d-%d_%08x%s", f.Region, f.RegionID, f.Schedule, f.Time.UTC().Format(timeLayout),
		f.Revision, f.Chain, f.After, f.Last.Index, f.Last.Checksum, suffix)
}

var (
	fileName    = regexp.MustCompile(`^([^/]+)_([0-9a-f]{8})_([a-z0-9-]+)_([0-9T.]+Z)_r(\d+)_([0-9a-f]+)_(\d+)-(\d+)_([0-9a-f]{8})\.\w+(\.age)?$`)
	partialName = regexp.MustCompile(`^upload_([0-9T.]+Z)_[A-Z2-7]+\.partial$`)
)

// ParseName reads a name; false if no schedule made it.
func ParseName(name string) (File, bool) {
	m := fileName.FindStringSubmatch(name)
	if m == nil {
		return File{}, false
	}
	// A part that does not parse gives another name in the comparison below.
	number := func(text string, base int) uint64 {
		n, _ := strconv.ParseUint(text, base, 64)
		return n
	}
	at, _ := time.Parse(timeLayout, m[4])
	f := File{
		Region: m[1], RegionID: m[2], Schedule: m[3], Time: at, Revision: number(m[5], 10), Chain: m[6], After: number(m[7], 10),
		Last: record.LogPoint{Index: number(m[8], 10), Checksum: uint32(number(m[9], 16))}, Encrypted: m[10] != "",
	}
	return f, f.Name() == name
}
