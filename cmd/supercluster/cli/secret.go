package cli

import (
	"errors"
	"io/fs"
	"os"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
)

// SecretFile is a new file that only its owner can read. Create it before the secret, so that an
// invalid path does not waste the secret.
type SecretFile struct {
	file *os.File
	kept bool
}

// NewSecretFile creates the file. It fails if the path exists.
func NewSecretFile(path string) (*SecretFile, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil, fault.Field("--out", "%s already exists", path).WithHint("specify a new file: the existing file may be readable by other users")
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot write %s", path)
	}
	return &SecretFile{file: file}, nil
}

// Write writes and syncs text, unless err is not nil. The parameters match the results of an
// encoder.
func (s *SecretFile) Write(text []byte, err error) error {
	if err != nil {
		return err
	}
	if _, err = s.file.Write(text); err == nil {
		err = s.file.Sync()
	}
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot write %s", s.file.Name())
	}
	s.kept = true
	return nil
}

// Close closes the file, and removes it if nothing was written.
func (s *SecretFile) Close() {
	_ = s.file.Close() // synced
	if !s.kept {
		_ = os.Remove(s.file.Name())
	}
}

// WriteAs writes text and renames the file to path.
func (s *SecretFile) WriteAs(path, text string) error {
	if err := s.Write([]byte(text), nil); err != nil {
		return err
	}
	if err := atomicfile.IgnoreDirSync(atomicfile.Rename(s.file.Name(), path)); err != nil {
		s.kept = false
		return fault.Wrap(fault.Unavailable, err, "cannot write %s", path)
	}
	return nil
}
