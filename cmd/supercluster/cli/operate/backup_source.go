package operate

import (
	"cmp"
	"context"
	"io"
	"slices"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"supercluster/internal/base/fault"
	"supercluster/internal/config"
	"supercluster/region"
	"supercluster/region/archive"
)

// BackupSource has the flags of commands that read backups.
type BackupSource struct {
	Access archive.Access
	key    string
	keys   []age.Identity
	stdin  io.Reader
}

// BackupSourceFlags adds the flags for a bucket to a command, and with decrypts the one for a key.
func BackupSourceFlags(cmd *cobra.Command, getenv func(string) string, decrypts bool) *BackupSource {
	s := &BackupSource{Access: archive.Access{Getenv: getenv}}
	cmd.Flags().StringVar(&s.Access.File, "credentials", "", "file with the S3 endpoint and credentials, used instead of the AWS_* variables")
	cmd.Flags().StringVar(&s.Access.Profile, "profile", "", "section of the credentials file to use instead of [default]")
	if decrypts {
		cmd.Flags().StringVar(&s.key, "age-key", "", "file with the private key for encrypted backups, or - for standard input")
	}
	return s
}

// Prepare checks the flags and the locations that a command was given, and reads the key.
func (s *BackupSource) Prepare(cmd *cobra.Command, targets ...string) (err error) {
	for _, target := range targets {
		if err := archive.CheckTarget(target); err != nil {
			return err
		}
	}
	if all := append(slices.Clone(targets), s.key); slices.Contains(all[slices.Index(all, standardStream)+1:], standardStream) {
		return fault.New(fault.Invalid, "- is specified twice, but standard input can be read only once").WithHint("specify a file for one of them")
	}
	if s.Access.File == standardStream {
		return fault.Field("--credentials", "must be a path, not -").WithHint("specify a file, or set the AWS_* variables")
	}
	if err := cmp.Or(notURL("--credentials", s.Access.File), notURL("--age-key", s.key)); err != nil {
		return err
	}
	if s.Access.File+s.Access.Profile != "" && !slices.ContainsFunc(targets, archive.IsBucket) {
		cmd.PrintErrln("warning: --credentials and --profile have no effect without an s3:// location")
	}
	if s.Access.File, err = config.Path(s.Access.File); err != nil {
		return err
	}
	s.stdin = cmd.InOrStdin()
	return s.readKeys()
}

// readKeys reads the file of --age-key once, since it may be a pipe.
func (s *BackupSource) readKeys() error {
	if s.keys != nil {
		return nil
	}
	path, err := config.Path(s.key)
	switch {
	case err != nil:
	case path == standardStream && s.stdin != nil:
		s.keys, err = archive.ReadIdentities(s.stdin, "standard input")
	default:
		s.keys, err = archive.Identities(path)
	}
	return err
}

// Scheduled calls use with the files that schedules wrote to a bucket or folder. It returns false for a path that has none.
func (s *BackupSource) Scheduled(ctx context.Context, target string, use func(*archive.Archive, []archive.File) error) (bool, error) {
	at, err := s.Locate(ctx, target)
	if err != nil {
		return true, err
	}
	defer at.Close()
	if at.IsFile || len(at.Scheduled) == 0 && !archive.IsBucket(target) {
		return false, nil
	}
	return true, use(at.Archive, at.Scheduled)
}

// Open opens one backup in the file system.
func (s *BackupSource) Open(path string) (io.ReadCloser, error) {
	return s.decrypt(region.OpenBackup(path))
}

func (s *BackupSource) decrypt(file io.ReadCloser, err error) (io.ReadCloser, error) {
	if err != nil {
		return nil, err
	}
	if err := s.readKeys(); err != nil {
		file.Close()
		return nil, err
	}
	return archive.Decrypt(file, s.keys)
}

// Files returns the files of a span for a replay.
func (s *BackupSource) Files(ctx context.Context, a *archive.Archive, span archive.Span) (all []region.BackupFile) {
	for _, f := range span.Files {
		all = append(all, region.BackupFile{Name: f.Name(), Open: func() (io.ReadCloser, error) { return s.decrypt(a.Get(ctx, f)) }})
	}
	return all
}
