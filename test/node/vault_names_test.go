package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// vaultStep is a request and what its response must have.
type vaultStep struct {
	request, body string
	status        int
	want          string
}

func (e vaultEndpoint) steps(t *testing.T, steps []vaultStep, headers ...string) {
	t.Helper()
	for _, s := range steps {
		e.want(t, s.request, s.body, s.status, s.want, headers...)
	}
}

func kvValue(v string) string { return fmt.Sprintf(`{"data":{"v":%q}}`, v) }

// everythingOn returns all capabilities on the paths of a mount.
func everythingOn(mount string) (paths []string) {
	for _, capability := range strings.Fields("create read update patch delete list") {
		paths = append(paths, capability+":"+mount+"*")
	}
	return paths
}

// separateNames has the same results in Vault.
var separateNames = []vaultStep{
	{"POST sys/mounts/team", `{"type":"kv-v2"}`, 204, ""},
	{"PUT team/data/db", kvValue("of team"), 200, `"version":1`},
	{"PUT team/data/only/here", kvValue("of team"), 200, ""},
	{"GET secret/data/team/db", "", 404, ""},
	{"GET secret/metadata/team/db", "", 404, ""},
	{"LIST secret/metadata", "", 404, ""},
	{"LIST secret/metadata/team", "", 404, ""},
	{"DELETE secret/metadata/team/db", "", 204, ""},
	{"PUT secret/destroy/team/db", `{"versions":[1]}`, 204, ""},
	{"PUT secret/data/team/db", kvValue("of secret"), 200, `"version":1`},
	{"PUT secret/data/team/other", kvValue("of secret"), 200, ""},
	{"PUT secret/data/z", kvValue("of secret"), 200, ""},
	{"GET team/data/db", "", 200, "of team"},
	{"GET secret/data/team/db", "", 200, "of secret"},
	{"GET team/data/other", "", 404, ""},
	{"LIST secret/metadata", "", 200, `["team/","z"]`},
	{"LIST secret/metadata/team", "", 200, `["db","other"]`},
	{"LIST team/metadata", "", 200, `["db","only/"]`},

	{"GET secret/data/_vault-mounts/secret/team/db", "", 404, ""},
	{"PUT secret/data/_vault-mounts/team/db", kvValue("no way in"), 200, `"version":1`},
	{"GET team/data/db", "", 200, "of team"},
	{"LIST secret/metadata/_vault-mounts", "", 200, `["team/"]`},
	{"DELETE secret/metadata/_vault-mounts/team/db", "", 204, ""},

	{"PUT secret/data/database/config", kvValue("of secret"), 200, ""},
	{"POST sys/mounts/database", `{"type":"database"}`, 204, ""},
	{"DELETE sys/mounts/database", "", 204, ""},
	{"GET secret/data/database/config", "", 200, "of secret"},
	{"PUT secret/data/apps/payroll", kvValue("of secret"), 200, ""},
	{"POST sys/mounts/apps", `{"type":"kv"}`, 204, ""},
	{"GET apps/payroll", "", 404, ""},
	{"LIST apps", "", 404, ""},
	{"PUT apps/payroll", `{"v":"of apps"}`, 204, ""},
	{"GET apps/payroll", "", 200, "of apps"},
	{"LIST apps", "", 200, `["payroll"]`},
	{"GET secret/data/apps/payroll", "", 200, "of secret"},

	{"DELETE sys/mounts/apps", "", 204, ""},
	{"DELETE sys/mounts/team", "", 204, ""},
	{"GET secret/data/apps/payroll", "", 200, "of secret"},
	{"GET secret/data/team/db", "", 200, "of secret"},
	{"LIST secret/metadata", "", 200, `["apps/","database/","team/","z"]`},
	{"POST sys/mounts/apps", `{"type":"kv"}`, 204, ""},
	{"POST sys/mounts/team", `{"type":"kv-v2"}`, 204, ""},
	{"GET apps/payroll", "", 404, ""},
	{"GET team/data/db?version=1", "", 404, ""},
	{"LIST team/metadata", "", 404, ""},
}

