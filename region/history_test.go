//go:build integration

package region

import (
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/wait"
)

const historyPatience = time.Minute

// logBuffer collects the log of a cluster.
type logBuffer struct{ testlog.Buffer }

func (l *logBuffer) has(node, text string) bool {
	for line := range strings.Lines(l.String()) {
		if strings.Contains(line, " self="+node+" ") && strings.Contains(line, text) {
			return true
		}
	}
	return false
}

// loggedCluster is a cluster whose nodes have identity files, and so a fixed region id.
type loggedCluster struct {
	*cluster
	log logBuffer
	// lists has the members of nodes that are not configured with all.
	lists map[string][]string
}

func newLoggedCluster(t *testing.T, names ...string) *loggedCluster {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	c := &loggedCluster{cluster: newCluster(t, names...), lists: map[string][]string{}}
	c.tune = func(name string, cfg *Config) {
		cfg.ID, cfg.Log = [16]byte{7}, slog.New(slog.NewTextHandler(&c.log, nil)).With("self", name)
		if list := c.lists[name]; list != nil {
			cfg.Members = map[string]string{}
			for _, member := range list {
				cfg.Members[member] = c.members[member]
			}
		}
	}
	return c
}

// up starts nodes and waits until each has the records of all of them.
func (c *loggedCluster) up(names ...string) {
	c.t.Helper()
	for _, name := range names {
		c.start(name, true)
	}
	c.ready(names...)
	for _, name := range names {
		for _, other := range names {
			wait.For(c.t, historyPatience, name+" knows "+other, func() bool {
				return c.nodes[name].parts.Load().hasSeen(other) && c.hasMet(name, other)
			})
		}
	}
}

// hasMet reports whether a node has noted the present start of another one.
func (c *loggedCluster) hasMet(name, other string) bool {
	own, theirs := c.nodes[name].check.describe(), c.nodes[other].check.describe()
	return name == other || slices.Contains(own.Met, theirs.Starts[len(theirs.Starts)-1])
}

func (c *loggedCluster) down() {
	for name := range maps.Clone(c.nodes) {
		c.stop(name)
	}
}

func (c *loggedCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *loggedCluster) folder(name string) string { return filepath.Join(c.dir, name) }

func (c *loggedCluster) wipe(names ...string) {
	for _, name := range names {
		c.must(os.RemoveAll(c.folder(name)))
	}
}

// image copies the folders of stopped nodes, and returns a function that puts the copies back.
func (c *loggedCluster) image(names ...string) (putBack func()) {
	copies := c.t.TempDir()
	for _, name := range names {
		c.must(os.CopyFS(filepath.Join(copies, name), os.DirFS(c.folder(name))))
	}
	return func() {
		c.wipe(names...)
		for _, name := range names {
			c.must(os.Rename(filepath.Join(copies, name), c.folder(name)))
		}
	}
}

// dropHistoryFile makes folders look like those of an earlier version.
func (c *loggedCluster) dropHistoryFile(names ...string) {
	for _, name := range names {
		c.must(os.RemoveAll(filepath.Join(c.folder(name), "history.json")))
	}
}

func (c *loggedCluster) restore(file []byte, names ...string) {
	c.t.Helper()
	c.wipe(names...)
	for _, name := range names {
		cfg := RestoreConfig{Open: opening(file), DataDir: c.folder(name), Region: "dc1", Node: name}
		for member := range c.config(name, false).Members {
			cfg.Members = append(cfg.Members, member)
		}
		_, err := RestoreBackup(c.t.Context(), cfg)
		c.must(err)
	}
}

// staysOut starts a node, and checks that it logs a reason and takes no part in the region.
func (c *loggedCluster) staysOut(name, reason string) {
	c.t.Helper()
	m := c.start(name, true)
	ready := func() bool {
		select {
		case <-m.Ready():
			return true
		default:
			return false
		}
	}
	wait.For(c.t, historyPatience, name+" says "+reason, func() bool { return ready() || c.log.has(name, reason) })
	if _, err := m.Linearize(within(c.t, time.Second)); err == nil || ready() {
		c.t.Fatalf("%s serves: linearizable read %v, ready %v", name, err, ready())
	}
	if others, _ := m.Connected(); len(others) > 0 {
		c.t.Errorf("%s is connected to %v", name, others)
	}
}

// ends checks that a running node ends with an error that has all texts.
func (c *loggedCluster) ends(name string, texts ...string) {
	c.t.Helper()
	m := c.nodes[name]
	err := m.wait(c.t, historyPatience/3)
	m.cancel()
	delete(c.nodes, name)
	for _, text := range texts {
		if err == nil || !strings.Contains(faultText(err), text) {
			c.t.Errorf("%s ended with %v, want %q", name, err, text)
		}
	}
}

func faultText(err error) string {
	var text interface{ Text() string }
	if errors.As(err, &text) {
		return text.Text()
	}
	return err.Error()
}

