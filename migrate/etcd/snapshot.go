package etcd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/fault"
)

const (
	// sectorSize divides the size of every database, which is how a trailing checksum is recognized.
	sectorSize = 512
	// revisionSize is the length of a stored revision: the revision (8), '_', and the position in its
	// transaction (8). A deletion has one more byte.
	revisionSize = 17
)

// Snapshot is a file that `etcdctl snapshot save` wrote, or the database of a stopped member.
type Snapshot struct {
	file   *os.File
	about  description
	latest int64
	ttls   map[int64]int64
	// index maps each key to the locations of its versions, oldest first. A deletion has none.
	index sorter
}

// OpenSnapshot reads and checks the whole file.
func OpenSnapshot(ctx context.Context, path string) (*Snapshot, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, fault.Wrap(fault.Invalid, err, "cannot read the snapshot")
	case info.IsDir():
		return nil, fault.New(fault.Invalid, "%s is a directory", path).
			WithHint("specify a file; the database of a data directory is %s", filepath.Join(path, "member", "snap", "db"))
	case !info.Mode().IsRegular():
		return nil, fault.New(fault.Invalid, "%s is not a regular file", path).WithHint("save the snapshot to a file first")
	}
	s := &Snapshot{about: description{name: path}, latest: 1, ttls: map[int64]int64{}, index: sorter{limit: sorterMemory}}
	if s.file, err = os.Open(path); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read the snapshot")
	}
	if err = s.load(ctx, info.Size()); err == nil {
		s.about.identity = fmt.Sprint("snapshot ", s.latest, " ", info.Size())
		return s, nil
	}
	s.Close()
	if _, known := fault.As(err); known || ctx.Err() != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	return nil, fault.New(fault.Invalid, "the snapshot %s is truncated or corrupt: %v", path, err).
		WithHint("copy it again in binary mode, or save a new one with `etcdctl snapshot save`")
}

// Close closes the file.
func (s *Snapshot) Close() {
	s.index.close()
	_ = s.file.Close()
}

