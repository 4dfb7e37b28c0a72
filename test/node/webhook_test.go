package node

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testreceiver"
	"supercluster/test/testutil/wait"
)

// webhookCLI runs commands against one server.
type webhookCLI struct {
	*testing.T
	flags []string
}

func (c webhookCLI) with(flags ...string) webhookCLI {
	return webhookCLI{c.T, slices.Concat(c.flags, flags)}
}

// expect runs a command and returns its output, which must match a pattern and contain no secret.
func (c webhookCLI) expect(succeeds bool, pattern, input, command string) string {
	c.Helper()
	var out lockedBuffer
	code := testcli.Run(c.Context(), append(strings.Fields(command), c.flags...), strings.NewReader(input), &out, &out)
	if (code == 0) != succeeds || !regexp.MustCompile(pattern).MatchString(out.String()) {
		c.Fatalf("%s: exit code %d, want output %q:\n%s", command, code, pattern, out.String())
	}
	if containsWebhookSecret([]byte(out.String())) || strings.Contains(out.String(), "data_key") {
		c.Errorf("%s shows a secret:\n%s", command, out.String())
	}
	return out.String()
}

func (c webhookCLI) ok(pattern, command string) string {
	c.Helper()
	return c.expect(true, pattern, "", command)
}

func (c webhookCLI) apply(document string) {
	c.Helper()
	c.expect(true, "written", document, "apply -f -")
}

// revision returns the revision of a webhook.
func (c webhookCLI) revision(name string) string {
	return regexp.MustCompile(`"modify_revision": *"(\d+)"`).FindStringSubmatch(c.ok("modify_revision", "get webhook -o json "+name))[1]
}

func containsWebhookSecret(text []byte) bool {
	return slices.ContainsFunc([]string{testreceiver.Secret[6:30], testreceiver.OtherSecret[6:30], "0123456789abcdefghijklmn"},
		func(part string) bool { return bytes.Contains(text, []byte(part)) })
}

func webhookDocument(name, url, fields string) string {
	return fmt.Sprintf("{kind: webhook, name: %s, url: %q, %s}", name, url, fields)
}

const withSecret = "secret: " + testreceiver.Secret

func TestWebhooks(t *testing.T) {
	d, regions := startRegions(t, 2, nil)
	dc1 := d.All[0].Config
	at := func(t *testing.T, region int) webhookCLI {
		return webhookCLI{t, []string{"--server", d.All[region].Config.Listen.GRPC}}
	}
	t.Run("commands", func(t *testing.T) { testWebhookCommands(at(t, 0), dc1.Listen.HTTP) })
	t.Run("secrets", func(t *testing.T) { testWebhookSecrets(at(t, 0), dc1.Listen.GRPC) })
	t.Run("permissions", func(t *testing.T) { testWebhookPermissions(at(t, 0)) })
	t.Run("allowed only", func(t *testing.T) { testStatusOfAllowedNames(at(t, 0), dc1.Listen.HTTP) })
	t.Run("regions", func(t *testing.T) { testWebhookRegions(at(t, 0), at(t, 1)) })
	t.Run("advance", func(t *testing.T) { testAdvance(t, d, regions) })
	files := 0
	err := filepath.WalkDir(dc1.DataDir, func(path string, entry fs.DirEntry, _ error) error {
		if entry != nil && entry.Type().IsRegular() {
			content, _ := os.ReadFile(path) // the server may have removed it
			if bytes.Contains(content, []byte("/rotated")) {
				files++
			}
			if containsWebhookSecret(content) {
				t.Errorf("%s contains a secret", path)
			}
		}
		return nil
	})
	if err != nil || files == 0 {
		t.Errorf("no file in the data directory contains the webhooks: %v", err)
	}
}