// mountConfigSteps has the same results in Vault, on an empty KV version 2 mount.
func mountConfigSteps(m string) []vaultStep {
	const required, cas = "check-and-set parameter required", `{"data":{"v":"x"},"options":{"cas":%d}}`
	put := func(name string) vaultStep { return vaultStep{"PUT " + m + "data/" + name, kvValue("x"), 200, ""} }
	return []vaultStep{
		put("few"), put("few"), put("few"),
		{"POST " + m + "config", `{"max_versions":2}`, 204, ""},
		{"GET " + m + "data/few?version=1", "", 200, ""},
		put("few"),
		{"GET " + m + "data/few?version=2", "", 404, ""},
		{"GET " + m + "data/few?version=3", "", 200, ""},
		{"GET " + m + "metadata/few", "", 200, `"max_versions":0,"oldest_version":3`},
		{"POST " + m + "metadata/more", `{"max_versions":3}`, 204, ""},
		{"POST " + m + "metadata/less", `{"max_versions":1,"delete_version_after":"1000h"}`, 204, ""},
		put("more"), put("more"), put("more"), put("less"), put("less"),
		{"GET " + m + "data/more?version=1", "", 200, ""},
		{"GET " + m + "data/less?version=1", "", 200, ""},

		{"POST " + m + "config", `{"cas_required":true}`, 204, ""},
		{"GET " + m + "config", "", 200, `"cas_required":true,"delete_version_after":"0s","max_versions":2`},
		{"PUT " + m + "data/new", kvValue("x"), 400, required},
		{"PUT " + m + "data/few", kvValue("x"), 400, required},
		{"PATCH " + m + "data/few", kvValue("x"), 400, required},
		{"PUT " + m + "data/new", fmt.Sprintf(cas, 0), 200, ""},
		{"POST " + m + "metadata/new", `{"cas_required":false}`, 200, "cas_required"},
		{"PUT " + m + "data/new", kvValue("x"), 400, required},
		{"GET " + m + "metadata/few", "", 200, `"cas_required":false`},

		{"POST " + m + "config", `{"cas_required":false,"delete_version_after":"-5m"}`, 204, ""},
		{"GET " + m + "config", "", 200, `"delete_version_after":"-1s"`},
		{"PUT " + m + "data/less", kvValue("x"), 200, `"deletion_time":""`},
		{"POST " + m + "config", `{"delete_version_after":"1h"}`, 204, ""},
		{"GET " + m + "data/few", "", 200, `"deletion_time":""`},
		{"PUT " + m + "data/few", kvValue("x"), 200, `"deletion_time":"2`},
		{"PATCH " + m + "data/more", kvValue("y"), 200, `"deletion_time":"2`},
		{"GET " + m + "metadata/few", "", 200, `"delete_version_after":"0s"`},
		{"POST " + m + "config", `{"delete_version_after":0}`, 204, ""},
		{"PATCH " + m + "data/few", kvValue("y"), 200, `"deletion_time":""`},
		{"POST " + m + "config", `{"delete_version_after":"soon"}`, 400, ""},
	}
}

// removalSteps has the same results in Vault, on the mounts two/ and one/.
func removalSteps() []vaultStep {
	all := []vaultStep{}
	for i, removal := range []vaultStep{
		{"DELETE two/data/", "", 200, ""},
		{"PUT two/delete/", `{"versions":[1]}`, 200, ""},
		{"PUT two/destroy/", `{"versions":[1]}`, 404, ""},
		{"DELETE two/metadata/", "", 404, ""},
	} {
		name := fmt.Sprint("s", i)
		all = append(all, []vaultStep{
			{"PUT two/data/" + name, kvValue("CANARY"), 200, ""},
			{removal.request + name, removal.body, 204, ""},
			{"GET two/data/" + name, "", 404, ""},
			{"GET two/data/" + name + "?version=1", "", 404, ""},
			{"GET two/subkeys/" + name, "", 404, ""},
			{"PATCH two/data/" + name, kvValue("x"), 404, ""},
			{"PUT two/undelete/" + name, `{"versions":[1]}`, 204, ""},
			{"GET two/data/" + name, "", removal.status, ""},
		}...)
	}
	return append(all, []vaultStep{
		{"LIST two/metadata", "", 200, `["s0","s1","s2"]`},
		{"PUT one/a", `{"v":"CANARY"}`, 204, ""},
		{"DELETE one/a", "", 204, ""},
		{"GET one/a", "", 404, ""},
		{"LIST one", "", 404, ""},
	}...)
}

