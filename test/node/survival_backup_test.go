package node

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
	server "supercluster/node"
	"supercluster/region"
	"supercluster/test/testutil/testcli"
)

// groupBackup runs `backup create --group`, and returns the file.
func (r meshRegion) groupBackup(flags string) string {
	r.t.Helper()
	var made struct {
		File  string
		Group bool
	}
	out := r.do("backup create --plaintext --group -o json --out %s %s", r.t.TempDir(), flags)
	if err := json.Unmarshal([]byte(out), &made); err != nil || !made.Group {
		r.t.Fatalf("%s: %v", out, err)
	}
	return made.File
}

func fromFile(t *testing.T, file string) func(region.RestoreConfig) (region.Restored, error) {
	return func(cfg region.RestoreConfig) (region.Restored, error) {
		cfg.Open = func() (io.ReadCloser, error) { return region.OpenBackup(file) }
		return region.RestoreBackup(t.Context(), cfg)
	}
}

func (r meshRegion) restoreGroup(file string) error {
	_, err := server.RestoreGroup(*r.Config, fromFile(r.t, file))
	return err
}

// putKey writes a key as soon as that is possible, and returns the revision.
func (r meshRegion) putKey(key, value string) uint64 {
	r.t.Helper()
	r.succeeds("kv put " + key + " " + value)
	var put struct{ Header struct{ Revision string } }
	out := r.do("kv put %s %s -o json", key, value)
	err := json.Unmarshal([]byte(out), &put)
	revision, _ := strconv.ParseUint(put.Header.Revision, 10, 64)
	if err != nil || revision == 0 {
		r.t.Fatalf("%s: %v", out, err)
	}
	return revision
}

