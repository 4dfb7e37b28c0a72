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
	"supercluster/internal/base/textfile"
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

// ReadText is like Read, but converts the file to UTF-8 without a byte-order mark.
func ReadText(path string) ([]byte, error) {
	data, err := Read(path)
	if err != nil {
		return nil, err
	}
	return textfile.Decode(data), nil
}

// KeyPair is like tls.LoadX509KeyPair, but reads the files with ReadText.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := ReadText(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadText(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