func TestVaultMounts_HaveTheirOwnNames(t *testing.T) {
	t.Parallel()
	d := startVaultDev(t)
	d.cli(t, "", "namespace create admin")
	d.steps(t, separateNames, "X-Vault-Namespace: admin")
	d.withPaths(t, "policy", everythingOn("")...).steps(t, separateNames)

	// Without a collision, the native name is the usual one, and no native write changes the mount.
	d.want(t, "PUT team/data/native", kvValue("1"), 200, "")
	d.cli(t, "", "secret put team/native v=2")
	d.cli(t, "", "secret put team/added v=3")
	d.cli(t, "{kind: secret, name: team/native, description: edited}", "apply -f -")
	d.cli(t, "{kind: secret, name: team/added, vault_mount: secret/}", "apply -f -")
	d.cli(t, "{kind: secret, name: z, vault_mount: team/}", "apply -f -")
	d.steps(t, []vaultStep{
		{"GET team/data/native", "", 200, `"v":"2"`},
		{"GET team/data/added", "", 200, `"v":"3"`},
		{"GET secret/data/team/added", "", 404, ""},
		{"GET secret/data/z", "", 200, ""},
		{"GET sys/mounts/apps", "", 200, `"options":null`},
		{"POST sys/mounts/spy", `{"type":"kv","options":{"folder":"_vault-mounts/secret/"}}`, 400, "reserved"},
	})
	if out := d.cli(t, "", "get secret team/native -o json"); !strings.Contains(out, `"team/"`) {
		t.Errorf("the secret does not name its mount: %s", out)
	}
	d.cli(t, `{kind: role, name: native, rules: [{verbs: [reveal], kinds: [secret], names: ["team/*"]}]}
---
{kind: binding, name: native, roles: [native], subjects: [{token: native}]}`, "apply -f -")
	d.as(d.cli(t, "", "token create native")).steps(t, []vaultStep{
		{"GET team/data/native", "", 200, ""},
		{"GET secret/data/team/native", "", 403, ""},
		{"POST sys/capabilities-self", `{"paths":["secret/data/team/native"]}`, 200, `"capabilities":["deny"]`},
	})
	if got := d.cli(t, "", "secret get _vault-mounts/secret/team/db --field v"); got != "of secret" {
		t.Errorf("the spare name has %q", got)
	}
}

func TestVaultMounts_Config(t *testing.T) {
	t.Parallel()
	d := startVaultDev(t)
	d.want(t, "POST sys/mounts/kv", `{"type":"kv-v2"}`, 204, "")
	d.steps(t, mountConfigSteps("secret/"))
	d.withPaths(t, "policy", everythingOn("kv/")...).steps(t, mountConfigSteps("kv/"))
	d.want(t, "POST kv/config", `{"max_versions":101}`, 400, "between 0 and 100")

	creator := d.withPaths(t, "creator", "create:kv/data/*")
	creator.want(t, "POST kv/config", `{"max_versions":1}`, 403, "")
	creator.want(t, "POST kv/config", `{"max_versions":2}`, 204, "")
	d.want(t, "POST kv/config", `{"cas_required":true,"max_versions":12,"delete_version_after":"1s"}`, 204, "")
	creator.want(t, "PUT kv/data/first", kvValue("x"), 400, "check-and-set parameter required")
	d.want(t, "PUT kv/data/less", `{"data":{},"options":{"cas":3}}`, 200, "")
	wait.For(t, time.Minute, "the shorter lifetime of the mount", func() bool {
		code, _ := d.send(t, "GET kv/data/less", "")
		return code == 404
	})
	for range 12 {
		d.cli(t, "", "secret put kv/native v=1")
	}
	d.want(t, "GET kv/data/native?version=1", "", 200, `"deletion_time":""`)
}

func TestVaultMounts_RemovedSecretsAreGone(t *testing.T) {
	t.Parallel()
	d := startVaultDev(t)
	for _, namespace := range []string{"usual", "spare"} {
		in := "X-Vault-Namespace: " + namespace
		d.cli(t, "", "namespace create "+namespace)
		if namespace == "spare" {
			d.steps(t, []vaultStep{{"PUT secret/data/two/s3", kvValue("x"), 200, ""}, {"PUT secret/data/one/a", kvValue("x"), 200, ""}}, in)
		}
		d.steps(t, []vaultStep{{"POST sys/mounts/two", `{"type":"kv-v2"}`, 204, ""}, {"POST sys/mounts/one", `{"type":"kv"}`, 204, ""}}, in)
		d.steps(t, removalSteps(), in)
		d.steps(t, []vaultStep{
			{"POST sys/mounts/keys", `{"type":"transit"}`, 204, ""},
			{"POST two/config", `{"cas_required":true}`, 204, ""},
		}, in)
		ciphertext := fmt.Sprintf(`{"ciphertext":%q}`, d.ok(t, "POST keys/encrypt/a", `{"plaintext":"eA=="}`, in).text("ciphertext"))
		d.steps(t, []vaultStep{
			{"DELETE sys/mounts/two", "", 204, ""},
			{"DELETE sys/mounts/keys", "", 204, ""},
			{"GET two/data/s0", "", 400, "no secrets engine"},
			{"POST sys/mounts/two", `{"type":"kv-v2"}`, 204, ""},
			{"POST sys/mounts/keys", `{"type":"transit"}`, 204, ""},
			{"GET two/config", "", 200, `"cas_required":false`},
			{"POST keys/decrypt/a", ciphertext, 400, ""},
		}, in)
		want := map[string]int{"spare": 2}[namespace]
		if out := d.cli(t, "", "secret list --deleted -n "+namespace); strings.Count(out, "two/")+strings.Count(out, "one/") != want {
			t.Errorf("want %d secrets, got %s", want, out)
		}
	}
}
