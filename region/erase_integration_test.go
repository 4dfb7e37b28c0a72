//go:build integration

package region

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/test/testutil/wait"
)

// contains reports whether a file below a directory has some bytes.
func contains(dir string, text []byte) (found bool) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		data, _ := os.ReadFile(path) // it may be a directory, or have been removed
		found = found || bytes.Contains(data, text)
		return nil
	})
	return found
}

func TestErase_RemovesADestroyedVersionFromTheLog(t *testing.T) {
	delay := time.Hour
	c := threeNodes(t, func(name string, cfg *Config) {
		cfg.Tuning.EraseDelay = 200 * time.Millisecond
		if name == "n3" {
			cfg.Tuning.EraseDelay = delay
		}
	})
	first := c.nodes["n1"]
	wait.For(t, time.Minute, "the feature level", func() bool { return first.Status().FeatureLevel >= record.LevelSafeDefaults })
	first.Tail().Limit(1 << 20)
	write := func(op record.TxnOp) {
		t.Helper()
		txn := &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{op}}
		if _, err := first.Propose(t.Context(), record.Op{Type: record.OpTxn, Tenant: op.Key.Tenant, Txn: txn}); err != nil {
			t.Fatal(err)
		}
	}
	version := key("db")
	version.Kind, version.Scope = record.KindSecretValue, record.ScopeRegion
	canary := []byte("the data key of a version")
	write(record.TxnOp{Type: record.TxnPut, Key: version, Value: []byte("an earlier value")})
	hashes, err := first.StateHash(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	backedUp := first.Tail().Point(hashes.Applied)
	write(record.TxnOp{Type: record.TxnPut, Key: version, Value: canary})
	inLog := func(name string) bool { return contains(filepath.Join(c.dir, name, "raft"), canary) }
	if _, continues := first.Tail().After(backedUp); !continues || !inLog("n1") {
		t.Fatal("the version is not in the log")
	}
	write(record.TxnOp{Type: record.TxnDelete, Key: version})
	if _, continues := first.Tail().After(backedUp); continues {
		t.Error("the next incremental backup has the destroyed version")
	}
	if _, err := c.nodes["n3"].StateHash(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.stop("n3")
	delay = 200 * time.Millisecond
	c.start("n3", false)
	for _, name := range c.names() {
		wait.For(t, time.Minute, "the log of "+name+" to lose the version", func() bool { return !inLog(name) })
	}
	for _, name := range c.names() {
		c.stop(name)
		c.start(name, false)
		c.ready(name)
		if _, err := c.nodes[name].StateHash(t.Context()); err != nil {
			t.Errorf("%s after a restart: %v", name, err)
		}
	}
}
