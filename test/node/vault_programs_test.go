//go:build full

package node

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

func TestThirdParty_VaultEngines(t *testing.T) {
	installed := os.Getenv("SUPERCLUSTER_THIRD_PARTY")
	if installed == "" {
		t.Skip("SKIP: requires sops, OpenTofu and Spring Cloud Vault; run tools/third-party.sh")
	}
	d := startVaultDev(t)
	t.Run("sops", func(t *testing.T) { d.testSops(t, filepath.Join(installed, "sops/bin/sops")) })
	db := startVaultDatabase(t, d.vaultEndpoint)
	t.Run("OpenTofu", func(t *testing.T) { db.testOpenTofu(t, filepath.Join(installed, "opentofu-vault")) })
	t.Run("Spring", func(t *testing.T) { d.testSpring(t, db, filepath.Join(installed, "spring-vault/*")) })
}

func (d *vaultDev) testSops(t *testing.T, program string) {
	d.want(t, "POST sys/mounts/sops", `{"type":"transit"}`, 204, "")
	d.ok(t, "POST sops/keys/files", "")
	writer, reader := d.withPaths(t, "writer", "update:sops/encrypt/files"), d.withPaths(t, "decrypter", "update:sops/decrypt/files")
	dir := t.TempDir()
	importOK(0, os.WriteFile(filepath.Join(dir, "a.yaml"), []byte("password: CANARY\n"), 0o600))
	sops := func(as vaultEndpoint, args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), program, append(args, "a.yaml")...)
		cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "VAULT_TOKEN=" + as.token}
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := sops(writer, "encrypt", "--in-place", "--hc-vault-transit", d.url+"/v1/sops/keys/files"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	d.ok(t, "POST sops/keys/files/rotate", "")
	if out, err := sops(writer, "decrypt"); err == nil || !strings.Contains(out, "403") {
		t.Errorf("without the permission: %v: %s", err, out)
	}
	if out, err := sops(reader, "decrypt"); err != nil || out != "password: CANARY\n" {
		t.Errorf("%v: %s", err, out)
	}
}

// testOpenTofu applies testdata/vault_engines.tf.
func (db *vaultDatabase) testOpenTofu(t *testing.T, prefix string) {
	db.sql(t, "CREATE ROLE reports LOGIN; GRANT SELECT ON orders TO reports; GRANT reports TO keeper WITH ADMIN OPTION")
	dir := t.TempDir()
	importOK(0, os.WriteFile(filepath.Join(dir, "main.tf"), importOK(os.ReadFile("testdata/vault_engines.tf")), 0o600))
	tofu := func(args string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), filepath.Join(prefix, "bin/tofu"), append(strings.Fields(args), "-no-color")...)
		cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "VAULT_ADDR=" + db.url, "VAULT_TOKEN=" + db.token, "TF_VAR_address=" + db.address}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("tofu %s: %v\n%s", args, err, out)
		}
	}
	tofu("init -plugin-dir " + filepath.Join(prefix, "plugins"))
	tofu("apply -auto-approve")
	tofu("plan -detailed-exitcode") // it fails if anything reads back differently
	for _, path := range []string{"creds/app", "static-creds/reports"} {
		if login := db.ok(t, "GET tofu/database/"+path, ""); !db.works(t, login.text("username"), login.text("password")) {
			t.Errorf("the login of %s does not work", path)
		}
	}
	db.want(t, "PUT sys/leases/revoke-prefix/tofu", "", 204, "")
	tofu("destroy -auto-approve")
	db.want(t, "LIST secret/metadata/tofu", "", 404, "")
}

// testSpring checks that the application gets a login, renews its lease, and revokes it when it stops.
func (d *vaultDev) testSpring(t *testing.T, db *vaultDatabase, libraries string) {
	dir := t.TempDir()
	db.role(t, "app", `"default_ttl":"70s"`) // Spring renews a minute before the end
	d.ok(t, "PUT secret/data/orders", `{"data":{"greeting":"hello"}}`)
	app := d.withPaths(t, "orders", "read:secret/data/*", "read:database/creds/app", "update:sys/leases/renew", "update:sys/leases/revoke")
	importOK(0, os.WriteFile(filepath.Join(dir, "application.properties"), fmt.Appendf(nil, `spring.application.name=orders
spring.config.import=vault://
spring.cloud.vault.uri=%s
spring.cloud.vault.token=%s
spring.cloud.vault.database.enabled=true
spring.cloud.vault.database.role=app
`, d.url, app.token), 0o600))
	const quick = "-XX:TieredStopAtLevel=1"
	source := "../../test/programs/testdata/spring-vault/Orders.java"
	if out, err := exec.CommandContext(t.Context(), "javac", "-J"+quick, "-proc:none", "-cp", libraries, "-d", dir, source).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var log lockedBuffer
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	cmd := exec.CommandContext(ctx, "java", quick, "-XX:+UseSerialGC", "-cp", ".:"+libraries, "orders.Orders")
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = dir, &log, &log, time.Minute
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	importOK(0, cmd.Start())
	t.Cleanup(func() {
		if _ = cmd.Wait(); t.Failed() {
			t.Log(log.String())
		}
	})
	var login []string
	printed := regexp.MustCompile(`hello login (v-\S+) (\S+)\n`)
	wait.For(t, 3*time.Minute, "the login", func() bool { login = printed.FindStringSubmatch(log.String()); return login != nil })
	if !db.works(t, login[1], login[2]) {
		t.Error("the login does not work")
	}
	ids, _ := d.ok(t, "LIST sys/leases/lookup/database/creds/app", "").Data["keys"].([]any)
	lease := vaultReply{LeaseID: fmt.Sprint("database/creds/app/", ids[0]), Data: map[string]any{"username": login[1]}}
	if !wait.Until(time.Minute, time.Second, func() bool { return d.ok(t, "PUT sys/leases/lookup", leaseBody(lease)).Data["last_renewal"] != nil }) {
		t.Error("the lease was not renewed")
	}
	stop()
	if !wait.Until(45*time.Second, 200*time.Millisecond, func() bool { return !db.exists(t, login[1]) }) {
		t.Error("the lease was not revoked")
	}
}

func TestVaultAPI_Programs(t *testing.T) {
	t.Parallel()
	d := startVaultDev(t)
	d.runAll(t, map[string]func(*testing.T){
		"Agent": d.testAgent, "CLI": d.testVaultCLI, "hvac": d.testHVAC,
	})
}

// TestVaultAPI_Differential has its own server, because hvac changes the settings of the mount.
func TestVaultAPI_Differential(t *testing.T) {
	t.Parallel()
	d := startVaultDev(t)
	d.runAll(t, map[string]func(*testing.T){"KV": d.testAgainstVault})
}

func TestVaultEngines_Programs(t *testing.T) {
	t.Parallel()
	d := startVaultDev(t)
	d.runAll(t, map[string]func(*testing.T){
		"Import": d.testImportKeepsPaths, "CLI": d.testEnginesCLI, "Database": d.testDatabase, "Others": d.testOtherSecrets,
	})
}
