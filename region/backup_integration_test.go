//go:build integration

package region

import (
	"context"
	"os"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
)

// TestRestore_SameBeginEverywhere restores three members on their own; all begin with one state.
func TestRestore_SameBeginEverywhere(t *testing.T) {
	file := smallBackup(t)
	members := []string{"a", "b", "c"}
	var first Restored
	ids := map[uint64]bool{}
	for i, name := range members {
		got, err := RestoreBackup(t.Context(), restoreInto(t, file, name, members))
		if err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			first = got
		}
		if ids[got.Replica] = true; got.Hash != first.Hash || got.Content != first.Content {
			t.Errorf("member %s begins with %x, member a with %x", name, got.Hash, first.Hash)
		}
	}
	if len(ids) != len(members) || ids[1] || ids[2] || ids[3] {
		t.Errorf("the replicas are %v", ids)
	}
	other, err := RestoreBackup(t.Context(), restoreInto(t, file, "a", []string{"a", "b"}))
	if err != nil || other.Replica == first.Replica {
		t.Errorf("with other members the replica is %d, too (%v)", other.Replica, err)
	}
}

func TestRestore_Refusals(t *testing.T) {
	file := smallBackup(t)
	for _, c := range []struct {
		what   string
		change func(*RestoreConfig)
		kind   fault.Kind
		text   string
	}{
		{"another region's identity", func(c *RestoreConfig) { c.ID = [16]byte{2} }, fault.Conflict, "the identity files belong to region"},
		{"another region's name", func(c *RestoreConfig) { c.ID, c.Region = [16]byte{}, "dc2" }, fault.Conflict, "set region: dc1"},
		{"no member", func(c *RestoreConfig) { c.Node = "x" }, fault.Invalid, "is not a member"},
		{"a file that is cut", func(c *RestoreConfig) { c.Open = opening(file[:len(file)-1]) }, fault.Corrupt, "is truncated"},
		{"a backup of a later format", func(c *RestoreConfig) { c.Open = opening(laterFormat(file)) }, fault.Unsupported, "use that version"},
		{"no backup", func(c *RestoreConfig) { c.Open = opening([]byte("hello")) }, fault.Invalid, "specify a file created by `supercluster backup create`"},
		{"no key files", func(c *RestoreConfig) {
			c.ID, c.Open = [16]byte{}, opening(federatedBackup(t))
		}, fault.Conflict, "the key files that `supercluster region init` created: copy them to this node"},
	} {
		cfg := restoreInto(t, file, "a", []string{"a"})
		c.change(&cfg)
		_, err := RestoreBackup(t.Context(), cfg)
		if !fault.Is(err, c.kind) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %v", c.what, err)
		}
		if _, err := os.Stat(cfg.DataDir); err == nil {
			t.Errorf("%s: the refusal left a folder", c.what)
		}
	}
	cfg := restoreInto(t, file, "a", []string{"a"})
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := RestoreBackup(canceled, cfg); err == nil {
		t.Error("a canceled restore succeeded")
	}
	if left, err := os.ReadDir(cfg.DataDir); err == nil && len(left) > 1 { // the lock
		t.Errorf("a canceled restore left %v", left)
	}
	if _, err := RestoreBackup(t.Context(), cfg); err != nil {
		t.Errorf("after a canceled one: %v", err)
	}
	if _, err := RestoreBackup(t.Context(), cfg); err != nil {
		t.Errorf("the same restore again: %v", err)
	}
	cfg.Members = []string{"a", "b"}
	if _, err := RestoreBackup(t.Context(), cfg); !fault.Is(err, fault.Conflict) {
		t.Errorf("over a folder in use: %v", err)
	}
}
