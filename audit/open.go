package audit

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
)

// lockDir keeps other processes out of a directory until the returned file is closed. On a disk
// that is too full to create the directory, it returns nil, so that the node can start.
func lockDir(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); diskFull(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		_ = f.Close() // nothing was written
		return nil, fault.New(fault.Conflict, "audit directory %s is in use by another process", dir).
			WithHint("give each node its own audit.dir")
	}
	return f, nil
}

func diskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// recovery finds where a log continues after a start, and what happened to it in the meantime.
type recovery struct {
	dir   string
	files []segment
	// stored is the head in the directory, and anchored the one in the store. Either may be nil.
	stored, anchored *head
	last             link
	// notes are recorded as the first entries.
	notes []Entry
}

// open continues the log in the directory, or begins one.
func (l *Log) open(anchored *head) (err error) {
	r := recovery{dir: l.cfg.Dir, anchored: anchored, last: link{hash: genesis}}
	if r.files, err = listSegments(r.dir); err != nil {
		return err
	}
	if l.signer.key, err = r.loadKeyAndHead(l.cfg.Node); err != nil {
		return err
	}
	if err := errors.Join(r.findEnd(), r.compare(r.stored), r.compare(r.anchored)); err != nil {
		return err
	}
	r.markIncompleteShutdown()
	l.signer.head = r.nextHead(l.cfg.Node, l.signer.key)
	l.writer.written, l.writer.chain = r.last, chain{last: r.last, node: appendText(nil, `,"node":`, l.cfg.Node)}
	l.mu.Lock()
	l.clock, l.newest = max(l.clock, r.last.time), max(l.newest, r.last.time)
	l.mu.Unlock()
	for _, note := range r.notes {
		if note.Method == methodDamaged {
			l.cfg.Log.Error("the audit log is damaged", "problem", note.Reason)
		}
		l.Record(&note)
	}
	if slices.ContainsFunc(r.notes, func(e Entry) bool { return e.Method == methodRecovered }) {
		l.rebuildAtStart(&r)
	}
	if err = l.signer.advance(r.last); diskFull(err) {
		l.setFailure(err)
		return nil
	}
	return err
}

func (r *recovery) note(method, format string, args ...any) {
	r.notes = append(r.notes, Entry{Method: method, Kind: "audit", Outcome: OutcomeOK, Reason: fmt.Sprintf(format, args...)})
}

// markIncompleteShutdown adds a note unless the previous run closed its head, or there was none. A
// run that had no space for a head leaves only its key, or the empty file that was meant for it.
func (r *recovery) markIncompleteShutdown() {
	exists := func(name string) bool {
		_, err := os.Stat(filepath.Join(r.dir, name))
		return err == nil
	}
	incomplete := r.stored != nil && !r.stored.Closed || r.stored == nil && (exists(keyName) || exists(keyName+".new"))
	if incomplete && !slices.ContainsFunc(r.notes, func(e Entry) bool { return e.Method == methodRecovered }) {
		r.note(methodRecovered, "the node did not shut down cleanly, or could not write its log: entries that waited in memory are lost")
	}
}

func signerOf(key ed25519.PrivateKey) string {
	return hex.EncodeToString(key.Public().(ed25519.PublicKey))
}

func (r *recovery) loadKeyAndHead(node string) (key ed25519.PrivateKey, err error) {
	if key, err = readKey(r.dir); lost(err) {
		_, key, err = ed25519.GenerateKey(nil)
	}
	if err != nil {
		return nil, err
	}
	switch r.stored, err = readHead(r.dir); {
	case err != nil && !lost(err):
		return nil, err
	case err != nil && len(r.files) > 0:
		r.note(methodDamaged, "%s was missing or invalid when the node started", headName)
	case err != nil:
	case r.stored.Node != node:
		return nil, fault.New(fault.Conflict, "audit directory %s belongs to node %q, not %q", r.dir, r.stored.Node, node).
			WithHint("give each node its own audit.dir")
	case r.stored.Signer != signerOf(key):
		r.note(methodDamaged, "%s was missing or replaced when the node started", keyName)
	}
	if a := r.anchored; a != nil && a.Signer != signerOf(key) && (r.stored == nil || a.Signer != r.stored.Signer) {
		r.note(methodDamaged, "the log was removed or replaced: the region has the head of another log, with %d entries and the signer %s", a.Last, a.Signer)
		r.anchored = nil
	}
	return key, nil
}

