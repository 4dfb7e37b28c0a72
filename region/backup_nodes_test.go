package region

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// hashes are those of a node.
func (m *member) hashes(t *testing.T) Hashes {
	t.Helper()
	h, err := m.StateHash(within(t, 10*time.Second))
	if err != nil {
		t.Fatalf("the hash of node %s: %v", m.cfg.Node, err)
	}
	return h
}

func (m *member) backup(t *testing.T) []byte {
	t.Helper()
	var file bytes.Buffer
	if _, err := m.Backup(within(t, 30*time.Second), &file, "test", time.Unix(1_700_000_000, 0)); err != nil {
		t.Fatalf("a backup by node %s: %v", m.cfg.Node, err)
	}
	return file.Bytes()
}

// restored starts the members of a cluster on new folders that begin with a backup.
func (c *cluster) restored(file []byte) (next *cluster, what Restored) {
	c.t.Helper()
	next = newCluster(c.t, c.names()...)
	for i, name := range next.names() {
		got, err := RestoreBackup(c.t.Context(), RestoreConfig{
			Open:    func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(file)), nil },
			DataDir: filepath.Join(next.dir, name), Region: "dc1", Node: name, Members: next.names(),
		})
		if err != nil {
			c.t.Fatalf("restore %s: %v", name, err)
		}
		if got.Replica = 0; i > 0 && got != what {
			c.t.Errorf("member %s begins with %+v, the one before with %+v", name, got, what)
		}
		what = got
	}
	for _, name := range next.names() {
		next.start(name, false)
	}
	next.ready(next.names()...)
	return next, what
}

// fullAfter is where a backup goes that has no room for all of it.
type fullAfter struct{ room int }

func (f *fullAfter) Write(p []byte) (int, error) {
	if f.room -= len(p); f.room < 0 {
		return 0, &os.PathError{Op: "write", Path: "backup", Err: syscall.ENOSPC}
	}
	return len(p), nil
}

// TestBackup_NoRoomWhereItGoes: the backup ends with that error, and the state is not pinned for it any longer: the node ends cleanly
// only then.
func TestBackup_NoRoomWhereItGoes(t *testing.T) {
	c := newCluster(t, "n1")
	c.start("n1", true)
	c.ready("n1")
	m := c.nodes["n1"]
	m.put(t, "k", "v")
	whole := m.backup(t)
	for _, room := range []int{0, 100, len(whole) - 1} {
		if _, err := m.Backup(within(t, 10*time.Second), &fullAfter{room: room}, "test", time.Unix(1, 0)); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("with room for %d bytes: %v", room, err)
		}
	}
	if content, err := verifyBytes(t, m.backup(t)); err != nil || content.ContentHash != m.hashes(t).Content {
		t.Errorf("after it: %v", err)
	}
	c.stop("n1")
}
