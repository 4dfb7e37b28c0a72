// Package snapshotfile builds a file that etcd can restore: a bbolt database with etcd's buckets.
//
// The file has one version of each key, and is compacted at its revision. It is temporary and readable only
// by its owner. Where the system allows it, the file has no name, so that a crash leaves nothing behind.
// A File is not safe for concurrent use.
package snapshotfile

import (
	"encoding/binary"
	"errors"
	"io"
	"os"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

const (
	// batchBytes and batchRows bound a bbolt transaction, which is held in memory.
	batchBytes = 8 << 20
	batchRows  = 4096
)

// ErrTooLarge is returned when the file has grown beyond its limit.
var ErrTooLarge = errors.New("the snapshot exceeds its size limit")

// buckets are those that etcd expects to exist.
var buckets = []string{"key", "meta", "lease", "alarm", "cluster", "members", "members_removed", "auth", "authUsers", "authRoles"}

// File is a snapshot that is being built.
type File struct {
	file  *os.File
	named bool
	db    *bbolt.DB
	tx    *bbolt.Tx
	limit int64
	// bytes and rows are those of the open transaction.
	bytes, rows int
	keys        uint64
}

// Create starts a snapshot at a revision. The file may exceed limit by one batch. It must be closed.
func Create(dir string, revision uint64, limit int64) (*File, error) {
	file, err := os.CreateTemp(dir, "supercluster-etcd-snapshot-")
	if err != nil {
		return nil, err
	}
	f := &File{file: file, named: os.Remove(file.Name()) != nil, limit: limit}
	f.db, err = bbolt.Open(file.Name(), 0o600, &bbolt.Options{
		NoSync: true, NoGrowSync: true, FreelistType: bbolt.FreelistMapType,
		OpenFile: func(string, int, os.FileMode) (*os.File, error) { return file, nil },
	})
	if err == nil {
		err = f.initialize(revision)
	}
	if err != nil {
		_ = f.Close() // keep the first error
		return nil, err
	}
	return f, nil
}

func (f *File) initialize(revision uint64) (err error) {
	if f.tx, err = f.db.Begin(true); err != nil {
		return err
	}
	for _, name := range buckets {
		if _, err := f.tx.CreateBucket([]byte(name)); err != nil {
			return err
		}
	}
	// etcd continues from the compacted revision if no key has a later one. The file names no storage
	// version, so that older releases of etcd restore it too.
	one := binary.BigEndian.AppendUint64(nil, 1)
	return errors.Join(
		f.put("meta", []byte("scheduledCompactRev"), revisionKey(revision, 0)),
		f.put("meta", []byte("finishedCompactRev"), revisionKey(revision, 0)),
		f.put("meta", []byte("consistent_index"), one),
		f.put("meta", []byte("term"), one),
	)
}

// revisionKey encodes a revision and the position of a change within it.
func revisionKey(revision, position uint64) []byte {
	return binary.BigEndian.AppendUint64(append(binary.BigEndian.AppendUint64(nil, revision), '_'), position)
}

// AddKey adds a key.
func (f *File) AddKey(kv *mvccpb.KeyValue) error {
	f.keys++ // positions only have to be unique
	return f.putMessage("key", revisionKey(uint64(kv.GetModRevision()), f.keys), kv)
}

// AddLease adds a lease, which has its full TTL after a restore.
func (f *File) AddLease(id uint64, seconds int64) error {
	const idField, ttlField = 1, 2
	value := protowire.AppendVarint(protowire.AppendTag(nil, idField, protowire.VarintType), id)
	value = protowire.AppendVarint(protowire.AppendTag(value, ttlField, protowire.VarintType), uint64(seconds))
	return f.put("lease", binary.BigEndian.AppendUint64(nil, id), value)
}

// AddUser adds a user.
func (f *File) AddUser(u *authpb.User) error { return f.putMessage("authUsers", u.GetName(), u) }

// AddRole adds a role.
func (f *File) AddRole(r *authpb.Role) error { return f.putMessage("authRoles", r.GetName(), r) }

// EnableAuthentication makes the restored etcd require one of the users.
func (f *File) EnableAuthentication() error { return f.put("auth", []byte("authEnabled"), []byte{1}) }

func (f *File) putMessage(bucket string, key []byte, m proto.Message) error {
	value, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	return f.put(bucket, key, value)
}

func (f *File) put(bucket string, key, value []byte) error {
	if err := f.tx.Bucket([]byte(bucket)).Put(key, value); err != nil {
		return err
	}
	if f.bytes, f.rows = f.bytes+len(value), f.rows+1; f.bytes < batchBytes && f.rows < batchRows {
		return nil
	}
	return f.commit()
}

// commit writes the open transaction and begins another.
func (f *File) commit() (err error) {
	if err := f.tx.Commit(); err != nil {
		return err
	}
	f.bytes, f.rows = 0, 0
	if f.tx, err = f.db.Begin(true); err == nil && f.tx.Size() > f.limit {
		return ErrTooLarge
	}
	return err
}

// Finish returns the contents, which can be read until Close. In a snapshot, their SHA-256 follows them.
func (f *File) Finish() (*io.SectionReader, error) {
	if err := f.commit(); err != nil {
		return nil, err
	}
	return io.NewSectionReader(f.file, 0, f.tx.Size()), nil
}

// Close removes the file.
func (f *File) Close() (err error) {
	if f.tx != nil {
		_ = f.tx.Rollback() // it fails if a commit has ended the transaction
	}
	if f.db != nil {
		err = f.db.Close()
	}
	_ = f.file.Close() // bbolt has usually closed it
	if f.named {
		err = errors.Join(err, os.Remove(f.file.Name()))
	}
	return err
}
