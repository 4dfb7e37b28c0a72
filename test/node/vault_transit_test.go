package node

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/wait"
)

// canary64 is CANARY in base64.
const canary64 = "Q0FOQVJZ"

const plainCanary = `{"plaintext":"` + canary64 + `"}`

func cipherBody(ciphertext string) string { return fmt.Sprintf(`{"ciphertext":%q}`, ciphertext) }

func (d *vaultDev) testTransit(t *testing.T) {
	d.want(t, "POST sys/mounts/transit", `{"type":"transit"}`, 204, "")
	d.want(t, "PUT transit/decrypt/app", cipherBody("vault:v1:AAAA"), 400, "encryption key not found")
	first := d.ok(t, "PUT transit/encrypt/app", plainCanary).text("ciphertext")
	if again := d.ok(t, "PUT transit/encrypt/app", plainCanary).text("ciphertext"); again == first || !strings.HasPrefix(first, "vault:v1:") {
		t.Errorf("the ciphertexts are %s and %s", first, again)
	}
	d.want(t, "PUT transit/keys/app/rotate", "", 200, `"latest_version":2`)
	second := d.ok(t, "PUT transit/rewrap/app", cipherBody(first))
	if !strings.HasPrefix(second.text("ciphertext"), "vault:v2:") || second.Data["plaintext"] != nil {
		t.Errorf("rewrap returned %v", second)
	}
	d.want(t, "PUT transit/encrypt/app", `{"batch_input":[{"plaintext":"","key_version":1}]}`, 200, "vault:v1:") // hashicorp/vault#11718
	d.cli(t, "", "secret rekey")
	d.want(t, "PUT transit/decrypt/app", cipherBody(first), 200, plainCanary)
	d.want(t, "PUT transit/keys/app/config", `{"min_decryption_version":"2"}`, 200, "")
	d.want(t, "PUT transit/decrypt/app", cipherBody(first), 400, "too old")
	d.want(t, "PUT transit/encrypt/app", `{"plaintext":"","key_version":1}`, 400, "key_version")
	d.want(t, "PUT transit/decrypt/app", cipherBody(second.text("ciphertext")), 200, plainCanary)
	empty := d.ok(t, "PUT transit/encrypt/app", `{"plaintext":""}`).text("ciphertext")
	d.want(t, "PUT transit/decrypt/app", cipherBody(empty), 200, `{"plaintext":""}`)

	d.want(t, "PUT transit/decrypt/app", `{"batch_input":[`+cipherBody(empty)+`]}`, 200, `[{"plaintext":"",`) // hashicorp/vault#6140

	key := d.ok(t, "PUT transit/datakey/plaintext/app", `{"bits":512}`)
	d.want(t, "PUT transit/decrypt/app", cipherBody(key.text("ciphertext")), 200, key.text("plaintext"))
	if wrapped := d.ok(t, "PUT transit/datakey/wrapped/app", ""); len(key.text("plaintext")) != 88 || wrapped.Data["plaintext"] != nil {
		t.Errorf("the data keys are %v and %v", key, wrapped)
	}

	batch := fmt.Sprintf(`"batch_input":[{"ciphertext":%q,"reference":"a"},{"ciphertext":%q}]`, second.text("ciphertext"), first)
	d.want(t, "PUT transit/decrypt/app", "{"+batch+"}", 400, `[{"plaintext":"`+canary64+`","reference":"a"},{"error":"the version`)
	d.want(t, "PUT transit/rewrap/app", `{"partial_failure_response_code":207,`+batch+"}", 207, `[{"ciphertext":"vault:v2:`)
	d.want(t, "PUT transit/encrypt/app", `{"batch_input":[`+plainCanary+`,`+plainCanary+`]}`, 200, `"key_version":2,"reference":""},{"ciphertext"`)

	const bound = `"context":"YQ==","associated_data":"Yg=="`
	derived := d.ok(t, "PUT transit/encrypt/derived", `{"plaintext":"`+canary64+`",`+bound+`}`).text("ciphertext")
	for binding, want := range map[string]string{
		bound: plainCanary, `"context":"Yw==","associated_data":"Yg=="`: "authentication failed", `"context":"YQ=="`: "authentication failed",
		`"associated_data":"Yg=="`: "context: is required",
	} {
		if _, got := d.send(t, "PUT transit/decrypt/derived", fmt.Sprintf(`{"ciphertext":%q,%s}`, derived, binding)); !strings.Contains(got, want) {
			t.Errorf("with %s: got %s, want %s", binding, got, want)
		}
	}
}

