//go:build linux

package node

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/disk"
	"supercluster/internal/testutil/need"
	"supercluster/internal/testutil/procs"
	"supercluster/internal/testutil/testcli"
	"supercluster/internal/testutil/tests3"
	"supercluster/internal/testutil/wait"
)

// drill is a server that is backed up, lost and restored.
type drill struct {
	*testing.T
	group  *procs.Group
	region *procs.Region
	config pb.ConfigServiceClient
}

func newDrill(t *testing.T, place procs.Place) *drill {
	need.Server(t)
	if testing.Short() || testcli.Race {
		t.Skip("SKIP: it takes several seconds: run it without -short and -race")
	}
	d := &drill{T: t}
	var err error
	d.group = procs.GroupFor(t)
	d.region, err = d.group.StartRegionAt(t.Context(), "supercluster", 1, place)
	d.check(err)
	d.await(`"feature_level": *7`, "status", "-o", "json")
	return d
}

func (d *drill) check(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

func (d *drill) run(args ...string) (string, error) {
	out, err := exec.Command("supercluster", append(args, "--server", d.region.GRPC[0])...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%v: %w: %s", args, err, out)
	}
	return string(out), err
}

// await runs a command until it succeeds with output that matches, and returns the match.
func (d *drill) await(pattern string, args ...string) string {
	d.Helper()
	var out, found string
	var err error
	wait.Until(time.Minute, 50*time.Millisecond, func() bool {
		out, err = d.run(args...)
		found = regexp.MustCompile(pattern).FindString(out)
		return err == nil && found != "" || d.region.Servers[0].Exited()
	})
	if err != nil || found == "" {
		d.Fatalf("%v: %s\n%s", args, out, d.region.Servers[0].Tail())
	}
	return found
}

// fill writes config entries of 104 random letters, a hundred in a transaction.
func (d *drill) fill(from, to int) {
	if d.config == nil {
		conns, err := d.region.Connect(0, 1)
		d.check(err)
		d.Cleanup(func() { conns[0].Close() })
		d.config = pb.NewConfigServiceClient(conns[0])
	}
	for from < to {
		txn := &pb.TxnRequest{}
		for ; from < to && len(txn.Then) < 100; from++ {
			put := &pb.TxnOp_Put{Name: fmt.Sprintf("app/%08d", from), Value: []byte(rand.Text() + rand.Text() + rand.Text() + rand.Text())}
			txn.Then = append(txn.Then, &pb.TxnOp{Op: &pb.TxnOp_Put_{Put: put}})
		}
		_, err := d.config.Txn(d.Context(), txn)
		d.check(err)
	}
}

func (d *drill) schedule(name, fields string) {
	file := filepath.Join(d.TempDir(), "schedule.yaml")
	d.check(os.WriteFile(file, fmt.Appendf(nil, "{kind: backup-schedule, name: %s, every: 1h, %s}", name, fields), 0o600))
	d.await("written", "apply", "-f", file)
	d.backedUp()
}

func (d *drill) backedUp() { d.await(" ok ", "backup", "status", "--wait", "1m") }

func (d *drill) contentHash() string {
	return d.await(`"content_hash": *"\w+"`, "status", "--state-hash", "-o", "json", "--timeout", "1m")
}

func (d *drill) lose() {
	d.check(d.region.Servers[0].Kill())
	d.check(os.RemoveAll(d.region.Folders[0]))
}

func (d *drill) startRestore(from ...string) *procs.Process {
	p, err := d.group.Start("restore-"+rand.Text(), append([]string{"supercluster", "backup", "restore", "--config", d.region.Configs[0]}, from...)...)
	d.check(err)
	return p
}

// restoreCost is what a restore and the start after it took, until the server answered.
type restoreCost struct {
	wall, cpu time.Duration
	peakMiB   int64
	revision  int
}

func (d *drill) restore(from ...string) (c restoreCost) {
	began := time.Now()
	p := d.startRestore(from...)
	for ; !p.Exited(); time.Sleep(10 * time.Millisecond) {
		c.peakMiB = max(c.peakMiB, peakMiB(p))
	}
	ended := p.Cmd.ProcessState
	if !ended.Success() {
		d.Fatal(p.Tail())
	}
	d.check(d.region.RestartAs(0, "supercluster", "SUPERCLUSTER_BACKUP_PAUSED=true"))
	server := d.region.Servers[0]
	d.await(".", "config", "get", "app/00000000")
	c.wall, c.cpu, c.peakMiB = time.Since(began), ended.UserTime()+ended.SystemTime()+server.CPU(), max(c.peakMiB, peakMiB(server))
	c.revision = d.revision()
	return c
}

func (d *drill) revision() int {
	n, err := strconv.Atoi(strings.Split(d.await(`"revision": *"\d+"`, "status", "-o", "json"), `"`)[3])
	d.check(err)
	return n
}

// peakMiB is the most resident memory that a running process has had.
func peakMiB(p *procs.Process) (kiB int64) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(rest, &kiB)
	return kiB >> 10
}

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

// measureRestores kills a server under 200 writes a second. Of scheduled backups, a tenth of the records is in the changes.
func measureRestores(t *testing.T, records int) map[string]restoreCost {
	d, folder, byHand := newDrill(t, procs.Place{}), t.TempDir(), t.TempDir()
	key, bucket := filepath.Join(t.TempDir(), "key"), fmt.Sprint("s3://backups/", records)
	d.fill(0, records*9/10)
	d.schedule("folder", "changes_every: 1s, to: "+folder)
	d.schedule("bucket", fmt.Sprintf("changes_every: 1s, to: %q, recipients: [%s]", bucket, d.await(`age1\w+`, "backup", "keygen", key)))
	d.fill(records*9/10, records)
	file := d.await(`/\S+\.scbackup`, "backup", "create", "--out", byHand)
	d.backedUp()
	stored := d.revision()
	var acknowledged []time.Time
	pace := time.NewTicker(5 * time.Millisecond)
	defer pace.Stop()
	for i := range 300 {
		<-pace.C
		d.fill(i, i+1)
		acknowledged = append(acknowledged, time.Now())
	}
	killed := time.Now()
	t.Logf("%d records: the server that made the backups had up to %d MiB", records, peakMiB(d.region.Servers[0]))
	costs := map[string]restoreCost{}
	for way, from := range map[string][]string{"file": {file}, "folder": {folder}, "bucket": {bucket, "--age-key", key}} {
		d.lose()
		c := d.restore(from...)
		if costs[way] = c; c.revision < stored {
			t.Fatalf("%s: revision %d was backed up, %d came back", way, stored, c.revision)
		}
		lost := append(acknowledged, killed)[c.revision-stored:]
		t.Logf("%d records, %s: back after %.1f s (processor %.1f s, %d MiB); lost %d writes of the last %.2f s",
			records, way, c.wall.Seconds(), c.cpu.Seconds(), c.peakMiB, len(lost)-1, killed.Sub(lost[0]).Seconds())
	}
	d.lose()
	return costs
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
	d.schedule("main", "changes_every: 1s, to: "+folder)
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
