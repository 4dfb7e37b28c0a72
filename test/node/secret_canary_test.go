package node

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/testotlp"
	"supercluster/test/testutil/testreceiver"
	"supercluster/test/testutil/wait"
)

// canaryRun uses secrets in three regions, and collects everything that must not contain their values.
type canaryRun struct {
	t       *testing.T
	regions *testdev.Regions
	// value is written as a secret, and control as a config entry, which shows that a search works.
	value, control string
	// seen has the output of every call that is not a reveal.
	seen lockedBuffer
}

// cli runs a command in a region, and fails the test unless it has an exit code.
func (c *canaryRun) cli(region, code int, input string, args ...string) {
	c.t.Helper()
	var out lockedBuffer
	if got := client(c.t, &out, c.regions.All[region].Config.Listen.GRPC, input, args...); got != code {
		c.t.Fatalf("%s: exit code %d, want %d: %s", args[:2], got, code, out.String())
	}
	_, _ = c.seen.Write([]byte(out.String()))
}

// reveal returns the field password of a secret, or "" if it cannot be read.
func (c *canaryRun) reveal(region int, name string) string {
	var out bytes.Buffer
	args := []string{"--server", c.regions.All[region].Config.Listen.GRPC, "secret", "get", name, "--field", "password"}
	testcli.Run(c.t.Context(), args, strings.NewReader(""), &out, &c.seen)
	return out.String()
}

