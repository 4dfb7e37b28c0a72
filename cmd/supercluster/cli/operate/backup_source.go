package operate

import (
	"cmp"
	"context"
	"io"
	"os"
	"slices"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/region"
	"supercluster/region/archive"
	"supercluster/secrets/keyfiles"
	"supercluster/secrets/keyring"
)

// BackupSource has the flags of commands that read backups.
type BackupSource struct {
	Access archive.Access
	key    string
	keys   []age.Identity
	// configFile and keyFiles name the keys of regions, which Prepare reads into regionKeys.
	configFile string
	keyFiles   []string
	regionKeys []keyring.Keys
	stdin      io.Reader
}

// UseKeysOf adds the keys in the configuration of a server. It is called before Prepare.
func (s *BackupSource) UseKeysOf(c config.Server) {
	if c.Secrets != (config.Secrets{}) {
		s.regionKeys = append(s.regionKeys, keyfiles.All(c.Secrets))
	}
}

// configFlag adds --config to a command that has no other use for it.
func (s *BackupSource) configFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.configFile, "config", "", "configuration file of a server, which names the secrets.key or the KMS of the backup")
}

// BackupSourceFlags adds the flags for a bucket and for key files to a command, and with decrypts the one for an age key.
func BackupSourceFlags(cmd *cobra.Command, getenv func(string) string, decrypts bool) *BackupSource {
	s := &BackupSource{Access: archive.Access{Getenv: getenv}}
	cmd.Flags().StringVar(&s.Access.File, "credentials", "", "file with the S3 endpoint and credentials, used instead of the AWS_* variables")
	cmd.Flags().StringVar(&s.Access.Profile, "profile", "", "section of the credentials file to use instead of [default]")
	cmd.Flags().StringArrayVar(&s.keyFiles, "secrets-key", nil, "file with the secrets.key of the backup")
	if decrypts {
		cmd.Flag("secrets-key").Usage += "; can be repeated"
		cmd.Flags().StringVar(&s.key, "age-key", "", "file with the private key of a recipient, or - for standard input")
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
	if err := s.readRegionKeys(cmd); err != nil {
		return err
	}
	return s.readKeys(cmd.Context())
}

// readRegionKeys reads the keys of --secrets-key and --config.
func (s *BackupSource) readRegionKeys(cmd *cobra.Command) error {
	if cmd.Flags().Changed("secrets-key") && (len(s.keyFiles) == 0 || slices.Contains(s.keyFiles, "")) {
		return fault.Field("--secrets-key", "is empty").WithHint("specify a copy of the server's secrets.key")
	}
	if slices.Contains(s.keyFiles, standardStream) {
		return fault.Field("--secrets-key", "must be a path, not -").WithHint("specify a copy of the server's secrets.key")
	}
	for _, file := range s.keyFiles {
		path, err := config.Path(file)
		if err != nil {
			return err
		}
		key, err := keyfiles.LoadForBackup("--secrets-key", path)
		if err != nil {
			return err
		}
		s.regionKeys = append(s.regionKeys, keyring.Keys{Key: key})
	}
	if s.configFile == "" {
		return nil
	}
	if err := CheckConfigPath(s.configFile); err != nil {
		return err
	}
	c, _, err := config.Load(config.Sources{File: s.configFile, Env: os.Environ()})
	s.UseKeysOf(c)
	return err
}

// readKeys reads the file of --age-key once, since it may be a pipe.
func (s *BackupSource) readKeys(ctx context.Context) error {
	path, err := config.Path(s.key)
	switch {
	case err != nil:
	case path == standardStream && s.stdin != nil:
		s.keys, err = archive.ReadIdentities(s.stdin, "standard input")
	default:
		s.keys, err = archive.Identities(path)
	}
	var sources []archive.KeySource
	for i := range s.regionKeys {
		sources = append(sources, &s.regionKeys[i])
	}
	s.keys = append(s.keys, archive.RegionIdentity(ctx, sources))
	return err
}

// Open opens one backup in the file system.
func (s *BackupSource) Open(path string) (io.ReadCloser, error) {
	return s.decrypt(region.OpenBackup(path))
}

func (s *BackupSource) decrypt(file io.ReadCloser, err error) (io.ReadCloser, error) {
	if err != nil {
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