func (r meshRegion) restart(whileStopped func()) {
	r.t.Helper()
	r.Stop()
	whileStopped()
	if err := r.Start(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
}

func TestSurvival_RestoreWithoutMajority(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	all[0].rejects("backup create --group --out "+t.TempDir(), "hosts no group")
	all[0].do(enableSurvival)
	all[0].do("config put c backed-up")
	all[0].putKey("k", "backed-up")
	file := all[0].groupBackup("")
	all[0].do("config put c healed")
	seen := all[0].putKey("k", "lost")
	all[0].shows("config get c", "healed")
	for _, lost := range []string{"dc2", "dc3"} {
		if err := d.Kill(lost); err != nil {
			t.Fatal(err)
		}
	}
	all[0].shows("doctor", "survival-no-majority")
	all[0].groupBackup("--level local")
	regional := t.TempDir()
	all[0].do("backup create --plaintext --out %s", regional)
	wrong, _ := filepath.Glob(filepath.Join(regional, "*"))
	if err := all[0].restoreGroup(wrong[0]); !fault.Is(err, fault.Conflict) {
		t.Fatalf("a restore of the group from a backup of the region: %v", err)
	}
	for range 2 { // the second restore must also pass the revisions of the first
		if err := all[0].restoreGroup(file); err != nil {
			t.Fatal(err)
		}
		all[0].shows("kv get k", "backed-up")
		revision := all[0].putKey("k", "restored")
		if revision <= seen {
			t.Fatalf("revision %d follows %d", revision, seen)
		}
		seen = revision
	}
	all[0].shows("region readiness", "survival-fenced")
	all[0].shows("region unfence --group --dry-run", "cannot be counted: dc")
	all[0].shows("federation status --group", "next: supercluster region unfence --group --dry-run")
	all[0].succeeds("region unfence --group --yes")
	all[0].shows("config get c --level home", "healed")
	all[0].succeeds("config put c new")

	// Together, the lost regions have the majority of the old history.
	for _, lost := range all[1:] {
		if err := lost.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range all {
		r.succeeds("kv get k")
		if got := strings.TrimSpace(r.do("kv get k")); got != "restored" {
			t.Errorf("%s has %q", r.Config.Region, got)
		}
		r.shows("config get c", "new")
		r.awaitGroup()
	}
	if old, _ := filepath.Glob(filepath.Join(all[1].Config.DataDir, "group", "*", "replica-*")); len(old) != 1 {
		t.Errorf("the replicas with the lost writes are %v", old)
	}
}

// The running majority of the old history gives way, and the group heals without a command.
func TestSurvival_RestoreBesideMajority(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	all[0].do(enableSurvival)
	all[1].putKey("k", "backed-up")
	file := all[1].groupBackup("")
	all[1].restart(func() {
		if dir, err := region.StoppedGroupReplica(all[1].Config.DataDir); err != nil || !strings.Contains(dir, "replica-") {
			t.Fatalf("the replica of a stopped server is %q: %v", dir, err)
		}
		all[0].succeeds("config put c healed")
		all[0].putKey("k", "lost")
		all[2].shows("config get c", "healed")
		if err := all[1].restoreGroup(file); err != nil {
			t.Fatal(err)
		}
	})
	for _, r := range all {
		r.shows("kv get k", "backed-up")
		r.shows("config get c --level home", "healed")
		r.succeeds("config put d " + r.Config.Region)
		r.awaitGroup()
	}
	all[0].rejects("region unfence --group --yes", "not fenced")
}

// The restored replica is the only voter, so it must not give up its vote because its region has been restored or rebuilt too.
func TestSurvival_RestoreWithItsRegion(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	all[0].do(enableSurvival)
	all[0].putKey("k", "backed-up")
	file, regional := all[0].groupBackup(""), t.TempDir()
	wipe := func(r meshRegion) {
		entries, _ := os.ReadDir(r.Config.DataDir)
		for _, e := range entries {
			if e.Name() != "group" && e.Name() != "identity" {
				os.RemoveAll(filepath.Join(r.Config.DataDir, e.Name()))
			}
		}
	}
	allServe := func() {
		for _, r := range all {
			r.shows("kv get k", "backed-up")
			r.succeeds("config put c " + r.Config.Region)
			r.awaitGroup()
		}
	}
	all[0].putKey("k", "lost")
	all[0].restart(func() {
		wipe(all[0])
		if err := all[0].restoreGroup(file); err != nil {
			t.Fatal(err)
		}
	})
	allServe()

	all[1].do("namespace create other")
	all[1].do("namespace federate other --home dc2")
	all[1].do("backup create --plaintext --out %s", regional)
	files, _ := filepath.Glob(filepath.Join(regional, "*"))
	all[1].restart(func() {
		wipe(all[1])
		if _, _, err := server.Restore(t.Context(), *all[1].Config, fromFile(t, files[0])); err != nil {
			t.Fatal(err)
		}
	})
	allServe()
	all[1].shows("federation status", "not healed: namespace default/other is federated, but its keys")
	all[1].omits("federation status", "not healed: namespace default/default")
}

// checkedBackups returns the output of `backup verify` with the key of this region alone, which fails.
func (r meshRegion) checkedBackups(dir string) string {
	var out strings.Builder
	args := []string{"backup", "verify", dir, "-o", "json", "--secrets-key", r.Config.Secrets.Key}
	if testcli.Run(r.t.Context(), args, strings.NewReader(""), &out, io.Discard) == 0 {
		r.t.Error("verify succeeds although it cannot read a backup")
	}
	return out.String()
}

func TestSurvival_ScheduledBackups(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	to := t.TempDir()
	for _, r := range all[:2] {
		r.apply("{kind: backup-schedule, name: main, to: %s, every: 1h, changes_every: 1s}", to)
	}
	all[0].do(enableSurvival)
	all[0].shows("backup status", "main/group")
	for _, r := range all[:2] {
		r.succeeds("backup status --wait 30s")
		r.putKey("k", r.Config.Region)
		r.do("backup status --wait 30s")
	}
	for _, pattern := range []string{"group-*.scbackup.age", "dc*.scbackup.age"} {
		if files, _ := filepath.Glob(filepath.Join(to, pattern)); len(files) != 2 {
			t.Errorf("%s: %v", pattern, files)
		}
	}
	// The key of one member opens the group's backups of all, but not the backups of another region.
	for _, r := range all[:2] {
		out := r.checkedBackups(to)
		if strings.Count(out, `"state": "verified"`) != 3 || strings.Count(out, `"state": "not readable"`) != 1 {
			t.Errorf("verify with the key of %s: %s", r.Config.Region, out)
		}
	}
	out := all[0].do("backup verify %s -o json --secrets-key %s --secrets-key %s", to, all[0].Config.Secrets.Key, all[1].Config.Secrets.Key)
	if strings.Count(out, `"group": true`) != 2 {
		t.Errorf("verify: %s", out)
	}
	all[0].shows("doctor", "survives the loss of any one region (voters: 1 in dc1, 1 in dc2, 1 in dc3)")
	all[0].shows("federation status", "voters in dc3 (witness)")
	if out := all[0].do("region readiness"); strings.Contains(out, "must be adopted") || !strings.Contains(out, "voters in dc2: n1") {
		t.Errorf("readiness: %s", out)
	}

	for _, lost := range []string{"dc2", "dc3"} {
		if err := d.Kill(lost); err != nil {
			t.Fatal(err)
		}
	}
	all[0].shows("backup status", "cannot back up the group")
	all[0].do("namespace create local")
	before, _ := os.ReadDir(to)
	all[0].do("config put c 1 -n local")
	awaitText(t, "true", func() string {
		now, _ := os.ReadDir(to)
		return strconv.FormatBool(len(now) > len(before))
	})
}
