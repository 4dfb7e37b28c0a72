//go:build full

package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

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