// testAlteredCiphertext checks that only the very ciphertext decrypts, and only with its key.
func (d *vaultDev) testAlteredCiphertext(t *testing.T) {
	d.want(t, "POST sys/mounts/altered", `{"type":"transit"}`, 204, "")
	good := d.ok(t, "PUT altered/encrypt/a", plainCanary).text("ciphertext")
	d.ok(t, "PUT altered/keys/a/rotate", "")
	d.ok(t, "PUT altered/keys/b", `{"type":"aes128-gcm96"}`)
	d.want(t, "PUT altered/decrypt/b", cipherBody(good), 400, "message authentication failed")
	all := []string{"", "vault:v1:", strings.Replace(good, "v1", "v2", 1), strings.Replace(good, "v1", "v3", 1), strings.Replace(good, "v1", "v01", 1)}
	const alphabet = "vault:012-+/=AQgwz "
	random := rand.New(rand.NewPCG(67, 3))
	for range 150 {
		at, other := random.IntN(len(good)), string(alphabet[random.IntN(len(alphabet))])
		all = append(all, []string{good[:at], good[:at] + other + good[at:], good[:at] + other + good[at+1:]}[random.IntN(3)])
	}
	for _, altered := range all {
		if altered == good {
			continue
		}
		if got := d.want(t, "PUT altered/decrypt/a", cipherBody(altered), 400, "cipher"); strings.Contains(got, canary64) {
			t.Errorf("%q revealed the plaintext: %s", altered, got)
		}
	}
	d.want(t, "PUT altered/decrypt/a", cipherBody(good), 200, plainCanary)
}

// testConcurrentRotation checks that no version of a key is replaced or lost.
func (d *vaultDev) testConcurrentRotation(t *testing.T) {
	d.want(t, "POST sys/mounts/racing", `{"type":"transit"}`, 204, "")
	var clients sync.WaitGroup
	replies := make([]string, 8)
	for i := range replies {
		clients.Go(func() {
			d.want(t, "PUT racing/keys/a", "", 200, "")
			d.want(t, "PUT racing/keys/a/rotate", "", 200, "")
			replies[i] = d.want(t, "PUT racing/encrypt/a", plainCanary, 200, "")
		})
	}
	d.cli(t, "", "secret rekey")
	clients.Wait()
	d.want(t, "GET racing/keys/a", "", 200, `"latest_version":9`)
	for _, text := range replies {
		var reply vaultReply
		importOK(0, json.Unmarshal([]byte(text), &reply))
		d.want(t, "PUT racing/decrypt/a", cipherBody(reply.text("ciphertext")), 200, plainCanary)
	}
}

func (d *vaultDev) testTransitKeys(t *testing.T) {
	d.cli(t, "", "tenant create keys")
	const in = "X-Vault-Namespace: keys/default"
	d.want(t, "POST sys/mounts/keys", `{"type":"transit"}`, 204, "", in)
	old := d.ok(t, "PUT keys/encrypt/a", plainCanary, in).text("ciphertext")
	if out := d.cli(t, "", "secret rekey -t keys -o json"); !strings.Contains(out, `"done": "1"`) {
		t.Errorf("the rotation of the tenant's key did not include the transit key: %s", out)
	}
	if out := d.cli(t, "", "secret list -t keys -o json"); out != "[]" {
		t.Errorf("a key is listed as a secret: %s", out)
	}
	large := `{"plaintext":"` + base64.StdEncoding.EncodeToString(make([]byte, 5<<20)) + `"}`
	for _, step := range []struct {
		request, body string
		status        int
		want          string
	}{
		{"LIST keys/keys", "", 200, `["a"]`},
		{"GET keys/keys/none", "", 404, `{"errors":[]}`},
		{"GET keys/export/encryption-key/a", "", 400, "not supported"},
		{"GET keys/backup/a", "", 400, "not supported"},
		{"PUT keys/keys/a/config", `{"exportable":true}`, 400, "exportable"},
		{"PUT keys/keys/a/config", `{"min_decryption_version":2}`, 400, "latest version"},
		{"PUT keys/keys/b", `{"allow_plaintext_backup":"true"}`, 400, "allow_plaintext_backup"},
		{"PUT keys/keys/b", `{"type":"rsa-2048"}`, 400, "not supported"},
		{"PUT keys/keys/-b", "", 400, "name"},
		{"PUT keys/keys/a", `{"derived":true}`, 200, "already existed"},
		{"PUT keys/encrypt/a", `{"plaintext":"CANARY!"}`, 400, `["plaintext: must be a string in base64"]`},
		{"PUT keys/encrypt/a", `{}`, 400, "missing plaintext"},
		{"PUT keys/encrypt/a", `{"plaintext":"","nonce":"AAAA"}`, 400, "nonce"},
		{"PUT keys/encrypt/a", `{"batch_input":[]}`, 400, "batch_input"},
		{"PUT keys/encrypt/a", `{"batch_input":[` + strings.Repeat("{},", 10_000) + `{}]}`, 400, "10000 items"},
		{"PUT keys/decrypt/a", cipherBody(d.ok(t, "PUT keys/encrypt/a", large, in).text("ciphertext")), 200, "AAAA"},
		{"PUT keys/encrypt/a", `{"plaintext":"` + strings.Repeat("A", 8<<20-20) + `"}`, 400, "plaintext: exceeds"}, // its ciphertext would not fit in a request
		{"PUT keys/datakey/plaintext/a", `{"bits":100}`, 400, "bits"},
		{"PUT keys/decrypt/a", cipherBody(old), 200, plainCanary},
		{"DELETE keys/keys/a", "", 400, "deletion is not allowed"},
		{"PUT keys/keys/a/config", `{"deletion_allowed":true}`, 200, `"deletion_allowed":true`},
		{"DELETE keys/keys/a", "", 204, ""},
		{"PUT keys/keys/a", "", 200, ""},
		{"PUT keys/decrypt/a", cipherBody(old), 400, "authentication failed"},
	} {
		d.want(t, step.request, step.body, step.status, step.want, in)
	}
}