func (s *Snapshot) load(ctx context.Context, size int64) error {
	if errors.Is(syscall.Flock(int(s.file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		return fault.New(fault.Conflict, "%s is in use by a running etcd", s.about.name).
			WithHint("import from its endpoint, or from a file that `etcdctl snapshot save` writes")
	}
	if err := s.checkFormat(size); err != nil {
		return err
	}
	db, err := openBolt(s.file, size)
	if err != nil {
		return err
	}
	if err := s.checkSum(size); err != nil {
		return err
	}
	buckets, err := db.buckets()
	if err != nil {
		return err
	}
	for _, b := range []struct {
		name     string
		optional bool
		read     func(item) error
	}{
		{"key", false, func(it item) error { return cmp.Or(ctx.Err(), s.readVersion(it)) }},
		{"meta", false, s.readMeta},
		{"lease", false, s.readLease},
		{"authUsers", true, func(it item) error { s.about.users = append(s.about.users, string(it.key)); return nil }},
		{"authRoles", true, func(it item) error { s.about.roles = append(s.about.roles, string(it.key)); return nil }},
	} {
		if bucket, ok := buckets[b.name]; ok {
			err = db.each(bucket, b.read)
		} else if !b.optional {
			err = fault.New(fault.Invalid, "%s is not a database of etcd, or is corrupt: it has no bucket %q", s.about.name, b.name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkFormat names the formats in which backup tools store snapshots.
func (s *Snapshot) checkFormat(size int64) error {
	start := make([]byte, min(size, sectorSize))
	if _, err := s.file.ReadAt(start, 0); err != nil || isBolt(start) {
		return err
	}
	if size == 0 {
		return errors.New("it is empty")
	}
	for _, archive := range []struct {
		name, magic string
		at          int
	}{{"gzip", "\x1f\x8b", 0}, {"zip", "PK\x03\x04", 0}, {"zstd", "\x28\xb5\x2f\xfd", 0}, {"xz", "\xfd7zXZ", 0}, {"bzip2", "BZh", 0}, {"tar", "ustar", 257}} {
		if bytes.HasPrefix(start[min(archive.at, len(start)):], []byte(archive.magic)) {
			return fault.New(fault.Invalid, "%s is a %s file", s.about.name, archive.name).WithHint("extract the snapshot first")
		}
	}
	return fault.New(fault.Invalid, "%s is not a snapshot of etcd, or its start is damaged", s.about.name).
		WithHint("specify a file that `etcdctl snapshot save` wrote, or member/snap/db; copy it in binary mode, not as text")
}

func (s *Snapshot) checkSum(size int64) error {
	switch size % sectorSize {
	case 0:
		s.about.warnings = append(s.about.warnings,
			"the file has no checksum, so a damaged value cannot be detected; the database of a member that crashed may also lack the latest writes")
		return nil
	case sha256.Size:
	default:
		return fmt.Errorf("its size, %d bytes, is not that of a database with or without a checksum", size)
	}
	sum, want := sha256.New(), make([]byte, sha256.Size)
	if _, err := io.Copy(sum, io.NewSectionReader(s.file, 0, size-sha256.Size)); err != nil {
		return err
	}
	if _, err := s.file.ReadAt(want, size-sha256.Size); err != nil {
		return err
	}
	if !bytes.Equal(sum.Sum(nil), want) {
		return errors.New("its SHA-256 checksum does not match")
	}
	return nil
}

// noteRevision parses a stored revision, and raises the latest one.
func (s *Snapshot) noteRevision(b []byte) (revision int64, deletion, ok bool) {
	deletion = len(b) == revisionSize+1 && b[revisionSize] == 't'
	if len(b) != revisionSize && !deletion || b[8] != '_' {
		return 0, false, false
	}
	revision = int64(binary.BigEndian.Uint64(b))
	s.latest = max(s.latest, revision)
	return revision, deletion, revision >= 0
}

func (s *Snapshot) readVersion(it item) error {
	revision, deletion, ok := s.noteRevision(it.key)
	if ok && len(it.value) == 0 {
		return nil // written by `etcdutl snapshot restore --bump-revision`
	}
	kv := &mvccpb.KeyValue{}
	if !ok || proto.Unmarshal(it.value, kv) != nil || len(kv.GetKey()) == 0 || !deletion && kv.GetModRevision() != revision {
		return fmt.Errorf("the key at offset %d is invalid", it.offset)
	}
	var location []byte
	if !deletion {
		location = little.AppendUint64(make([]byte, 0, 16), uint64(it.offset))
		location = little.AppendUint32(little.AppendUint32(location, uint32(len(it.value))), crc32.ChecksumIEEE(it.value))
	}
	return s.index.add(kv.GetKey(), location)
}

// readMeta reads the revision of the last compaction, which may have removed the newest versions.
func (s *Snapshot) readMeta(it item) error {
	if name := string(it.key); name == "scheduledCompactRev" || name == "finishedCompactRev" {
		if _, _, ok := s.noteRevision(it.value); !ok {
			return errors.New("its compacted revision is invalid")
		}
	}
	return nil
}

func (s *Snapshot) readLease(it item) error {
	l := &leasepb.Lease{}
	if proto.Unmarshal(it.value, l) != nil || len(it.key) != 8 || int64(binary.BigEndian.Uint64(it.key)) != l.GetID() {
		return fmt.Errorf("the lease at offset %d is invalid", it.offset)
	}
	s.ttls[l.GetID()] = max(l.GetTTL(), 1)
	return nil
}

func (s *Snapshot) describe(context.Context, string) (description, error) { return s.about, nil }

func (s *Snapshot) revision(context.Context, string) (int64, error) { return s.latest, nil }

func (s *Snapshot) leases(context.Context) ([]int64, error) {
	return slices.Collect(maps.Keys(s.ttls)), nil
}

func (s *Snapshot) ttl(_ context.Context, lease int64) (int64, error) { return s.ttls[lease], nil }

func (s *Snapshot) scan(ctx context.Context, prefix string, _ int64, visit func(*mvccpb.KeyValue) error) error {
	var newest pair
	emit := func() error {
		if len(newest.value) == 0 || !bytes.HasPrefix(newest.key, []byte(prefix)) {
			return ctx.Err()
		}
		stored, kv := make([]byte, little.Uint32(newest.value[8:])), &mvccpb.KeyValue{}
		_, err := s.file.ReadAt(stored, int64(little.Uint64(newest.value)))
		if err != nil || crc32.ChecksumIEEE(stored) != little.Uint32(newest.value[12:]) || proto.Unmarshal(stored, kv) != nil {
			return fault.New(fault.Invalid, "the snapshot %s changed or became unreadable during the import", s.about.name)
		}
		return visit(kv)
	}
	err := s.index.each(func(p pair) (err error) {
		if !bytes.Equal(p.key, newest.key) {
			err = emit()
		}
		newest = p
		return err
	})
	if err != nil {
		return err
	}
	return emit()
}
