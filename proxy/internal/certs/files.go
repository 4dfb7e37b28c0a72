package certs

import (
	"context"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"

	"supercluster/internal/base/textfile"
)

const (
	pollInterval = time.Second
	maxFileSize  = 4 << 20
)

// watch is a certificate in files.
type watch struct {
	pair       *tlsv3.TlsCertificate
	chain, key os.FileInfo // just before the last attempt to load them
	failed     bool
}

// Run loads files again when they change, until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			s.poll()
		}
	}
}

func (s *Store) poll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, w := range s.watched {
		changed := !same(w.chain, stat(w.pair.GetCertificateChain())) || !same(w.key, stat(w.pair.GetPrivateKey()))
		if !changed && !w.failed {
			continue
		}
		if err := s.reload(name, w); err != nil && changed {
			s.Log.Warn("cannot load the changed files of a certificate", "secret", name, "error", err)
		}
	}
}

// reload requires s.mu.
func (s *Store) reload(name string, w *watch) error {
	w.chain, w.key = stat(w.pair.GetCertificateChain()), stat(w.pair.GetPrivateKey())
	pair, err := loadPair(w.pair)
	if w.failed = err != nil; !w.failed {
		s.secrets.Store(name, pair)
	}
	return err
}

// stat returns nil unless the source is a file that exists.
func stat(source *corev3.DataSource) os.FileInfo {
	info, _ := os.Stat(source.GetFilename())
	return info
}

func same(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

func read(source *corev3.DataSource) ([]byte, error) {
	path := source.GetFilename()
	if path == "" {
		return append([]byte(source.GetInlineString()), source.GetInlineBytes()...), nil
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // opening a named pipe would block
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxFileSize {
		return nil, fmt.Errorf("%s must be a regular file of at most %d MiB", path, maxFileSize>>20)
	}
	return io.ReadAll(textfile.NewReader(io.LimitReader(f, maxFileSize)))
}