func (d *vaultDev) testTransitAccess(t *testing.T) {
	const denied = "permission denied"
	d.want(t, "POST sys/mounts/guarded", `{"type":"transit"}`, 204, "")
	writer, reader := d.withPaths(t, "writer", "update:guarded/encrypt/*"), d.withPaths(t, "decrypter", "update:guarded/decrypt/a", "create:guarded/encrypt/a")
	writer.want(t, "PUT guarded/encrypt/a", plainCanary, 403, denied) // it would create the key
	reader.ok(t, "PUT guarded/encrypt/a", plainCanary)
	reader.want(t, "PUT guarded/encrypt/a", plainCanary, 403, denied)
	ciphertext := cipherBody(writer.ok(t, "PUT guarded/encrypt/a", plainCanary).text("ciphertext"))
	for _, request := range []string{"PUT guarded/rewrap/a", "PUT guarded/datakey/plaintext/a", "GET guarded/keys/a", "PUT guarded/keys/a/rotate", "PUT guarded/sign/a"} {
		writer.want(t, request, ciphertext, 403, denied)
	}
	writer.want(t, "PUT guarded/decrypt/a", ciphertext, 403, denied, "X-Request-Id: transit-denied")
	reader.want(t, "PUT guarded/decrypt/a", ciphertext, 200, plainCanary, "X-Request-Id: transit-allowed")
	for _, decision := range []string{"denied", "allowed"} {
		if e := d.audited(t, "transit-"+decision)[0]; e["decision"] != decision || e["tenant"] != "default" || fmt.Sprint(e["names"]) != "[update:guarded/decrypt/a]" {
			t.Errorf("the audit entry is %v", e)
		}
	}
	d.readerOf(t, "default", "revealer", "").want(t, "PUT guarded/decrypt/a", ciphertext, 403, denied)
}

