package cli

import (
	"errors"
	"io/fs"
	"os"

	"supercluster/internal/fault"
)

// secretFile is a new file that only its owner can read. It is made before what it is for, so that a path that does not do costs no
// secret, and is gone again if nothing was written.
type secretFile struct {
	file *os.File
	kept bool
}

func newSecret(path string) (*secretFile, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil, fault.Field("--out", "%s already exists", path).WithHint("specify a new file: the existing file may be readable by other users")
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot write %s", path)
	}
	return &secretFile{file: file}, nil
}

// write takes what a function gave that made the text.
func (s *secretFile) write(text []byte, err error) error {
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

func (s *secretFile) close() {
	_ = s.file.Close() // synced
	if !s.kept {
		_ = os.Remove(s.file.Name())
	}
}
