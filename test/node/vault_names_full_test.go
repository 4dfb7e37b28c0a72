//go:build full

package node

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/testvault"
	"supercluster/test/testutil/wait"
)

func TestVaultMounts_VaultHasTheSameResults(t *testing.T) {
	t.Parallel()
	vault := newVaultEndpoint(t, testvault.StartRecent(t).URL, testvault.Token)
	steps := append(append([]vaultStep{}, separateNames...),
		vaultStep{"POST sys/mounts/two", `{"type":"kv-v2"}`, 204, ""}, vaultStep{"POST sys/mounts/one", `{"type":"kv"}`, 204, ""})
	for _, s := range append(append(steps, removalSteps()...), mountConfigSteps("secret/")...) {
		if !strings.HasPrefix(s.request, "PATCH") {
			vault.steps(t, []vaultStep{s})
		} else {
			vault.steps(t, []vaultStep{s}, "Content-Type: application/merge-patch+json")
		}
		if path, enables := strings.CutPrefix(s.request, "POST sys/mounts/"); enables && strings.Contains(s.body, "kv-v2") {
			wait.For(t, time.Minute, "the mount "+path, func() bool {
				code, _ := vault.send(t, "GET "+path+"/config", "")
				return code == 200
			})
		}
	}
}

// startCollidingVault returns the command that imports a Vault whose secret/ has folders with the names of mounts.
func startCollidingVault(t *testing.T) string {
	server := testvault.StartRecent(t)
	newVaultEndpoint(t, server.URL, testvault.Token).steps(t, []vaultStep{
		{"POST sys/mounts/apps", `{"type":"kv"}`, 204, ""},
		{"PUT apps/web", `{"v":"of apps"}`, 204, ""},
		{"PUT apps/both", `{"v":"of apps"}`, 204, ""},
		{"PUT secret/data/apps/payroll", kvValue("of secret"), 200, ""},
		{"PUT secret/data/apps/both", kvValue("of secret"), 200, ""},
	})
	return "import vault --vault-token-file - --vault-addr " + server.URL
}

var importedNames = []vaultStep{
	{"GET apps/payroll", "", 404, ""},
	{"GET secret/data/apps/payroll", "", 200, "of secret"},
	{"GET apps/web", "", 200, "of apps"},
	{"GET secret/data/apps/web", "", 404, ""},
	{"GET apps/both", "", 200, "of apps"},
	{"GET secret/data/apps/both", "", 200, "of secret"},
	{"LIST apps", "", 200, `["both","web"]`},
}

func TestImportVault_KeepsMountsApart(t *testing.T) {
	t.Parallel()
	d, command := startVaultDev(t), startCollidingVault(t)
	for namespace, imports := range map[string][]string{
		"together": {"", ""}, "mount-first": {"apps", "secret", ""}, "secret-first": {"secret", "apps", ""},
		"in-use": {"", ""}, "enabled": {""},
	} {
		in := "X-Vault-Namespace: " + namespace
		d.cli(t, "", "namespace create "+namespace)
		inUse := namespace == "in-use" || namespace == "enabled"
		if inUse {
			d.cli(t, "", "secret put apps/native v=1 -n "+namespace)
		}
		if namespace == "enabled" {
			d.want(t, "POST sys/mounts/apps", `{"type":"kv"}`, 204, "", in)
		}
		for _, paths := range imports {
			out := d.cli(t, testvault.Token, fmt.Sprintf("%s -o json -n %s %s", command, namespace, paths))
			if strings.Contains(out, "only below") {
				t.Errorf("%s: %s", namespace, out)
			}
		}
		d.steps(t, importedNames, in)
		if inUse {
			d.want(t, "GET secret/data/apps/native", "", 200, "", in)
		}
		if got := d.cli(t, "", "secret get apps/payroll --field v -n "+namespace); got != "of secret" {
			t.Errorf("%s: the usual name has %q", namespace, got)
		}
	}
}

// upgradedRegions is dev with two regions, which release 0.4.0 and this one run in turn.
type upgradedRegions struct {
	dc1, dc2   *vaultDev
	dir, vault string
	flags      []string
	stop       func()
}

func startAtLevel7(t *testing.T) *upgradedRegions {
	need.Server(t)
	binary := os.Getenv("LEVEL7_SUPERCLUSTER")
	if _, err := os.Stat(binary); err != nil {
		t.Skip("SKIP: LEVEL7_SUPERCLUSTER names no build of release 0.4.0: run `make test-full` in a clone with its whole history")
	}
	offset := importOK(procs.FreeDevOffset(2))
	region := func(shift int) *vaultDev {
		return &vaultDev{
			addresses:     map[string]string{"grpc": fmt.Sprint("127.0.0.1:", 8502+offset+shift)},
			vaultEndpoint: newVaultEndpoint(t, fmt.Sprint("http://127.0.0.1:", 8508+offset+shift), "dev"),
		}
	}
	r := &upgradedRegions{dc1: region(0), dc2: region(10), dir: t.TempDir(), vault: fmt.Sprint("127.0.0.1:", 8508+offset), stop: func() {}}
	r.flags = strings.Fields(fmt.Sprintf("dev --regions 2 --port-offset %d --vault %s --data-dir %s", offset, r.vault, r.dir))
	r.run(t, binary)
	return r
}

