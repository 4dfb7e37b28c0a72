package audit

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"supercluster/internal/base/atomicfile"
)

const (
	headName = "head.json"
	keyName  = "signing.key"
	// headSize is the size of the head file. The file is overwritten in place, which needs no free
	// space, and a single sector is written atomically.
	headSize = 512
)

// errMalformed reports a head or key file whose contents are not valid.
var errMalformed = errors.New("the file is malformed or its signature is invalid")

// head is a signed statement of where a log begins and ends.
type head struct {
	Node string `json:"node"`
	// First is the oldest entry that retention has kept, and Before the hash that precedes it, if
	// that is known.
	First  uint64 `json:"first"`
	Before string `json:"before"`
	// Last and Hash identify the newest entry.
	Last uint64 `json:"last"`
	Hash string `json:"hash"`
	// Closed is set by a shutdown that wrote every entry: no entry follows Last.
	Closed    bool   `json:"closed"`
	Signer    string `json:"signer"`
	Signature []byte `json:"signature"`
}

func (h *head) statement() []byte {
	return fmt.Appendf(nil, "supercluster audit head 1\n%s\n%d\n%s\n%d\n%s\n%t\n",
		h.Node, h.First, h.Before, h.Last, h.Hash, h.Closed)
}

// valid reports whether the head was signed by the key that it names.
func (h *head) valid() bool {
	key, err := hex.DecodeString(h.Signer)
	return err == nil && len(key) == ed25519.PublicKeySize && len(h.Hash) == len(digest{}) &&
		ed25519.Verify(key, h.statement(), h.Signature)
}

func readHead(dir string) (*head, error) {
	data, err := os.ReadFile(filepath.Join(dir, headName))
	if err != nil {
		return nil, err
	}
	h := &head{}
	if json.Unmarshal(data, h) != nil || !h.valid() {
		return nil, errMalformed
	}
	return h, nil
}

func readKey(dir string) (ed25519.PrivateKey, error) {
	data, err := os.ReadFile(filepath.Join(dir, keyName))
	if err != nil {
		return nil, err
	}
	seed, err := hex.DecodeString(string(bytes.TrimSpace(data)))
	if err != nil || len(seed) != ed25519.SeedSize {
		return nil, errMalformed
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

// lost reports whether an error from readHead or readKey means that the file is gone or invalid.
func lost(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, errMalformed) }

// signer keeps the head of the local log and its file.
type signer struct {
	dir string
	key ed25519.PrivateKey

	mu   sync.Mutex
	head head
	// saved is set once this process has written the head.
	saved bool
}

// current returns the head, and whether it is on disk.
func (s *signer) current() (head, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.head, s.saved
}

// update changes, signs and writes the head. If that fails, the head is unchanged. It also writes
// the key if its file is missing.
func (s *signer) update(change func(*head)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.head
	change(&next)
	next.Signature = ed25519.Sign(s.key, next.statement())
	data, err := json.Marshal(next)
	if err != nil {
		return err
	}
	data = fmt.Appendf(nil, "%-*s\n", headSize-1, data)
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	if key, _ := readKey(s.dir); !s.key.Equal(key) {
		if err := atomicfile.Write(filepath.Join(s.dir, keyName), fmt.Appendf(nil, "%x\n", s.key.Seed())); err != nil {
			return err
		}
	}
	path := filepath.Join(s.dir, headName)
	if info, statErr := os.Stat(path); statErr == nil && info.Size() == int64(len(data)) {
		err = overwrite(path, data)
	} else {
		err = atomicfile.Write(path, data)
	}
	if err == nil {
		s.head, s.saved = next, true
	}
	return err
}

// advance signs a head that ends at an entry, which must be on disk.
func (s *signer) advance(last link) error {
	return s.update(func(h *head) {
		if last.sequence > h.Last {
			h.Last, h.Hash = last.sequence, string(last.hash[:])
		}
	})
}
