//go:build full

package node

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSurvival_LowDiskInOneRegion(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	dir := filepath.Join(all[2].Config.DataDir, "group")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=8g"); err != nil {
		t.Skipf("SKIP: it requires the right to mount a file system: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	resize := func(size string) {
		if err := unix.Mount("", dir, "", unix.MS_REMOUNT, "size="+size); err != nil {
			t.Fatal(err)
		}
	}
	all[0].do(enableSurvival)
	all[0].awaitGroup()

	resize("200m")
	all[2].shows("federation status", "is low")
	all[0].shows("federation status -o json", "survival-degraded")
	all[1].succeeds("kv put low written")
	resize("8g")
	all[2].shows("kv get low", "written")
	all[0].awaitGroup()

	// The replica returns when the group needs it, and then protects its disk.
	resize("200m")
	all[2].shows("federation status", "is low")
	if err := d.Kill("dc2"); err != nil {
		t.Fatal(err)
	}
	all[2].shows("kv get low", "written")
	all[0].succeeds("kv delete low")
}