func (r *upgradedRegions) run(t *testing.T, binary string) {
	r.stop()
	p := importOK(procs.GroupFor(t).Start("dev", append([]string{binary}, r.flags...)...))
	r.stop = func() { p.Stop() }
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(p.Output())
		}
	})
	wait.For(t, time.Minute, "the regions", func() bool { return strings.Contains(p.Output(), "\nready in ") })
}

// testUnfinished starts a copy of the regions that stays at feature level 7.
func (r *upgradedRegions) testUnfinished(t *testing.T) {
	const unfinished = "requires feature level 8"
	dir := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "cp", "-a", r.dir+"/.", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	all := testdev.StartFederation(t, 2, map[string][]string{"data-dir": {dir}, "upgrade-finish": {"manual"}, "vault": {r.vault}}).All
	newVaultEndpoint(t, "http://"+all[1].Config.Listen.Vault, "dev").want(t, "GET secret/data/team/db", "", 404, "")
	newVaultEndpoint(t, "http://"+all[0].Config.Listen.Vault, "dev").steps(t, []vaultStep{
		{"PUT secret/data/team/db", kvValue("of secret"), 400, unfinished},
		{"POST team/config", `{"cas_required":true}`, 400, unfinished},
		{"POST team/config", `{"max_versions":10}`, 204, ""},
		{"POST sys/mounts/gone", `{"type":"kv"}`, 400, unfinished},
		{"PUT team/data/new", kvValue("of team"), 200, ""},
		{"GET apps/payroll", "", 404, ""},
	})
}

func TestVaultMounts_UpgradeFromLevel7(t *testing.T) {
	t.Parallel()
	r, command := startAtLevel7(t), startCollidingVault(t)
	dc1, dc2 := r.dc1, r.dc2
	dc1.steps(t, []vaultStep{
		{"POST sys/mounts/team", `{"type":"kv-v2"}`, 204, ""},
		{"PUT team/data/db", kvValue("of team"), 200, ""},
		{"PUT secret/data/old/a", kvValue("of legacy"), 200, ""},
		{"POST sys/mounts/legacy", `{"type":"kv-v2","options":{"folder":"old/"}}`, 204, ""},
		{"POST sys/mounts/gone", `{"type":"kv-v2"}`, 204, ""},
		{"PUT gone/data/kept", kvValue("of secret"), 200, ""},
		{"PUT secret/data/gone/kept", kvValue("of secret"), 200, ""},
		{"DELETE sys/mounts/gone?others=keep", "", 204, ""},
	})
	dc1.cli(t, "", "secret put team/native v=1")
	released := exec.CommandContext(t.Context(), os.Getenv("LEVEL7_SUPERCLUSTER"),
		strings.Fields(command+" apps/web secret/apps --server "+dc1.addresses["grpc"])...)
	released.Stdin = strings.NewReader(testvault.Token)
	if out, err := released.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	dc1.want(t, "GET apps/payroll", "", 200, "of secret")
	builtIn := dc2.withPaths(t, "builtin", everythingOn("secret/")...)
	answers := func(name string, status int) {
		t.Helper()
		wait.For(t, time.Minute, fmt.Sprint("status ", status, " for ", name), func() bool {
			code, _ := builtIn.send(t, "GET secret/data/"+name, "")
			return code == status
		})
	}
	ofMounts, ofBuiltIn := []string{"team/db", "team/native", "old/a", "apps/web"}, []string{"apps/payroll", "gone/kept"}
	for _, name := range append(ofMounts, ofBuiltIn...) {
		dc1.cli(t, "", "secret put "+name+" --regions dc2")
		answers(name, 200)
	}

	r.stop()
	t.Run("Unfinished", r.testUnfinished)
	r.run(t, "supercluster")
	for _, name := range ofMounts {
		answers(name, 404)
		dc1.want(t, "GET secret/data/"+name, "", 404, "")
		dc2.cli(t, "", "secret get "+name+" --field v")
	}
	for _, name := range ofBuiltIn {
		answers(name, 200)
		dc1.want(t, "GET secret/data/"+name, "", 200, "of secret")
	}
	dc1.cli(t, testvault.Token, command)
	dc1.steps(t, importedNames)
	dc1.steps(t, []vaultStep{
		{"PUT secret/data/team/db", kvValue("of secret"), 200, `"version":1`},
		{"GET team/data/db", "", 200, "of team"},
		{"GET team/data/native", "", 200, ""},
		{"GET legacy/data/a", "", 200, "of legacy"},
		{"LIST secret/metadata", "", 200, `["apps/","gone/","team/"]`},
	})
}
