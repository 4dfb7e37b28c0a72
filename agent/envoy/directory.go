package envoy

import (
	"os"
	"path/filepath"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
)

const (
	bootstrapFile   = "envoy.yaml"
	addressFile     = "admin-address"
	socketFile      = "admin.sock"
	tokenFile       = "token.json"
	caFile          = "ca.json"
	certificateFile = "certificate.json"
)

// Dir is the directory with the files of one Envoy. Only the current user can access it.
type Dir string

// NewDir creates a Dir in the temporary directory.
func NewDir() (Dir, error) {
	const maxParent = 60 // the path of a socket has at most 103 bytes on macOS
	parent, err := filepath.Abs(os.TempDir())
	if err != nil || len(parent) > maxParent {
		parent = "/tmp"
	}
	path, err := os.MkdirTemp(parent, "supercluster-proxy-")
	if err != nil {
		return "", fault.Wrap(fault.Invalid, err, "cannot create a directory for Envoy's files").WithHint("set TMPDIR to a writable directory")
	}
	return Dir(path), nil
}

// AdminSocket returns the path for the socket of the admin interface.
func (d Dir) AdminSocket() string { return d.file(socketFile) }

// TokenSecret returns the path of the file that SetToken writes.
func (d Dir) TokenSecret() string { return d.file(tokenFile) }

// SetToken replaces the file from which Envoy reads its token.
func (d Dir) SetToken(secret []byte) error { return d.write(tokenFile, secret) }

// CASecret returns the path of the file that SetCA writes.
func (d Dir) CASecret() string { return d.file(caFile) }

// SetCA replaces the file from which Envoy reads the CA of the servers.
func (d Dir) SetCA(secret []byte) error { return d.write(caFile, secret) }

// CertificateSecret returns the path of the file that SetCertificate writes.
func (d Dir) CertificateSecret() string { return d.file(certificateFile) }

// SetCertificate replaces the file from which Envoy reads its certificate for the servers.
func (d Dir) SetCertificate(secret []byte) error { return d.write(certificateFile, secret) }

// Remove deletes the directory and its files.
func (d Dir) Remove() error { return os.RemoveAll(string(d)) }

func (d Dir) file(name string) string { return filepath.Join(string(d), name) }

// write replaces a file by renaming, which is the only change that Envoy watches for.
func (d Dir) write(name string, data []byte) error {
	if err := atomicfile.IgnoreDirSync(atomicfile.Write(d.file(name), data)); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot write a file for Envoy")
	}
	return nil
}
