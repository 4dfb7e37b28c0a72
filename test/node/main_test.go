package node

import (
	"strings"
	"sync"
	"testing"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testlog"
)

func TestMain(m *testing.M) { testcli.Main(m) }

// lockedBuffer is written by a server while a test reads it.
type lockedBuffer = testlog.Buffer

func envoyBinary() string { return procs.FindEnvoy("", "../..") }

// untilReady closes a channel when dev says that it is ready.
type untilReady struct {
	once  sync.Once
	ready chan struct{}
}

func (u *untilReady) Write(p []byte) (int, error) {
	if strings.Contains(string(p), "\nready in ") {
		u.once.Do(func() { close(u.ready) })
	}
	return len(p), nil
}
