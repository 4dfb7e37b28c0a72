package agent

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/internal/certs/certdir"
)

// A certificate and its key are in a directory of their own. The link currentPair leads to it, and the
// visible names are links through currentPair, so that one rename replaces both.
const (
	currentPair = "current"
	pairPrefix  = ".pair-"
	stateFile   = "state.json"
)

// subject is what a certificate was requested for. An empty tenant or namespace is that of the credential.
type subject struct {
	Tenant    string `json:"tenant"`
	Namespace string `json:"namespace"`
	Service   string `json:"service"`
}

// pairState is what a restarted agent needs to know about a certificate. Times are by the local clock,
// so that a difference from the clock of the servers does not delay a renewal.
type pairState struct {
	Subject   subject   `json:"subject"`
	Authority string    `json:"authority"`
	Issued    time.Time `json:"issued"`
	RenewAt   time.Time `json:"renew_at"`
}

// pair is a certificate whose key is known to match.
type pair struct {
	pairState
	leaf          *x509.Certificate
	intermediates *x509.CertPool
}

func parsePair(chain, key []byte, state pairState) (*pair, error) {
	parsed, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, err
	}
	p := &pair{pairState: state, leaf: parsed.Leaf, intermediates: x509.NewCertPool()}
	p.intermediates.AppendCertsFromPEM(chain)
	return p, nil
}

// chainsTo reports whether the certificate was issued under one of some roots, whatever the time is.
func (p *pair) chainsTo(roots []byte) bool {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(roots)
	_, err := p.leaf.Verify(x509.VerifyOptions{Roots: pool, Intermediates: p.intermediates, CurrentTime: p.leaf.NotAfter, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return err == nil
}

// readPair returns the certificate in a directory, or nil if it is missing, damaged or for another subject.
func readPair(dir string, want subject) *pair {
	chain, err1 := readInput(filepath.Join(dir, certdir.Certificate))
	key, err2 := readInput(filepath.Join(dir, certdir.Key))
	text, err3 := readInput(filepath.Join(dir, currentPair, stateFile))
	var state pairState
	if errors.Join(err1, err2, err3) != nil || json.Unmarshal(text, &state) != nil || state.Subject != want {
		return nil
	}
	p, _ := parsePair(chain, key, state) // a damaged pair is replaced
	return p
}

// writePair replaces the certificate and the key together. The previous pair stays until the next
// call, for a reader that has already resolved currentPair.
func writePair(dir string, chain, key []byte, keyMode fs.FileMode, state pairState) (err error) {
	text, err := json.Marshal(state)
	if err != nil {
		return err
	}
	name := pairPrefix + rand.Text()[:8]
	next := filepath.Join(dir, name)
	previous, _ := os.Readlink(filepath.Join(dir, currentPair)) // there may be none
	defer func() {
		current, _ := os.Readlink(filepath.Join(dir, currentPair))
		removePairs(dir, previous, current)
		err = fileError(err, "cannot write the certificate in %s", dir)
	}()
	if err := makeReadableDir(next); err != nil {
		return err
	}
	old, _ := os.Stat(filepath.Join(dir, certdir.Key)) // a new key keeps the owner and group of the old one
	err = errors.Join(
		writeCandidate(filepath.Join(next, certdir.Key), key, keyMode, old),
		writeCandidate(filepath.Join(next, certdir.Certificate), chain, 0o644, nil),
		writeCandidate(filepath.Join(next, stateFile), text, 0o644, nil))
	if err != nil {
		return err
	}
	_ = atomicfile.Sync(next) // not all file systems support this
	if err := link(dir, currentPair, name); err != nil {
		return err
	}
	return errors.Join(link(dir, certdir.Key, currentPair+"/"+certdir.Key), link(dir, certdir.Certificate, currentPair+"/"+certdir.Certificate))
}

// makeReadableDir creates a directory that the umask does not restrict, so that the modes of its
// files decide who reads them. It keeps an inherited setgid bit.
func makeReadableDir(path string) error {
	if err := os.Mkdir(path, 0o755); err != nil {
		return err
	}
	info, err := os.Lstat(path)
	if err != nil || info.Mode().Perm() == 0o755 {
		return err
	}
	return os.Chmod(path, info.Mode()|0o755)
}

// link atomically makes a name in a directory a symbolic link.
func link(dir, name, target string) error {
	path := filepath.Join(dir, name)
	if now, _ := os.Readlink(path); now == target {
		return nil
	}
	candidate := filepath.Join(dir, pairPrefix+rand.Text()[:8]+".tmp")
	if err := os.Symlink(target, candidate); err != nil {
		return err
	}
	return atomicfile.IgnoreDirSync(atomicfile.Rename(candidate, path))
}

// removePairs removes older pairs, and what an interrupted write has left.
func removePairs(dir, previous, current string) {
	entries, _ := os.ReadDir(dir) // the next renewal tries again
	for _, e := range entries {
		if name := e.Name(); strings.HasPrefix(name, pairPrefix) && name != previous && name != current {
			_ = os.RemoveAll(filepath.Join(dir, name))
		}
	}
}

// lockDir creates a directory, and keeps other agents out of it until unlockDir.
func lockDir(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fileError(err, "cannot create %s", dir)
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, fileError(err, "cannot open %s", dir)
	}
	// Other errors mean that the file system has no locks.
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		_ = f.Close() // nothing was written
		return nil, fault.New(fault.Conflict, "another agent maintains the certificate in %s", dir).WithHint("give each agent a directory of its own")
	}
	return f, nil
}

// unlockDir releases the result of lockDir. Closing it is not enough: a child process shares the lock
// between its fork and its exec.
func unlockDir(f *os.File) {
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN)
	_ = f.Close() // nothing was written
}
