//go:build full

package node

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	server "supercluster/node"
	"supercluster/region"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/wait"
)

const lostWrites = "survival-lost-writes"

// copyDisk copies the regular files of an idle server, as a snapshot of its machine would.
func (r meshRegion) copyDisk() string {
	to := r.t.TempDir()
	wait.For(r.t, time.Minute, "a copy of the data directory", func() bool {
		importOK(0, os.RemoveAll(to))
		return fs.WalkDir(os.DirFS(r.Config.DataDir), ".", func(path string, e fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case e.IsDir():
				return os.MkdirAll(filepath.Join(to, path), 0o700)
			case !e.Type().IsRegular():
				return nil
			}
			data, err := os.ReadFile(filepath.Join(r.Config.DataDir, path))
			if err != nil {
				return err
			}
			return os.WriteFile(filepath.Join(to, path), data, 0o600)
		}) == nil
	})
	return to
}

// rollBackMajority leaves dc2 cut off with the only copy of the key "lost", and dc1 and dc3 running from older disks.
func rollBackMajority(t *testing.T, d *testdev.Regions, all []meshRegion, whileStopped bool) {
	dc1, dc2 := all[0], all[1]
	dc1.succeeds(enableSurvival)
	dc1.succeeds("kv put before v")
	disks := map[meshRegion]string{}
	copyBoth := func() { disks[dc1], disks[all[2]] = dc1.copyDisk(), all[2].copyDisk() }
	all[2].shows("kv get before", "v")
	if whileStopped {
		dc1.restart(func() { all[2].restart(copyBoth) })
	} else {
		copyBoth()
	}
	for _, r := range all[:3] {
		r.awaitGroup()
		r.succeeds("kv get before")
	}
	for range 5 {
		dc2.succeeds("kv put lost acknowledged")
	}
	for _, r := range all {
		if r != dc2 {
			importOK(0, d.SetCut("dc2", r.Config.Region, true))
		}
	}
	for r, disk := range disks {
		importOK(0, d.Kill(r.Config.Region))
		importOK(0, os.RemoveAll(r.Config.DataDir))
		importOK(0, os.Rename(disk, r.Config.DataDir))
	}
	for r := range disks {
		importOK(0, r.Start(t.Context()))
	}
	dc1.succeeds("kv put after v")
}

// keptReplica waits for the problem, and returns the directory and the ID that it names.
func (r meshRegion) keptReplica() (dir, id string) {
	r.t.Helper()
	r.shows("federation status", lostWrites)
	r.shows("doctor", lostWrites)
	found := regexp.MustCompile(`--data-dir (\S+/replica-(\d+))`).FindStringSubmatch(r.do("federation status"))
	return found[1], found[2]
}

// backUp saves a replica once its server has closed it.
func (r meshRegion) backUp(replica string) string {
	r.t.Helper()
	file := filepath.Join(r.t.TempDir(), "kept.scbackup")
	awaitText(r.t, "<nil>", func() string {
		var saved bytes.Buffer
		err := region.BackupStopped(r.t.Context(), replica, &saved, "test", time.Now())
		return fmt.Sprint(errors.Join(err, os.WriteFile(file, saved.Bytes(), 0o600)))
	})
	return file
}

func TestSurvival_KeepsTheLastCopyOfLostWrites(t *testing.T) {
	for name, whileStopped := range map[string]bool{"images of running servers": false, "copies of stopped servers": true} {
		t.Run(name, func(t *testing.T) {
			d, all := startGroupRegions(t, 3)
			dc1, dc2 := all[0], all[1]
			rollBackMajority(t, d, all, whileStopped)
			importOK(0, d.SetCut("", "", false))
			dir, id := dc1.keptReplica()
			dc2.shows("kv get after", "v")
			file := dc2.backUp(dir)
			dc2.restart(func() {})
			dc2.awaitGroup()
			if again, _ := dc2.keptReplica(); again != dir {
				t.Fatalf("after a restart, the kept replica is %s instead of %s", again, dir)
			}

			dc1.rejects("federation replica destroy 1 --yes", "no kept replica")
			dc1.rejects("federation replica destroy "+id, "--yes")
			importOK(os.Stat(dir))
			dc1.do("federation replica destroy %s --yes", id)
			wait.For(t, time.Minute, "the replica is gone", func() bool {
				_, err := os.Stat(dir)
				return os.IsNotExist(err) && !strings.Contains(dc1.do("federation status")+dc2.do("federation status"), lostWrites)
			})

			importOK(0, dc2.restoreGroup(file))
			dc2.shows("kv get lost", "acknowledged")
		})
	}
}

// A member that is replaced while it is away never compares its log with that of the leader.
func TestSurvival_FormerMemberKeepsLostWrites(t *testing.T) {
	d, all := startGroupRegions(t, 4)
	dc1, dc2 := all[0], all[1]
	rollBackMajority(t, d, all, false)
	dc1.succeeds(changeMembers + "--regions dc1,dc4 --witness dc3")
	importOK(0, d.SetCut("", "", false))
	dir, id := dc2.keptReplica()
	wait.For(t, time.Minute, "only the kept replica is left", func() bool {
		left, _ := os.ReadDir(filepath.Dir(dir))
		return len(left) == 1
	})
	dc2.backUp(dir)
	dc2.do("federation replica destroy %s --yes", id)
	dc2.awaitLeft()
}

func TestSurvival_EachRestoreReportsTheReplicaWithItsLostWrites(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	dc1 := all[0]
	dc1.succeeds(enableSurvival)
	dc1.putKey("k", "backed-up")
	file, former := dc1.groupBackup(""), ""
	for _, lost := range []string{"first", "second"} {
		dc1.putKey("k", lost)
		former = server.GroupReplica(*dc1.Config)
		importOK(0, dc1.restoreGroup(file))
		dc1.shows("kv get k", "backed-up")
		all[1].shows("federation status", "--data-dir "+former+" ")
	}
	importOK(0, dc1.restoreGroup(dc1.backUp(former)))
	dc1.shows("kv get k", "second")
}