// request sends a request, and returns the status of the response.
func (c *canaryRun) request(method, url, body string) int {
	c.t.Helper()
	req, err := http.NewRequestWithContext(c.t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("X-Vault-Token", "dev")
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	_, _ = io.Copy(&c.seen, resp.Body)
	return resp.StatusCode
}

// mistakes sends the value in requests that are rejected.
func (c *canaryRun) mistakes() {
	listen := c.regions.All[0].Config.Listen
	native, vault := "http://"+listen.HTTP+"/api/v1/secrets/db/main", "http://"+listen.Vault+"/v1/secret/data/db/main"
	for url, bodies := range map[string][]string{
		native: {
			`{"value": "%s"}`, `{"value": {"fields": {"password": %s}}}`, `{"value": {"fields": {"password": ["%s"]}}}`, `{"password": "%s"}`,
			`{"value": {"binary_fields": {"password": "!%s"}}}`, `{"value": {"fields": {"password": "%s\q"}}}`, `{"value": {"fields": {"password": "%s`,
			`{"value": {"fields": {"password": "%s"}, "json_fields": ["password"]}}`, `{"value": {"fields": {"password": "%s"}}, "expect_version": 99}`,
		},
		vault: {`{"data": "%s"}`, `{"data": {"password": %s}}`, `{"password": "%s"}`, `{"data": {"password": "%s"}, "options": {"cas": 99}}`},
	} {
		for _, body := range bodies {
			if status := c.request(http.MethodPut, url, fmt.Sprintf(body, c.value)); status/100 != 4 {
				c.t.Errorf("%s: status %d", body, status)
			}
		}
	}
	c.cli(0, 2, "", "secret", "put", "db/main", c.value)
	c.cli(0, 2, "", "secret", "put", "db/main", "password="+c.value, "password="+c.value)
	c.cli(0, 2, "", "secret", "put", "db/main", "--password="+c.value)
	c.cli(0, 2, "{kind: secret, name: db/main, data: {password: "+c.value+"}}", "apply", "-f", "-")
	c.cli(2, 11, "", "secret", "put", "db/main", "password="+c.value)
}

// files returns the contents of all files in a directory, with archives decompressed.
func (c *canaryRun) files(dir string) string {
	var all bytes.Buffer
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		all.Write(data)
		if err == nil && strings.HasSuffix(path, ".gz") {
			var archive io.Reader
			if archive, err = gzip.NewReader(bytes.NewReader(data)); err == nil {
				_, err = io.Copy(&all, archive)
			}
		}
		return err
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return all.String()
}

// encodings returns parts of a value as it would appear in text, in hex, and in base64 at any offset.
func encodings(value string) []string {
	forms := []string{value[:12], value[len(value)-12:], hex.EncodeToString([]byte(value[:12]))}
	for offset := range 3 {
		forms = append(forms, base64.StdEncoding.EncodeToString([]byte(value[offset:offset+12])))
	}
	return forms
}

// Region dc2 receives every record that dc1 exports and stores it unchanged, so its data directory and
// its backup show what the federation packets contain inside TLS.
func TestCanary_SecretValuesStayEncrypted(t *testing.T) {
	need.Server(t)
	collector, receiver, out := testotlp.Start(t, nil), testreceiver.Start(t), t.TempDir()
	port, err := procs.FreeDevPort(3)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)
	t.Setenv("OTEL_LOGS_EXPORTER", "otlp")
	t.Setenv("OTEL_METRICS_EXPORTER", "otlp")
	d, _ := startRegions(t, 3, map[string][]string{"log-level": {"debug"}, "audit-reads": {"true"}, "vault": {fmt.Sprint("127.0.0.1:", port)}})
	c := &canaryRun{t: t, regions: d, value: rand.Text(), control: rand.Text()}

	c.cli(0, 0, fmt.Sprintf("{kind: webhook, name: all, url: %q, kinds: [secret], secret: %q}", receiver.URL, testreceiver.Secret), "apply", "-f", "-")
	c.cli(0, 0, "", "config", "put", "control", c.control)
	c.cli(0, 0, c.value, "secret", "put", "db/main", "password=-", "--regions", "dc3")
	c.cli(0, 0, "", "secret", "put", "db/main", "binary=\xff"+c.value, "--merge")
	c.cli(0, 0, "", "secret", "rollback", "db/main")
	byVault := "http://" + d.All[0].Config.Listen.Vault + "/v1/secret/data/by-vault"
	if status := c.request(http.MethodPost, byVault, `{"data": {"password": "`+c.value+`"}}`); status != http.StatusOK {
		t.Fatalf("the write through the Vault API has status %d", status)
	}
	c.cli(0, 0, "{kind: secret, name: rotated, regions: [dc3], rotation: {password: {}}}", "apply", "-f", "-")
	c.cli(0, 0, "", "secret", "rotate", "rotated")
	c.cli(0, 0, "", "secret", "rekey")
	c.cli(0, 0, "", "secret", "rekey", "--master")
	generated := c.reveal(0, "rotated")
	wait.For(t, time.Minute, "the copies in dc3", func() bool { return c.reveal(2, "db/main") == c.value && c.reveal(2, "rotated") == generated })
	wait.For(t, time.Minute, "the webhook", func() bool { return strings.Contains(fmt.Sprint(receiver.Accepted()), "rotated") })
	c.mistakes()
	c.cli(0, 0, "", "diff", "secret", "db/main")
	c.cli(0, 0, "", "secret", "destroy", "--yes", "by-vault")
	for region, r := range d.All {
		wait.For(t, time.Minute, "the control entry in "+r.Config.Region, func() bool {
			var entry lockedBuffer
			client(t, &entry, r.Config.Listen.GRPC, "", "config", "get", "control")
			return strings.Contains(entry.String(), c.control)
		})
		for _, command := range []string{"get secret", "secret list", "audit list", "status", "secret keys"} {
			c.cli(region, 0, "", append(strings.Fields(command), "-o", "json")...)
		}
		c.request(http.MethodGet, "http://"+r.Config.Listen.HTTP+"/metrics", "")
		dir := filepath.Join(out, r.Config.Region)
		c.cli(region, 0, "", "backup", "create", "--plaintext", "--out", filepath.Join(dir, "backups"))
		c.cli(region, 0, "", "support-bundle", "--out", filepath.Join(dir, "bundle.tar.gz"))
		dumpBackups(t, dir)
	}
	wait.For(t, time.Minute, "the traces", func() bool { return strings.Contains(strings.Join(collector.Lines(), "\n"), "RevealSecret") })

	// Each source has a text that it must contain.
	sources := map[string][2]string{"responses and errors": {c.seen.String(), "reveal"}}
	for _, r := range d.All {
		r.Stop()
		sources["the data directory of "+r.Config.Region] = [2]string{c.files(r.Config.DataDir), c.control}
		sources["the backup and support bundle of "+r.Config.Region] = [2]string{c.files(filepath.Join(out, r.Config.Region)), c.control}
	}
	var events []byte
	for _, request := range receiver.Requests() {
		events = append(events, request.Body...)
	}
	got := collector.Received()
	sources["webhook events"] = [2]string{string(events), "db/main"}
	sources["the log"] = [2]string{d.Log.String(), "PutSecret"}
	sources["telemetry"] = [2]string{fmt.Sprint(got.Spans, got.Logs, got.Metrics), "PutSecret"}
	for name, source := range sources {
		if !strings.Contains(source[0], source[1]) {
			t.Errorf("%s: the search does not find %q", name, source[1])
		}
		for _, form := range append(encodings(c.value), encodings(generated)...) {
			if at := strings.Index(source[0], form); at >= 0 {
				t.Errorf("%s: contains a value: %q", name, source[0][max(0, at-200):at+len(form)])
			}
		}
	}
}
