// Package inputfile reads the files that a flag, a variable or the configuration names.
//
// A wrong path can name a disk image or a device, so it reads no more than MaxBytes of any file. The package is safe for
// concurrent use.
package inputfile

import (
	"crypto/tls"
	"errors"
	"io"
	"io/fs"
	"os"

	"supercluster/internal/base/fault"
)

// MaxBytes is the size of the largest file.
const MaxBytes = 16 << 20

// ErrTooLarge reports input of more than MaxBytes.
var ErrTooLarge = errors.New("the file is larger than " + fault.Size(MaxBytes))

// ReadAll is like io.ReadAll, but fails with ErrTooLarge after MaxBytes.
func ReadAll(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(data) > MaxBytes {
		return nil, ErrTooLarge
	}
	return data, nil
}

// Read is like os.ReadFile, but fails after MaxBytes. Every error is a *fs.PathError, so that a caller can omit the path.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	data, err := ReadAll(f)
	if errors.Is(err, ErrTooLarge) {
		return nil, &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return data, err
}

// KeyPair is like tls.LoadX509KeyPair, but reads the files with Read.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
