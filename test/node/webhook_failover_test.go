package node

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testreceiver"
	"supercluster/test/testutil/wait"
)

// useSecretsKey gives the servers that a test starts a secrets.key.
func useSecretsKey(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secrets.key")
	testio.WriteFile(t, path, strings.Repeat("A", 43)+"=")
	t.Setenv("SUPERCLUSTER_SECRETS_KEY", path)
}

// TestWebhooks_LeaderIsKilled sends WEBHOOK_EVENTS events (10,000) to a receiver that fails every
// third request, and kills the leader when half of them have arrived.
func TestWebhooks_LeaderIsKilled(t *testing.T) {
	need.Server(t)
	if testing.Short() || testcli.Race {
		t.Skip("SKIP: it takes several seconds: run it without -short and -race")
	}
	useSecretsKey(t)
	d := &drill{T: t}
	count, err := strconv.Atoi(cmp.Or(os.Getenv("WEBHOOK_EVENTS"), "10000"))
	d.check(err)
	d.group = procs.GroupFor(t)
	d.region, err = d.group.StartRegion(t.Context(), "supercluster", 3)
	d.check(err)
	d.await(`"feature_level": *9`, "status", "-o", "json")

	r := testreceiver.Start(t)
	var requests atomic.Int64
	var killed atomic.Bool
	filled, halfway := make(chan struct{}), fmt.Sprintf("app/%08d", count/2)
	r.Respond(func(w http.ResponseWriter, req *http.Request, got *testreceiver.Request) bool {
		if got.Events[0].Subject() == halfway && !killed.Swap(true) {
			select {
			case <-filled:
			case <-t.Context().Done():
			}
			if err := d.region.Servers[leaderOf(d)].Kill(); err != nil {
				t.Error(err)
			}
			return false
		}
		return requests.Add(1)%3 != 0 || testreceiver.Status(http.StatusInternalServerError)(w, req, got)
	})
	webhookCLI{t, []string{"--server", d.region.GRPC[0]}}.apply(webhookDocument("n", r.URL, "kinds: [config], prefix: app/, "+withSecret))
	began := time.Now()
	d.fill(0, count)
	close(filled)
	checkOrder(t, r, count)
	t.Logf("%d events in %v, with %d requests and %d duplicates", count, time.Since(began), requests.Load(), len(r.Accepted())-count)
	if !slices.ContainsFunc(d.region.Servers, (*procs.Process).Exited) {
		t.Error("no server was killed")
	}
	survivors := webhookCLI{t, []string{"--server", strings.Join(d.region.GRPC, ",")}}
	survivors.ok(fmt.Sprintf(`"delivered": *"(%d|%d)"`, count-1, count), "webhook status -o json") // the last response may be on its way
}

// leaderOf returns the index of the node that delivers events. It may be called from any goroutine.
func leaderOf(d *drill) int {
	out, err := d.run("webhook", "status", "-o", "json")
	at := slices.IndexFunc(d.region.Nodes, func(node string) bool { return strings.Contains(out, `"`+node+`"`) })
	if at < 0 {
		d.Errorf("the status names no node: %v", err)
	}
	return max(at, 0)
}

// checkOrder waits for the entries that drill.fill writes. An event may repeat an earlier one with
// the same ID, but none may arrive before all earlier ones.
func checkOrder(t *testing.T, r *testreceiver.Receiver, count int) {
	ids := map[string]string{}
	for seen := 0; len(ids) < count; {
		wait.For(t, time.Minute, fmt.Sprint("event ", len(ids)), func() bool { return len(r.Accepted()) > seen })
		for _, e := range r.Accepted()[seen:] {
			if id, repeated := ids[e.Subject()]; repeated && id != e.ID() || !repeated && e.Subject() != fmt.Sprintf("app/%08d", len(ids)) {
				t.Fatalf("after %d different events came %v", len(ids), e)
			}
			ids[e.Subject()] = e.ID()
			seen++
		}
	}
}

func TestWebhooks_Restore(t *testing.T) {
	useSecretsKey(t)
	d, r := newDrill(t, procs.Place{}), testreceiver.Start(t)
	c := webhookCLI{t, []string{"--server", d.region.GRPC[0]}}
	c.apply(webhookDocument("n", r.URL, "kinds: [config], "+withSecret))
	d.fill(0, 1)
	d.await(`"delivered": *"1"`, "webhook", "status", "-o", "json")
	d.region.Servers[0].Stop() // a server that stops saves its positions
	d.check(d.region.Restart(0))
	d.await(" ok ", "webhook", "status")
	file := filepath.Join(t.TempDir(), "backup")
	before := c.workloadRoots() // the workload CA depends on the same key
	c.ok("", "backup create --out "+file)
	c.ok("", "config put undone 1")
	r.Await("undone")
	d.lose()
	d.restore(file)
	c.ok("", "config put after 1")
	if got := r.Await("after"); !slices.Equal(got, []string{"config.put app/00000000", "config.put undone", "gap", "config.put after"}) {
		t.Fatalf("the receiver accepted %q", got)
	}
	if all := r.Accepted(); all[1].ID() == all[3].ID() {
		t.Errorf("the ID %s was used again", all[1].ID())
	}
	c.ok("the region was restored.*the receiver was told at", "webhook status")
	if after := c.workloadRoots(); after != before {
		t.Errorf("the restore changed the workload CA from\n%s\nto\n%s", before, after)
	}
}

// workloadRoots obtains a new workload certificate, and returns the roots that it is valid under.
func (c webhookCLI) workloadRoots() string {
	c.Helper()
	dir := c.TempDir()
	c.ok("", "agent --service web --once --cert-dir "+dir)
	return string(testio.ReadFile(c, filepath.Join(dir, "ca.pem")))
}
