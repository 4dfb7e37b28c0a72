package leaders

import (
	"context"
	"encoding/binary"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/wire"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
)

// configureArchive unpacks an archive, and configures its first region without starting it.
func configureArchive(t *testing.T, name string, settings map[string]any) (*recordsRig, *procs.Region) {
	t.Parallel()
	current, err := filepath.Abs(need.Server(t))
	r := newRecordsRig(t, current)
	r.must(err)
	r.run("tar", "-xzf", "testdata/"+name+".tar.gz", "--no-same-owner", "-C", r.group.Dir)
	r.stopped = true
	for _, part := range []string{"backup", "webhooks", "discovery"} {
		settings[part] = map[string]bool{"paused": true}
	}
	r.start(r.count("data", "n"), settings)
	return r, r.regions[0]
}

// prints waits until a command against the first node prints a text, whatever its exit code is.
func (r *recordsRig) prints(want, command string) {
	r.t.Helper()
	r.eventually(func() error {
		args := append(strings.Fields(command), "--server", r.regions[0].GRPC[0], "--timeout", "2s")
		out, _ := exec.CommandContext(r.ctx, r.binary, args...).CombinedOutput()
		if !strings.Contains(string(out), want) {
			return fault.New(fault.Invalid, "%s printed %q, want %q", command, out, want)
		}
		return nil
	})
}

func (r *recordsRig) responds(path string, want int) {
	r.t.Helper()
	req, err := http.NewRequestWithContext(r.ctx, http.MethodGet, "http://"+r.regions[0].Addresses("http")[0]+path, nil)
	r.must(err)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	r.must(err)
	r.must(resp.Body.Close())
	if resp.StatusCode != want {
		r.t.Errorf("%s: status %d, want %d", path, resp.StatusCode, want)
	}
}

func TestFloor_WaitsForAManualFinish(t *testing.T) {
	r, region := configureArchive(t, "7979c4296-held", map[string]any{"upgrade": map[string]string{"finish": "manual"}})
	r.must(region.Restart(0))
	const step = "run `supercluster upgrade finish`"
	for _, command := range []string{"status", "upgrade check", "config put a b", "config list"} {
		r.prints(step, command)
	}
	r.prints("the server does not serve", "doctor")
	r.responds("/healthz", http.StatusOK)
	r.responds("/readyz", http.StatusServiceUnavailable)
	r.responds("/api/v1/tenants", http.StatusServiceUnavailable)
	r.responds("/v1/kv/a", http.StatusInternalServerError) // as Consul responds without a leader
	r.prints("the region is at feature level 9", "upgrade finish")
	r.compare("data directory", "at-end.json", true)
	r.responds("/readyz", http.StatusOK)
}

func TestFloor_WaitsForADeadMember(t *testing.T) {
	r, region := configureArchive(t, "5ca196e-killed", map[string]any{})
	r.must(region.Restart(0))
	r.must(region.Restart(1))
	r.prints("upgrade finish --without n3", "status")
	r.prints("pending the upgrade of n3", "upgrade finish")
	r.prints("the region is at feature level 9", "upgrade finish --without n3")
	r.must(region.Restart(2))
	r.compare("data directory", "at-end.json", true)
}

func TestFloor_ExitsBesideAnOlderMember(t *testing.T) {
	r, region := configureArchive(t, "e347c32-killed", map[string]any{})
	r.playOlderMember(region)
	checksums := func() string {
		return string(r.run("find", region.Folders[0], "-type", "f", "-exec", "cksum", "{}", "+"))
	}
	before := checksums()
	r.must(region.Restart(0))
	select {
	case <-region.Servers[0].Ended():
	case <-r.ctx.Done():
	}
	if out := region.Servers[0].Output(); !strings.Contains(out, `node "n2" runs release 0.4.0`) {
		t.Errorf("the node printed %s", out)
	}
	if after := checksums(); after != before {
		t.Errorf("the data directory had\n%s\nand now has\n%s", before, after)
	}
}

// playOlderMember responds as node n2 with the feature level of release 0.4.0.
func (r *recordsRig) playOlderMember(region *procs.Region) {
	addresses := region.Addresses("raft")
	w, err := wire.New(wire.Config{Region: "dc1", Node: "n2", Members: map[string]string{"n1": addresses[0], "n2": addresses[1]}})
	r.must(err)
	w.Handle(noderpc.Level, func(context.Context, string, []byte) ([]byte, error) { return binary.AppendUvarint(nil, 7), nil })
	r.must(w.Listen())
	w.Join()
	var running sync.WaitGroup
	running.Go(func() { _ = w.Run(r.t.Context()) }) // a failure shows as a node that starts
	r.t.Cleanup(running.Wait)
}