func testWebhookCommands(c webhookCLI, server string) {
	r := testreceiver.Start(c.T)
	c.ok("has no webhooks", "webhook status")
	c.apply(webhookDocument("shop", r.URL, "kinds: [config, health], prefix: shop/, "+withSecret))
	c.ok("responded with 204", "webhook test shop")
	c.ok("", "config put other 1")
	c.ok("", "config put shop/limit 5")
	c.apply("{kind: instance, service: shop, id: a, address: 127.0.0.1, port: " + r.URL[strings.LastIndexByte(r.URL, ':')+1:] + ", checks: [{id: up, type: tcp}]}")
	if got := r.Await("shop/a/up"); !slices.Equal(got[:3], []string{"test", "config.put shop/limit", "check-status.put shop/a/up"}) {
		c.Errorf("the receiver accepted %q", got)
	}
	c.ok(`shop +ok +config,health +shop/ +http://`, "webhook ls")
	c.ok(`"state": *"ok"`, "webhook status shop -o json")
	c.ok("", "service deregister shop a")
	r.Respond(testreceiver.Status(http.StatusGone))
	c.expect(false, "410 Gone", "", "webhook test shop")
	c.ok("", "config put shop/limit 6")
	wait.For(c.T, time.Minute, "the disabled state", func() bool { return strings.Contains(c.ok("", "webhook status"), "write the webhook again") })
	c.ok("", "delete webhook shop")
	c.expect(false, `there is no webhook "shop"`, "", "webhook status shop")
	c.expect(false, `there is no webhook "shop"`, "", "webhook test shop")

	c.apply(webhookDocument("own", "http://"+server+"/healthz", "kinds: [route], "+withSecret))
	c.expect(false, "belongs to a server of this region", "", "webhook test own")
	c.ok("", "delete webhook own")
}

func testWebhookSecrets(c webhookCLI, server string) {
	r := testreceiver.Start(c.T)
	watches := pb.NewWatchServiceClient(testgrpc.Dial(c.T, server))
	watch, err := watches.Watch(c.Context(), &pb.WatchRequest{Kind: pb.Kind_KIND_WEBHOOK, Prefix: "keys", FromRevision: 1})
	if err != nil {
		c.Fatal(err)
	}
	signedWithOther := func() bool {
		c.ok("", "webhook test keys")
		return r.Requests()[len(r.Requests())-1].Verify(testreceiver.OtherSecret) == nil
	}
	c.expect(false, "secret: is missing", webhookDocument("keys", r.URL, "kinds: [route]"), "apply -f -")
	both := webhookDocument("keys", r.URL, "kinds: [route], previous_secret: "+testreceiver.OtherSecret+", "+withSecret)
	c.expect(true, `\+kind: webhook`, both, "apply -f - --diff --dry-run")
	c.apply(both)
	first := c.revision("keys")
	c.expect(true, "its secrets cannot be compared", both, "apply -f - --diff --dry-run")
	for _, format := range []string{"table", "json", "yaml"} {
		c.apply(c.ok("keys", "get webhook keys -o "+format))
		c.ok("keys", "get webhook -o "+format)
		c.ok(first, "history webhook keys -o "+format)
	}
	if !signedWithOther() {
		c.Error("an update without secrets did not keep both")
	}
	c.apply(webhookDocument("keys", r.URL, "kinds: [schema], "+withSecret))
	c.ok("schema", "diff webhook keys "+first)
	c.ok("", "rollback webhook keys "+first+" -o json")
	if signedWithOther() {
		c.Error("a rollback revived a removed secret")
	}
	c.expect(false, "is required when the URL changes", webhookDocument("keys", r.URL+"/rotated", "kinds: [route]"), "apply -f -")
	c.apply(webhookDocument("keys", r.URL+"/rotated", "kinds: [route], "+withSecret))
	c.ok("", "delete webhook keys")
	c.ok("", "rollback webhook keys "+first)
	if !signedWithOther() {
		c.Error("the rollback of a deletion did not restore the secrets")
	}
	c.ok("TestWebhook", "audit list -o json")
	m, err := watch.Recv()
	if err != nil {
		c.Fatal(err)
	}
	shown := m.GetEvents()[0].GetWebhook()
	if encoded, _ := proto.Marshal(m); shown.GetUrl() != r.URL || shown.GetSealed() != nil || containsWebhookSecret(encoded) {
		c.Errorf("a watch shows %v", m)
	}
}