// findEnd finds the last entry in the files.
func (r *recovery) findEnd() error {
	if len(r.files) == 0 {
		return nil
	}
	if r.stored != nil && !r.stored.Closed {
		if err := r.cutTornWrite(&r.files[len(r.files)-1]); err != nil {
			return err
		}
	}
	for _, s := range slices.Backward(r.files) {
		last, err := s.last(r.dir)
		if err != nil {
			return err
		}
		if last.sequence > 0 {
			r.last = last
			break
		}
	}
	switch h := r.stored; {
	case h == nil || r.last.sequence <= h.Last:
	case h.Closed:
		r.note(methodDamaged, "entries %d to %d were added while the node was stopped", h.Last+1, r.last.sequence)
	default:
		r.note(methodRecovered, "the node did not shut down cleanly: entries %d to %d were signed after it restarted", h.Last+1, r.last.sequence)
	}
	return nil
}

// cutTornWrite removes what a crash leaves after the signed entries: a partial line, or blocks of
// zeros. Any other damage stays for Verify to find.
func (r *recovery) cutTornWrite(s *segment) error {
	size, sequence := int64(0), s.first-1
	err := s.read(r.dir, func(all lines) error {
		return all.forward(func(line []byte) bool {
			if l, ok := parseLink(line); ok && bytes.IndexByte(line, 0) < 0 {
				sequence = l.sequence
			} else if sequence >= r.stored.Last && (line[len(line)-1] != '\n' || bytes.IndexByte(line, 0) >= 0) {
				return false
			}
			size += int64(len(line))
			return true
		})
	})
	path := filepath.Join(r.dir, s.name())
	if err == nil && size < s.size {
		r.note(methodRecovered, "the node did not shut down cleanly: %d bytes of an incomplete write were removed from %s", s.size-size, s.name())
		s.size, err = size, os.Truncate(path, size)
	}
	return cmp.Or(err, atomicfile.Sync(path))
}

// compare checks the files against a head. If they end before it, the chain continues from the
// head, which leaves a gap that Verify reports.
func (r *recovery) compare(h *head) error {
	if h == nil {
		return nil
	}
	if h.Last > r.last.sequence {
		if first := max(r.last.sequence+1, h.First); first <= h.Last {
			// The note comes first and ends with the missing hash, so that Verify can check its link.
			later := r.notes
			r.notes = nil
			r.note(methodDamaged, "%s missing when the node started%s%s", entryRange(first, h.Last), continuesFrom, h.Hash)
			r.notes = append(r.notes, later...)
		}
		r.last.sequence, r.last.hash = h.Last, digest([]byte(h.Hash))
		return nil
	}
	for _, s := range slices.Backward(r.files) {
		if s.first > h.Last {
			continue
		}
		return s.read(r.dir, func(all lines) error {
			return all.backward(func(line []byte) bool {
				l, ok := parseLink(line)
				if ok && l.sequence == h.Last && string(l.hash[:]) != h.Hash {
					r.note(methodDamaged, "entry %d did not match its signed head when the node started: the log was rewritten", h.Last)
				}
				return !ok || l.sequence > h.Last
			})
		})
	}
	return nil
}

// nextHead returns the unsigned head with which the log continues.
func (r *recovery) nextHead(node string, key ed25519.PrivateKey) head {
	h := head{Node: node, Signer: signerOf(key), First: 1, Before: string(genesis[:]), Hash: string(genesis[:])}
	if known := cmp.Or(r.stored, r.anchored); known != nil {
		h.First, h.Before = known.First, known.Before
	} else if len(r.files) > 0 && r.files[0].first > 1 {
		h.First, h.Before = r.files[0].first, ""
	}
	return h
}
