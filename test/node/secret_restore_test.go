package node

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"supercluster/region/record"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testreceiver"
)

// restoreFrom replaces the data of the region with a backup, and returns the output of the command.
func (s secretSite) restoreFrom(backup string) (output string) {
	s.t.Helper()
	s.restart(func() {
		s.Config.DataDir = filepath.Join(s.t.TempDir(), "restored") // the old one has the identity files
		file := filepath.Join(s.t.TempDir(), "config.json")
		text, err := json.Marshal(map[string]any{
			"region": s.Config.Region, "node": s.Config.Node, "data-dir": s.Config.DataDir, "members": s.Config.Members,
			"identity": map[string]string{"dir": s.Config.Identity.Dir}, "secrets": map[string]string{"key": s.Config.Secrets.Key},
		})
		s.must(err)
		s.must(os.WriteFile(file, text, 0o600))
		out, err := exec.CommandContext(s.ctx, "supercluster", "backup", "restore", backup, "--config", file).CombinedOutput()
		if output = string(out); err != nil {
			s.t.Fatalf("%v: %s", err, out)
		}
	})
	return output
}

func TestSecretRegions_Restore(t *testing.T) {
	need.Server(t)
	t.Parallel()
	dc1, dc2, dc3 := startSecretSites(t)
	for _, name := range []string{"cleared", "narrowed", "destroyed", "version", "newer", "fenced", "same"} {
		dc1.put(name, "one", "dc2", "dc3")
		dc1.put(name, "two")
		dc1.reports(name, "dc2@2=;dc3@2=;")
		dc3.reads(name, 0, "two")
	}
	backup := t.TempDir()
	dc1.run("backup create --out " + backup)

	dc3.restart(func() { // it misses the withdrawals, and keeps the home fenced
		dc1.run("secret put cleared --regions=")
		dc1.run("secret put narrowed --regions dc2")
		dc1.run("secret destroy --yes destroyed")
		dc1.run("secret destroy --yes version --version 1")
		dc1.put("newer", "three")
		dc1.put("lost", "only copy", "dc2")
		dc2.reads("lost", 0, "only copy")
		dc2.reads("cleared", 0, "there is no secret")
		dc2.reads("destroyed", 0, "there is no secret")
		dc2.reads("version", 1, "is destroyed")
		dc2.reads("newer", 0, "three")
		if out := dc1.restoreFrom(backup); !strings.Contains(out, "the peers dc2, dc3") || !strings.Contains(out, "stays fenced") {
			t.Errorf("no warning about the peers:\n%s", out)
		}
		dc1.run("!secret put fenced --regions dc3 --timeout 5s", "the region is fenced")
		dc1.run("!secret destroy --yes fenced --timeout 5s", "the region is fenced")
		dc1.put("newer", "unreviewed")
		dc1.put("added", "one", "dc2")
	})

	dc2.reads("added", 0, "one")
	dc1.run("secret put fenced --regions dc3")
	for name, want := range map[string]string{
		"cleared": `withdrawn from region "dc2"`, "destroyed": `withdrawn from region "dc2"`, "narrowed": "secret put narrowed --regions 'dc2'",
		"version": "versions [1] were later deleted", "newer": "versions [3] exist only in the copies",
	} {
		dc1.until(want, func() string { out, _ := dc1.try("secret get " + name); return out })
	}
	dc1.until("6 secrets differ", func() string { out, _ := dc1.try("federation status"); return out })
	dc2.reports("newer", "was restored")
	dc2.reads("newer", 0, "three")
	dc2.reads("narrowed", 0, "two")
	dc2.reads("fenced", 0, "there is no secret")
	dc3.reads("narrowed", 0, "there is no secret")
	for _, s := range []secretSite{dc2, dc3} {
		s.reads("cleared", 0, "there is no secret")
		s.reads("destroyed", 0, "there is no secret")
		s.reads("version", 1, "is deleted")
		s.reads("version", 2, "two")
		s.reads("same", 1, "one")
	}

	dc2.reports("lost", "was restored")
	dc2.run("secret adopt lost")
	dc2.run("secret put lost --regions dc1")
	dc1.reads("lost", 0, "only copy")
	dc1.run("secret adopt lost")
	dc2.run("secret destroy --yes lost")
	dc1.run("secret put lost --regions dc2")
	dc2.reads("lost", 0, "only copy")

	dc1.run("secret destroy --yes newer --version 1")
	dc2.reads("newer", 1, "is deleted")
	dc1.run("secret put cleared --regions dc2")
	dc2.reads("cleared", 0, "two")
	dc1.put("newer", "four")
	dc2.reads("newer", 0, "four")
	dc2.reads("newer", 1, "is destroyed")
	dc1.put("same", "three") // its number skips those that the backup may lack
	dc1.run("secret rollback same")
	dc1.reads("same", 0, "two")
	dc1.run("secret put destroyed --regions=")
	for _, name := range []string{"cleared", "newer", "destroyed", "same", "added", "fenced"} {
		if problem := dc1.secret(name).GetStatus().GetRestoreProblem(); problem != "" {
			t.Errorf("%s: %s", name, problem)
		}
	}
}

