package listener

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"supercluster/internal/base/lifecycle"
)

const firstPassed = 3 // see sd_listen_fds(3)

// passedClaimed ensures that the descriptors of the process have one owner.
var passedClaimed atomic.Bool

// passedFiles returns the descriptors that systemd passed to this process, with their names.
func passedFiles() (all []*os.File) {
	if os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) || passedClaimed.Swap(true) {
		return nil
	}
	count, _ := strconv.Atoi(os.Getenv("LISTEN_FDS"))
	names := os.Getenv("LISTEN_FDNAMES")
	for n := range count {
		var name string
		name, names, _ = strings.Cut(names, ":")
		syscall.CloseOnExec(firstPassed + n)
		all = append(all, os.NewFile(uintptr(firstPassed+n), name))
	}
	return all
}

// storedName returns the name of a socket in the descriptor store, which cannot contain colons.
func storedName(at binding) string {
	sum := sha256.Sum256([]byte(at.network + " " + at.String()))
	return fmt.Sprintf("proxy-%x", sum[:16])
}

// systemd holds the sockets that came from socket units and from the descriptor store.
type systemd struct {
	notifier *lifecycle.Notifier
	mu       sync.Mutex
	passed   map[binding]*os.File
}

func newSystemd(notifier *lifecycle.Notifier, files []*os.File) *systemd {
	s := &systemd{notifier: notifier, passed: map[binding]*os.File{}}
	for _, f := range files {
		if d := duplicate(f); d != nil {
			s.passed[boundTo(d)] = f
			_ = d.Close()
		} else {
			_ = f.Close()
		}
	}
	return s
}

// take returns the socket for an address, or nil. That of a socket unit can be taken again later.
func (s *systemd) take(at binding) (d descriptor, ofUnit bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.passed[at]
	if f == nil {
		return nil, false
	}
	d, ofUnit = duplicate(f), f.Name() != storedName(at)
	if !ofUnit {
		delete(s.passed, at)
		_ = f.Close()
	}
	return d, ofUnit
}

// discard closes stored sockets that have not been taken. Their clients would otherwise wait forever.
func (s *systemd) discard(matches func(binding) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for at, f := range s.passed {
		if f.Name() == storedName(at) && matches(at) {
			s.notifier.Forget(f.Name())
			delete(s.passed, at)
			_ = f.Close()
		}
	}
}

func (s *systemd) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.passed {
		_ = f.Close()
	}
	clear(s.passed)
}