// TestVaultEngines_Restore decrypts with a key from a backup, and not on a node without the key file.
func TestVaultEngines_Restore(t *testing.T) {
	t.Parallel()
	n := newPlainNode(t)
	e, key, backups := newVaultEndpoint(t, "http://"+n.addresses["vault"], ""), filepath.Join(n.dir, "secrets.key"), filepath.Join(n.dir, "backups")
	withoutKey := importOK(os.ReadFile(n.config))
	importOK(0, errors.Join(os.WriteFile(key, []byte(strings.Repeat("k", 42)+"g="), 0o600),
		os.WriteFile(n.config, fmt.Appendf(nil, "%ssecrets: {key: %q}\n", withoutKey, key), 0o600)))
	var ciphertext, lost, ofLostKey, login string
	var revoked vaultEndpoint
	n.whileServing(t, func() {
		e.token = n.newAdministrator(t, "", "init", "--config", n.config)
		wait.For(t, time.Minute, "the mount", func() bool { code, _ := e.send(t, "POST sys/mounts/transit", `{"type":"transit"}`); return code == 204 })
		ciphertext = cipherBody(e.ok(t, "PUT transit/encrypt/a", plainCanary).text("ciphertext"))
		e.set(t, "sys/auth/approle", `{"type":"approle"}`)
		e.set(t, "auth/approle/role/once", `{"role_id":"once","secret_id_num_uses":1}`)
		login = jsonOf("role_id", "once", "secret_id", e.ok(t, "PUT auth/approle/role/once/secret-id", "").text("secret_id"))
		revoked = e.issued(t, "auth/token/create", `{"policies":["default"]}`).vaultEndpoint
		for _, command := range []string{"secret rekey", "secret rekey --master", "backup create --out " + backups} {
			n.command(t, 0, "", append(strings.Fields(command), "--server", n.addresses["grpc"], "--token", e.token)...)
		}
		e.ok(t, "PUT transit/keys/a/rotate", "")
		lost = cipherBody(e.ok(t, "PUT transit/encrypt/a", plainCanary).text("ciphertext"))
		ofLostKey = cipherBody(e.ok(t, "PUT transit/encrypt/late", plainCanary).text("ciphertext"))
		e.as("").want(t, "PUT auth/approle/login", login, 200, "")
		revoked.set(t, "auth/token/revoke-self", "")
		wait.For(t, time.Minute, "the audit entry", func() bool {
			audited := n.command(t, 0, "", "audit", "list", "-o", "json", "--server", n.addresses["grpc"], "--token", e.token)
			return strings.Contains(audited, "revoked the token")
		})
	})
	search, revoke, _ := strings.Cut(testcli.PageCommands(t, "operations/backup.md")[testcli.RevivedCredentials], "\n")
	shell := func(command string) string {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", command)
		cmd.Env = append(os.Environ(), "SUPERCLUSTER_SERVER="+n.addresses["grpc"], "SUPERCLUSTER_TOKEN="+e.token)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
		return string(out)
	}
	audited := shell(strings.Replace(search, "DIR", filepath.Join(n.dir, "data", "audit"), 1))
	for _, warning := range []string{"Vault tokens: 1, secret IDs: 1, Consul tokens: 0", "the backup has transit keys"} {
		importOK(0, os.RemoveAll(filepath.Join(n.dir, "data")))
		n.command(t, 0, warning, "backup", "restore", backups, "--config", n.config)
	}
	e.client.CloseIdleConnections()
	n.whileServing(t, func() {
		e.want(t, "PUT transit/decrypt/a", ciphertext, 200, plainCanary)
		e.want(t, "PUT transit/decrypt/a", lost, 400, "a restore loses")
		e.ok(t, "PUT transit/keys/a/rotate", "")
		e.want(t, "PUT transit/decrypt/a", lost, 400, "restored without version 2")
		rotated := e.ok(t, "PUT transit/encrypt/a", plainCanary).text("ciphertext")
		if !regexp.MustCompile(`^vault:v\d{4,10}:`).MatchString(rotated) {
			t.Errorf("the version of %s does not skip those that the restore has lost", rotated)
		}
		e.ok(t, "PUT transit/keys/a/rotate", "")
		e.want(t, "PUT transit/decrypt/a", cipherBody(rotated), 200, plainCanary)
		e.want(t, "PUT transit/decrypt/a", ciphertext, 200, plainCanary)
		created := e.ok(t, "PUT transit/encrypt/late", plainCanary).text("ciphertext")
		e.want(t, "PUT transit/decrypt/late", cipherBody(created), 200, plainCanary)
		e.want(t, "PUT transit/decrypt/late", ofLostKey, 400, "restored without version 1")
		e.want(t, "PUT transit/keys/late/config", `{"min_decryption_version":1,"deletion_allowed":true}`, 200, "")
		e.want(t, "PUT secret/data/late", `{"options":{"cas":0},"data":{"k":"v"}}`, 200, "")
		e.want(t, "PUT secret/data/late", `{"options":{"cas":1},"data":{"k":"stale"}}`, 400, "check-and-set")
		revoked.want(t, "GET auth/token/lookup-self", "", 200, "")
		for _, found := range regexp.MustCompile(`revoked the (?:token|secret ID) (\w+)`).FindAllStringSubmatch(audited, -1) {
			shell(strings.NewReplacer("ACCESSOR", found[1], "TENANT", "default").Replace(revoke))
		}
		revoked.want(t, "GET auth/token/lookup-self", "", 403, "")
		e.as("").want(t, "PUT auth/approle/login", login, 400, "invalid role or secret ID")

		n.command(t, 0, "", "namespace", "create", "mounted", "--server", n.addresses["grpc"], "--token", e.token)
		e.want(t, "POST sys/mounts/transit", `{"type":"transit"}`, 204, "", "X-Vault-Namespace: mounted")
		n.command(t, 5, "vault secrets list", "namespace", "delete", "mounted", "--yes", "--server", n.addresses["grpc"], "--token", e.token)
	})
	importOK(0, os.WriteFile(n.config, withoutKey, 0o600))
	e.client.CloseIdleConnections()
	n.whileServing(t, func() { e.want(t, "PUT transit/decrypt/a", ciphertext, 503, "Vault is sealed") })
}
