//go:build linux

package node

import (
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
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/wait"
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
	d.await(`"feature_level": *9`, "status", "-o", "json")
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
		c.peakMiB = max(c.peakMiB, p.PeakMemory()>>20)
	}
	ended := p.Cmd.ProcessState
	if !ended.Success() {
		d.Fatal(p.Tail())
	}
	d.check(d.region.RestartAs(0, "supercluster", "SUPERCLUSTER_BACKUP_PAUSED=true"))
	server := d.region.Servers[0]
	d.await(".", "config", "get", "app/00000000")
	c.wall, c.cpu, c.peakMiB = time.Since(began), ended.UserTime()+ended.SystemTime()+server.CPU(), max(c.peakMiB, server.PeakMemory()>>20)
	_, restored, _ := strings.Cut(p.Output(), " at revision ")
	_, err := fmt.Sscan(restored, &c.revision)
	d.check(err)
	return c
}

func (d *drill) revision() int {
	n, err := strconv.Atoi(strings.Split(d.await(`"revision": *"\d+"`, "status", "-o", "json"), `"`)[3])
	d.check(err)
	return n
}

// measureRestores kills a server under 200 writes a second. Of scheduled backups, a tenth of the records is in the changes.
func measureRestores(t *testing.T, records int) map[string]restoreCost {
	d, folder, byHand := newDrill(t, procs.Place{}), t.TempDir(), t.TempDir()
	key, bucket := filepath.Join(t.TempDir(), "key"), fmt.Sprint("s3://backups/", records)
	d.fill(0, records*9/10)
	d.schedule("folder", "plaintext: true, changes_every: 1s, to: "+folder)
	d.schedule("bucket", fmt.Sprintf("changes_every: 1s, to: %q, recipients: [%s]", bucket, d.await(`age1\w+`, "backup", "keygen", key)))
	d.fill(records*9/10, records)
	file := d.await(`/\S+\.scbackup`, "backup", "create", "--plaintext", "--out", byHand)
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
	t.Logf("%d records: the server that made the backups had up to %d MiB", records, d.region.Servers[0].PeakMemory()>>20)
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
