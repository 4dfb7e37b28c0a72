//go:build full && linux

package node

import (
	"cmp"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"supercluster/chaos/disk"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/tests3"
	"supercluster/test/testutil/wait"
)

// TestRestore_Cost measures each way of backing up with RESTORE_RECORDS records (100,000) and with a tenth. It compares processor time, which other
// programs on the machine change less than they change the time on the clock.
func TestRestore_Cost(t *testing.T) {
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": tests3.Start(t), "AWS_ACCESS_KEY_ID": tests3.Key, "AWS_SECRET_ACCESS_KEY": tests3.Secret, "AWS_SHARED_CREDENTIALS_FILE": "", "AWS_SESSION_TOKEN": "",
	} {
		t.Setenv(name, value)
	}
	records, _ := strconv.Atoi(os.Getenv("RESTORE_RECORDS"))
	records = cmp.Or(records, 100_000)
	small, large := measureRestores(t, records/10), measureRestores(t, records)
	for way, c := range large {
		if c.cpu > 12*small[way].cpu || c.peakMiB<<20 > 1e9 {
			t.Errorf("%s: %+v; with a tenth of the records %+v", way, c, small[way])
		}
	}
}

// TestRestore_PowerLoss cuts the power of the data folder's disk in each step of a restore. The same command then ends well, and its result survives
// the next power loss.
func TestRestore_PowerLoss(t *testing.T) {
	need.Server(t)
	if err := disk.Unavailable(); err != nil && os.Getenv("SUPERCLUSTER_REQUIRE_CLIENTS") == "" {
		t.Skip("SKIP: " + err.Error())
	}
	volume, err := disk.New(t.TempDir(), 2<<30)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = volume.Close() })
	data, folder := filepath.Join(volume.Dir, "data"), t.TempDir()
	d := newDrill(t, procs.Place{Data: func(int) string { return data }})
	d.fill(0, 4000)
	d.schedule("main", "plaintext: true, changes_every: 1s, to: "+folder)
	d.fill(4000, 5000)
	d.backedUp()
	want := d.contentHash()
	cut := func(p *procs.Process, at string) {
		wait.Until(wait.NoTimeout, 200*time.Microsecond, func() bool {
			found, _ := filepath.Glob(filepath.Join(data, at))
			return len(found) > 0 || p.Exited()
		})
		t.Logf("power loss at %s; the process had ended: %v", at, p.Exited())
		_, err := volume.PowerLoss()
		d.check(err)
		_ = p.Kill() // it may have ended
		<-p.Ended()
		d.check(volume.Remount())
	}
	for _, step := range []string{"*restore/merged", "*restore/state/*/*.sst", "*restore/log", "*restore/export/*", "raft/*", "state", "identity.json"} {
		d.lose()
		cut(d.startRestore(folder), step)
		again := d.startRestore(folder)
		if cut(again, "its end"); !again.Cmd.ProcessState.Success() {
			t.Fatalf("after a power loss at %s: %s", step, again.Tail())
		}
		d.check(d.region.RestartAs(0, "supercluster", "SUPERCLUSTER_BACKUP_PAUSED=true"))
		if step == "state" { // the first start loads the state
			cut(d.region.Servers[0], "state/*/*.sst")
			d.check(d.region.RestartAs(0, "supercluster", "SUPERCLUSTER_BACKUP_PAUSED=true"))
		}
		if got := d.contentHash(); got != want {
			t.Errorf("after a power loss at %s: %s, want %s", step, got, want)
		}
	}
}
