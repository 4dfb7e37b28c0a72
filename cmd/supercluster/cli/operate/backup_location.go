package operate

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"

	"supercluster/internal/base/fault"
	"supercluster/region/archive"
	"supercluster/region/backup"
)

// BackupLocation is what an argument of a backup command names: one file, a directory, or a prefix
// of a bucket. All commands resolve their arguments with Locate, and so find the same backups.
type BackupLocation struct {
	Target string
	// IsFile is set if Target names one file, which is then the only one in Singles.
	IsFile bool
	// Archive holds Scheduled, the files of schedules. Singles are all other files.
	Archive   *archive.Archive
	Scheduled []archive.File
	Singles   []SingleBackup
	// Positions name the newest file of each schedule. Missing has those whose file is not in Scheduled.
	Positions, Missing []archive.Position
}

// SingleBackup is a file that is restored by itself.
type SingleBackup struct {
	Path string
	// Open returns the decrypted content. If Stream is set, it works only once.
	Open   func() (io.ReadCloser, error)
	Stream bool

	section *io.SectionReader // as it is stored; nil if it is not a regular file
	keys    []age.Identity
}

// Locate lists a location. A local path that is not a directory counts as a file, even if it does
// not exist. The caller closes the result.
func (s *BackupSource) Locate(ctx context.Context, target string) (*BackupLocation, error) {
	if err := archive.CheckTarget(target); err != nil {
		return nil, err
	}
	if target == standardStream {
		open := func() (io.ReadCloser, error) { return s.decrypt(io.NopCloser(s.stdin), nil) }
		return &BackupLocation{Target: target, IsFile: true, Singles: []SingleBackup{{Path: target, Open: open, Stream: true}}}, nil
	}
	if !archive.IsBucket(target) {
		if info, err := os.Stat(target); err != nil || !info.IsDir() {
			return s.localFile(ctx, target, info)
		}
	}
	at, err := s.list(ctx, target)
	if err == nil && archive.IsBucket(target) && len(at.Scheduled)+len(at.Singles) == 0 {
		return s.orObject(ctx, at), nil
	}
	return at, err
}

// localFile is the location of one local file. info is nil if the file cannot be found.
func (s *BackupSource) localFile(ctx context.Context, path string, info os.FileInfo) (*BackupLocation, error) {
	at := &BackupLocation{Target: path, IsFile: true}
	f := SingleBackup{Path: path, Open: func() (io.ReadCloser, error) { return s.Open(path) }, keys: s.keys}
	switch {
	case info == nil:
	case info.Mode().IsRegular():
		dir, name := filepath.Split(path)
		var err error
		if at.Archive, err = archive.Open(cmp.Or(dir, "."), s.Access); err != nil {
			return nil, err
		}
		f.section = at.Archive.Section(ctx, archive.Entry{Name: name, Size: info.Size()})
	default: // /dev/stdin and the <(...) of a shell
		f.Stream = strings.HasPrefix(path, "/dev/") || strings.HasPrefix(path, "/proc/")
	}
	at.Singles = []SingleBackup{f}
	return at, nil
}

// list is the location of a directory or of a prefix of a bucket.
func (s *BackupSource) list(ctx context.Context, target string) (*BackupLocation, error) {
	a, err := archive.Open(target, s.Access)
	if err != nil {
		return nil, err
	}
	scheduled, other, err := a.Contents(ctx)
	if err != nil {
		a.Close()
		return nil, err
	}
	at := &BackupLocation{Target: target, Archive: a, Scheduled: scheduled}
	for _, e := range other {
		if p, ok := e.Position(); ok {
			at.Positions = append(at.Positions, p)
			continue
		}
		// Other objects are left out, since looking at one costs requests.
		if !archive.IsBucket(target) || hasBackupSuffix(e.Name) {
			at.Singles = append(at.Singles, s.entry(ctx, at, e))
		}
	}
	at.Missing = archive.Missing(at.Positions, scheduled)
	return at, nil
}

func (s *BackupSource) entry(ctx context.Context, in *BackupLocation, e archive.Entry) SingleBackup {
	return SingleBackup{
		Path: strings.TrimRight(in.Target, "/") + "/" + e.Name, section: in.Archive.Section(ctx, e), keys: s.keys,
		Open: func() (io.ReadCloser, error) { return s.decrypt(in.Archive.GetEntry(ctx, e)) },
	}
}

// orObject returns the location of the object that has the name of an empty prefix, or else that
// prefix.
func (s *BackupSource) orObject(ctx context.Context, empty *BackupLocation) *BackupLocation {
	cut := strings.LastIndex(empty.Target, "/")
	name := empty.Target[cut+1:]
	if cut < len("s3://") || name == "" {
		return empty
	}
	a, err := archive.Open(empty.Target[:cut], s.Access)
	if err != nil {
		return empty
	}
	e, found := a.Find(ctx, name)
	if !found {
		a.Close()
		return empty
	}
	empty.Close()
	file := s.entry(ctx, &BackupLocation{Target: empty.Target[:cut], Archive: a}, e)
	return &BackupLocation{Target: empty.Target, IsFile: true, Archive: a, Singles: []SingleBackup{file}}
}

func hasBackupSuffix(name string) bool {
	return strings.HasSuffix(strings.TrimSuffix(name, archive.EncryptedSuffix), backup.Suffix)
}

// Backups returns the Singles that are named like backups.
func (l *BackupLocation) Backups() []SingleBackup {
	return slices.DeleteFunc(slices.Clone(l.Singles), func(f SingleBackup) bool { return !l.IsFile && !hasBackupSuffix(f.Path) })
}

// CheckHasBackups fails for a directory or a prefix without any backup.
func (l *BackupLocation) CheckHasBackups() error {
	if len(l.Scheduled)+len(l.Backups()) > 0 {
		return nil
	}
	return fault.New(fault.NotFound, "no backup found in %s: no file name ends in %s", l.Target, backup.Suffix).
		WithHint("specify the directory passed to `supercluster backup create --out`, or the location in the schedule's `to` field")
}

// Close releases the connections to a bucket.
func (l *BackupLocation) Close() {
	if l.Archive != nil {
		l.Archive.Close()
	}
}
