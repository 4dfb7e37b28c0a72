package tlsfiles

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/internal/certs/pemtext"
)

// material is what a set of files gives when they fit together.
type material struct {
	certificate tls.Certificate
	authorities []*x509.Certificate
	pool        *x509.CertPool
}

// content is what the files hold at one time, or why they can not be read.
type content struct {
	files         Files
	cert, key, ca file
}

type file struct {
	data []byte
	err  error
}

func read(f Files) content {
	one := func(path string) (x file) {
		if path != "" {
			x.data, x.err = readPEM(path)
		}
		return x
	}
	c := content{files: f, cert: one(f.Cert), key: one(f.Key), ca: one(f.CA)}
	if c.ca.err != nil {
		if info, err := os.Stat(f.CA); err == nil && info.IsDir() {
			c.ca.data, c.ca.err = readAuthorities(f.CA)
		}
	}
	return c
}

// readAuthorities joins the files below a directory that contain certificates, as Consul does for ca_path.
func readAuthorities(directory string) (all []byte, _ error) {
	err := fs.WalkDir(os.DirFS(directory), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		path := filepath.Join(directory, name)
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			return err
		}
		data, err := readPEM(path)
		for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
			if block.Type == "CERTIFICATE" {
				all = append(all, pem.EncodeToMemory(block)...)
			}
		}
		return err
	})
	return all, err
}

// readPEM reads a PEM file as editors save it.
func readPEM(path string) ([]byte, error) {
	data, err := inputfile.ReadText(path)
	if err != nil {
		return nil, err
	}
	text, err := pemtext.Repair(string(data))
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return []byte(text), nil
}

type digest [sha256.Size]byte

// digest tells one content from another without keeping a private key.
func (c *content) digest() (d digest) {
	h := sha256.New()
	for _, one := range []file{c.cert, c.key, c.ca} {
		text := one.data
		if one.err != nil {
			text = []byte(one.err.Error())
		}
		_ = binary.Write(h, binary.BigEndian, uint64(len(text))) // it never fails
		h.Write(text)
	}
	return digest(h.Sum(nil))
}

func (c *content) parse(now time.Time) (*material, error) {
	cert, err := c.pair(now)
	if err != nil {
		return nil, err
	}
	authorities, err := c.authorities()
	if err != nil {
		return nil, err
	}
	return &material{certificate: cert, authorities: authorities, pool: poolOf(authorities)}, nil
}

// pair gives certificate and key, which must fit and hold now.
func (c *content) pair(now time.Time) (tls.Certificate, error) {
	err := c.cert.err
	if err == nil {
		err = c.key.err
	}
	var cert tls.Certificate
	if err == nil {
		cert, err = tls.X509KeyPair(c.cert.data, c.key.data)
	}
	if err != nil {
		return cert, fault.Wrap(fault.Invalid, err, "cannot use certificate %s with key %s", c.files.Cert, c.files.Key)
	}
	if now.After(cert.Leaf.NotAfter) {
		return cert, fault.New(fault.Invalid, "certificate %s expired at %s", c.files.Cert, cert.Leaf.NotAfter.UTC().Format(time.RFC3339)).
			WithHint("issue a new certificate")
	}
	if now.Before(cert.Leaf.NotBefore) {
		return cert, fault.New(fault.Invalid, "certificate %s is not valid before %s", c.files.Cert, cert.Leaf.NotBefore.UTC().Format(time.RFC3339)).
			WithHint("check the clock of this machine")
	}
	return cert, nil
}

// authorities gives the certificates of the CA file, of which there is one at least.
func (c *content) authorities() ([]*x509.Certificate, error) {
	if c.ca.err != nil {
		return nil, fault.Wrap(fault.Invalid, c.ca.err, "cannot read CA file %s", c.files.CA)
	}
	all, err := certificates(c.ca.data)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "CA file %s contains a certificate that cannot be parsed", c.files.CA)
	}
	if len(all) == 0 {
		return nil, fault.New(fault.Invalid, "CA file %s contains no PEM certificate", c.files.CA)
	}
	return all, nil
}

// certificates gives those of a PEM text and leaves out all else.
func certificates(data []byte) (all []*x509.Certificate, err error) {
	for {
		var block *pem.Block
		if block, data = pem.Decode(data); block == nil {
			return all, nil
		}
		if block.Type != pemCertificate {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		all = append(all, cert)
	}
}

func poolOf(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range all {
		pool.AddCert(cert)
	}
	return pool
}