func TestHistoryID_Restores(t *testing.T) {
	c := newLoggedCluster(t, "n1", "n2", "n3")
	c.up("n1", "n2", "n3")
	first := c.nodes["n1"].backup(t)
	c.nodes["n1"].put(t, "k", "1")
	second := c.nodes["n1"].backup(t)
	c.down()

	// The same backup twice gives the same region id and replica ids.
	c.restore(first, "n1", "n2", "n3")
	c.up("n1", "n2", "n3")
	c.nodes["n3"].put(t, "k", "before")
	c.down()
	c.restore(first, "n1", "n2")
	c.up("n1", "n2")
	c.nodes["n1"].put(t, "k", "after")
	c.staysOut("n3", "different histories")
	c.stop("n3")

	c.restore(second, "n3")
	c.start("n3", false)
	c.ends("n3", "was not restored from the same backup")

	c.lists["n3"] = []string{"n2", "n3"}
	c.restore(first, "n3")
	c.start("n3", false)
	c.ends("n3", "differ from this node's members", "same members")

	delete(c.lists, "n3")
	c.restore(first, "n3")
	c.up("n3")
	if got := c.nodes["n3"].get(t, "k", record.LevelLinearizable); got != "after" {
		t.Errorf("n3 reads %q", got)
	}
}

func TestFounders_LongerList(t *testing.T) {
	c := newLoggedCluster(t, "n1", "n2", "n3", "n4", "n5")
	c.lists["n1"], c.lists["n2"] = []string{"n1", "n2"}, []string{"n1", "n2"}
	later := []string{"n3", "n4", "n5"}
	c.up("n1", "n2")
	for _, name := range later {
		c.start(name, true)
	}
	for _, name := range later {
		c.ends(name, "differ from this node's members", "supercluster join")
	}

	// While the first region is down, nobody can tell them. They end when it is back.
	c.down()
	c.up(later...)
	c.up("n1", "n2")
	for _, name := range later {
		c.ends(name, "bootstrapped it again", "supercluster join")
	}
	c.nodes["n1"].put(t, "k", "1")
}

func TestFounders_OneWrongListStopsOnlyItsNode(t *testing.T) {
	c := newLoggedCluster(t, "n1", "n2", "n3", "n4")
	c.lists["n1"], c.lists["n2"] = []string{"n1", "n2", "n3"}, []string{"n1", "n2", "n3"}
	c.start("n3", true)
	c.up("n1", "n2")
	c.ends("n3", "its founders (n1, n2, n3) differ from this node's members (n1, n2, n3, n4)")
}

func TestOldImage_OfOneNode(t *testing.T) {
	const older = "is older than the state that this node acknowledged"
	c := newLoggedCluster(t, "n1", "n2", "n3")
	c.up("n1", "n2", "n3")
	name := c.follower()
	c.stop(name)
	putBack := c.image(name)
	c.up(name)
	c.nodes[name].put(t, "k", "1")
	c.down()
	// A new leader does not know what the node had acknowledged.
	c.up(slices.DeleteFunc(c.names(), func(n string) bool { return n == name })...)
	putNewestBack := c.image(name)
	putBack()
	for range 3 {
		c.start(name, false)
		c.ends(name, older, "members replace")
	}
	putNewestBack()
	c.up(name)
}

// An image of a running node has the same starts as the node. Here only the log and the state are old.
func TestOldImage_OfARunningNode(t *testing.T) {
	c := newLoggedCluster(t, "n1", "n2", "n3")
	c.up("n1", "n2", "n3")
	// Only the leader that got the acknowledgement can tell, so repeat after an election.
	for name := c.follower(); ; name = c.follower() {
		c.stop(name)
		putBack := c.image(name)
		c.up(name)
		leader := c.nodes[c.leader()]
		term := leader.Status().Term
		c.nodes[name].put(t, "k", "1")
		c.nodes[name].put(t, "k", "2")
		c.stop(name)
		starts, _ := os.ReadFile(filepath.Join(c.folder(name), "history.json"))
		putBack()
		c.must(os.WriteFile(filepath.Join(c.folder(name), "history.json"), starts, 0o600))
		m := c.start(name, false)
		wait.For(t, historyPatience, "the node ends or catches up", func() bool { return len(m.done) > 0 || m.Status().Age < neverFresh })
		if len(m.done) > 0 || leader.Status().Term == term {
			c.ends(name, "its log ends at entry", "members replace")
			return
		}
	}
}

func TestOldImage_OfAMajority(t *testing.T) {
	c := newLoggedCluster(t, "n1", "n2", "n3")
	c.up("n1", "n2", "n3")
	c.down()
	putBack := c.image("n1", "n2")
	c.up("n1", "n2", "n3")
	c.nodes["n3"].put(t, "k", "before")
	c.down()
	putBack()
	c.up("n1", "n2")
	c.nodes["n1"].put(t, "k", "after")
	c.staysOut("n3", "is older than the state that the node acknowledged")
	c.nodes["n1"].put(t, "k", "later")
}

// Folders of an earlier version get the id of their history, also if one of them was away.
func TestHistoryID_Upgrade(t *testing.T) {
	c := newLoggedCluster(t, "n1", "n2", "n3")
	c.up("n1", "n2", "n3")
	remove := record.TxnOp{Type: record.TxnDelete, Key: NodeKey("history")}
	remove.Key.Kind = record.KindSetting
	_, err := c.nodes["n1"].Propose(within(t, historyPatience), record.Op{Type: record.OpTxn, Txn: &record.Txn{Then: []record.TxnOp{remove}}})
	c.must(err)
	c.down()
	c.dropHistoryFile("n1", "n2", "n3")
	c.up("n1", "n2")
	c.up("n3")
	c.down()
	c.wipe("n1", "n2")
	c.up("n1", "n2")
	c.staysOut("n3", "one of them was a member before")
}