// The only named region returns from an old backup after the home was restored too.
func TestSecretRegions_BothRestored(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSecretSites(t)
	for _, name := range []string{"cleared", "destroyed", "newer"} {
		dc1.put(name, "one", "dc2")
		dc2.reads(name, 0, "one")
	}
	old, fresh := t.TempDir(), t.TempDir()
	dc2.run("backup create --out " + old)
	dc1.run("secret put cleared --regions=")
	dc1.run("secret destroy --yes destroyed")
	dc2.reads("cleared", 0, "there is no secret")
	dc2.reads("destroyed", 0, "there is no secret")
	dc1.run("backup create --out " + fresh)
	dc1.put("newer", "two")
	dc1.put("lost", "only copy", "dc2")
	dc2.reads("newer", 0, "two")
	dc2.reads("lost", 0, "only copy")

	dc1.restoreFrom(fresh)
	dc2.reports("newer", "was restored")
	dc2.reports("lost", "was restored")
	dc1.put("healed", "one", "dc3")
	dc3.reads("healed", 0, "one") // so it no longer relays the first incarnation
	dc2.restoreFrom(old)
	dc2.reads("cleared", 0, "there is no secret")
	dc2.reads("destroyed", 0, "there is no secret")
	dc2.reads("newer", 0, "two")
	dc2.reads("lost", 0, "only copy")

	dc1.put("lost", "replaced")
	for _, name := range []string{"cleared", "newer", "lost", "healed"} {
		dc1.run("secret destroy --yes " + name)
	}
	dc2.until("[0]", func() string { return fmt.Sprintf("[%d]", len(dc2.records(record.KindSecretReplica))) })
}

func TestSecretRegions_RotationAfterRestore(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSecretSites(t)
	var calls atomic.Int32
	endpoint := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls.Add(1) }))
	defer endpoint.Close()
	file, backup := filepath.Join(t.TempDir(), "secret.yaml"), t.TempDir()
	dc1.must(os.WriteFile(file, fmt.Appendf(nil, "kind: secret\nname: db\nregions: [dc2]\nrotation: {webhook: {url: %q, ca: %q, signing_secret: 'key#password'}}",
		endpoint.URL, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: endpoint.Certificate().Raw})), 0o600))
	dc1.put("key", testreceiver.Secret)
	dc1.run("apply -f " + file)
	rotate := func() {
		t.Helper()
		dc1.run("secret rotate db --overlap 0s")
		password, err := dc1.try("secret get db --field password")
		dc1.must(err)
		dc2.reads("db", 0, strings.TrimSpace(password))
	}
	rotate()
	dc1.run("backup create --out " + backup)
	rotate()
	rotate()

	before := calls.Load()
	dc3.restart(func() { // it keeps the home fenced
		dc1.restoreFrom(backup)
		dc1.run("!secret rotate db --overlap 1s", "the region is fenced", "--overlap 0s")
	})
	dc1.until("secret put db --regions 'dc2'", func() string { out, _ := dc1.try("secret rotate db --overlap 1s"); return out })
	if n := calls.Load() - before; n != 0 {
		t.Fatalf("the endpoint was called %d times while dc2 could receive no version", n)
	}
	dc1.run("secret put db --regions dc2")
	rotate()

	// After a leak, the fence does not keep the old credential valid.
	retired := func() string {
		versions := dc1.secret("db").GetStatus().GetVersions()
		return fmt.Sprint(versions[len(versions)-2].GetRetired())
	}
	dc3.restart(func() {
		dc1.restoreFrom(backup)
		dc1.run("secret rotate db --overlap 0s", "cannot log in", "the region is fenced", "revoke them at the endpoint")
		dc1.until("true", retired)
	})
	dc1.until("was restored", func() string { return dc1.secret("db").GetStatus().GetRestoreProblem() })
	dc1.run("secret put db --regions dc2")
	rotate()

	dc2.restart(func() {
		dc1.run("secret rotate db --overlap 1ms", "not revoked yet", "may not have received")
		dc1.until("false", retired)
	})
	dc1.until("true", retired)

	// A sealed region imports the new version, but cannot store it.
	key := dc2.Config.Secrets.Key
	dc2.restart(func() { dc2.Config.Secrets.Key = "" })
	dc1.run("secret rotate db --overlap 1ms", "not revoked yet", "has not stored version")
	dc1.until("false", retired)
	dc2.restart(func() { dc2.Config.Secrets.Key = key })
	dc1.until("true", retired)

	// A region that unlinks the tenant has no copy to wait for.
	dc2.run("tenant link default --region dc1 --as default --remove")
	dc2.reads("db", 0, "there is no secret")
	dc1.run("secret rotate db --overlap 1ms")
	dc1.until("true", retired)

	dc1.run("region peer remove dc2")
	dc1.run("!secret rotate db", "is no longer a peer")
}