func testWebhookPermissions(root webhookCLI) {
	r := testreceiver.Start(root.T)
	root.ok("", "tenant create shop")
	admin := root.with("-t", "shop")
	admin.apply(`{kind: role, name: hooks, rules: [{verbs: [put, get], kinds: [webhook]}, {verbs: [watch], kinds: [config], names: ["public/*"]}]}`)
	admin.apply("{kind: binding, name: hooks, roles: [hooks], subjects: [{token: ci}]}")
	ci := admin.with("--token", regexp.MustCompile(`sct_\w+`).FindString(admin.ok("sct_", "token create ci")))
	// These webhooks are paused, so nothing connects to their URL.
	paused := func(fields string) string {
		return webhookDocument("a", "https://hooks.example", "paused: true, "+fields+", "+withSecret)
	}
	admin.apply(paused("kinds: [config]"))
	wide := admin.revision("a")
	for fields, missing := range map[string]string{
		"kinds: [config]":                          "watch config in",
		"kinds: [config], prefix: pub":             `watch config "pub\*"`,
		"kinds: [config, health], prefix: public/": "watch instance",
	} {
		ci.expect(false, missing, paused(fields), "apply -f -")
		ci.expect(false, missing, paused(fields), "put webhook a -f -")
	}
	ci.apply(paused("kinds: [config], prefix: public/"))
	ci.expect(false, "watch config in", "", "rollback webhook a "+wide)
	ci.expect(false, "must not connect to a loopback address", webhookDocument("b", r.URL, "kinds: [config], prefix: public/, "+withSecret), "apply -f -")
	ci.expect(false, "list webhook", "", "webhook status")
	root.expect(false, "is not empty", "", "tenant delete shop --yes")
}

// testStatusOfAllowedNames lists the status of webhooks and discovery providers with a role for some names.
func testStatusOfAllowedNames(root webhookCLI, server string) {
	root.ok("", "tenant create bank")
	admin := root.with("-t", "bank")
	for _, name := range []string{"mine", "theirs"} {
		admin.apply(webhookDocument(name, "https://hooks.example", "paused: true, kinds: [config], "+withSecret))
		admin.apply(`{kind: discovery, name: ` + name + `, dns: {names: [{name: web.test, port: 80}], servers: ["127.0.0.1:9"]}}`)
	}
	admin.apply(`{kind: role, name: some, rules: [{verbs: [list], kinds: [webhook, discovery], names: [mine]}]}`)
	admin.apply("{kind: binding, name: some, roles: [some], subjects: [{token: some}]}")
	token := regexp.MustCompile(`sct_\w+`).FindString(admin.ok("sct_", "token create some"))
	for _, path := range []string{"/api/v1/webhook-status", "/api/v1/discovery-status"} {
		var body []byte
		wait.For(root.T, time.Minute, path, func() bool {
			req, err := http.NewRequestWithContext(root.Context(), http.MethodGet, "http://"+server+path+"?tenant=bank&allowed_only=true", nil)
			if err != nil {
				root.Fatal(err)
			}
			req.Header.Set("Authorization", "Bearer "+token)
			req.Close = true
			res, err := http.DefaultClient.Do(req)
			if err != nil {
				root.Fatal(err)
			}
			defer res.Body.Close()
			if body, err = io.ReadAll(res.Body); err != nil || res.StatusCode != http.StatusOK {
				root.Fatalf("%s: %s %s %v", path, res.Status, body, err)
			}
			return bytes.Contains(body, []byte(`"mine"`))
		})
		if bytes.Contains(body, []byte("theirs")) {
			root.Errorf("%s shows too much: %s", path, body)
		}
	}
}

func testWebhookRegions(dc1, dc2 webhookCLI) {
	all, local := testreceiver.Start(dc1.T), testreceiver.Start(dc1.T)
	dc2.apply(webhookDocument("all", all.URL, "kinds: [instance], prefix: far/, "+withSecret))
	dc2.apply(webhookDocument("local", local.URL, "kinds: [instance], prefix: far/, local_only: true, "+withSecret))
	dc1.apply("{kind: instance, service: far, id: one, address: 127.0.0.1, port: 1}")
	all.Await("far/one")
	dc1.ok("", "service deregister far one")
	wait.For(dc1.T, time.Minute, "the imported deletion", func() bool { return len(all.Accepted()) == 2 })
	dc2.apply("{kind: instance, service: far, id: two, address: 127.0.0.1, port: 2}")
	if got := all.Await("far/two"); !slices.Equal(got, []string{"instance.put far/one", "instance.delete far/one", "instance.put far/two"}) {
		dc1.Errorf("the receiver accepted %q", got)
	}
	if data := all.Accepted()[0].Data(); !bytes.Contains(data, []byte(`"region":"dc1"`)) {
		dc1.Errorf("an imported change does not name its region: %s", data)
	}
	if got := local.Await("far/two"); len(got) != 1 {
		dc1.Errorf("with local_only the receiver accepted %q", got)
	}
	dc1.expect(false, `there is no webhook "all"`, "", "get webhook all")
}
