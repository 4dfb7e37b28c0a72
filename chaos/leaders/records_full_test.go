//go:build full

package leaders

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
)

var update = flag.Bool("update", false, "let TestUpgrade_Records write the archives that TestUpgrade_StoredData lacks")

// The documents of each release. VERSION changes with each write, so that the records have a history.
const (
	level4Documents = `{kind: tenant, name: acme}
---
{kind: namespace, tenant: default, name: blog}
---
{kind: service, name: web, metadata: {version: "VERSION"}}
---
{kind: instance, service: web, id: w1, address: 127.0.0.1, port: PORT, zone: a, tags: [vVERSION], checks: [{type: ttl, ttl: 1h}]}
---
{kind: route, name: shop, hosts: [shop.example], prefix: /vVERSION, service: web}
---
{kind: config, name: app/limit, format: json, value: "VERSION"}
---
{kind: config, tenant: acme, name: app/vVERSION, value: "é"}
`
	level5Documents = `---
{kind: schema, name: app, prefix: app/, document: "{type: integer, maximum: 1VERSION}"}
---
{kind: fault, name: web, target: {kind: service, name: web}, percent: VERSION, status: 503, until: "UNTIL"}
---
{kind: resilience, name: web, target: {kind: service, name: web}, outliers: {failures: VERSION}}
---
{kind: transform, name: shop, target: {kind: route, name: shop}, response: {headers: {set: {x-version: "VERSION"}}}}
---
{kind: gateway, name: edge, listeners: [{name: http, address: 127.0.0.1, port: 808VERSION}]}
---
{kind: telemetry, name: edge, target: {kind: gateway, name: edge}, access_log: {to: /var/log/vVERSION.log}}
---
{kind: waf, name: shop, target: {kind: route, name: shop}}
---
{kind: limit, name: shop, target: {kind: route, name: shop}, scope: local, rates: [{requests: VERSION, per: 1s}]}
---
{kind: access, name: shop, target: {kind: route, name: shop}, allow: [{clients: [10.VERSION.0.0/16]}]}
---
{kind: consumer, name: alice, plan: vVERSION, keys: [{name: k, hash: "sha256:5d1f0c7b9a3e48d2b6f1a0c4e7d9823b5a6c1e0f4d7b2a9c8e3f6051b4d7a2c9"}]}
---
{kind: certificate, name: shop, chain: CHAIN, key: KEY}
---
{kind: backup-schedule, name: main, to: SCHEDULED, every: 1h, changes_every: 1s}
`
	level6Documents = `---
{kind: role, name: deployer, rules: [{verbs: [get, put], kinds: [config], names: [vVERSION]}]}
---
{kind: binding, name: ci, namespaces: [default], roles: [deployer], subjects: [{token: vVERSION}]}
---
{kind: discovery, name: old, consul: {address: "SOURCE"}, services: [vVERSION]}
---
{kind: flag, name: checkout, variants: {a: 0, b: VERSION}, default_variant: b}
---
{kind: intention, name: web-db, source: web, destination: db, action: allow, http: [{prefix: /vVERSION}]}
---
{kind: mesh, name: web, target: {kind: service, name: web}, mtls: strict, default_action: deny}
---
{kind: secret, name: db, labels: {version: vVERSION}}
---
{kind: webhook, name: deploys, url: "SOURCE", kinds: [config], prefix: vVERSION/, secret: whsec_cmVwbGFjZSB0aGlzIGV4YW1wbGUgc2VjcmV0ISEhISE=}
`
	level7Documents = `---
{kind: failover, name: web, target: {kind: service, name: web}, spill_below: 8VERSION, rules: [{from: [dc1], to: [dc1]}]}
---
{kind: frontend, name: web, service: web, addresses: [10.96.0.2VERSION], ports: [{port: 80}]}
`
	// level6Commands write the records that have no documents.
	level6Commands = `secret put db password=vVERSION
token create vVERSION
issuer add vVERSION --url https://127.0.0.1:PORT/vVERSION --audience dc1
tenant quota acme --max-entries 10VERSION
lease grant 1h --id VERSION
kv put leased/VERSION value --lease VERSION
kv put plain vVERSION`
)

// Every record that a release wrote is unchanged in its upgraded data directory, in its full backup and, from the release that has
// them, in its incremental backups.
func TestUpgrade_Records(t *testing.T) { fromEach(t, releases, testUpgradeRecords) }

func testUpgradeRecords(t *testing.T, released, current string, level uint32) {
	r := newRecordsRig(t, level)
	ctx, must, path, run := r.ctx, r.must, r.path, r.run
	ports, err := procs.FreePorts(1)
	must(err)
	run(released, "region", "init", "--name", "dc1", "--out", path("identity"))
	documents := strings.ReplaceAll(level4Documents, "PORT", fmt.Sprint(ports[0]))
	if level >= 5 {
		run(released, "tls", "ca", "--out", path("tls"))
		run(released, "tls", "issue", "shop.example", "--out", path("tls"))
		chain, chainErr := os.ReadFile(path("tls/shop.example.pem"))
		key, keyErr := os.ReadFile(path("tls/shop.example.key"))
		must(errors.Join(chainErr, keyErr, os.Mkdir(path("scheduled"), 0o700), os.WriteFile(path("key"), []byte(strings.Repeat("abcd", 10)+"abc="), 0o600)))
		documents += strings.NewReplacer("CHAIN", fmt.Sprintf("%q", chain), "KEY", fmt.Sprintf("%q", key), "SCHEDULED", path("scheduled"),
			"UNTIL", time.Now().Add(time.Hour).UTC().Format(time.RFC3339)).Replace(level5Documents)
	}
	if level >= 6 {
		source := httptest.NewServer(http.NotFoundHandler())
		defer source.Close()
		documents += strings.ReplaceAll(level6Documents, "SOURCE", source.URL)
	}
	if level >= 7 {
		documents += level7Documents
	}
	r.start(released)
	ask := func(args ...string) {
		t.Helper()
		run(released, append(args, "--server", r.region.Leader, "--timeout", "2m")...)
	}
	write := func(version string) map[string]proto.Message {
		t.Helper()
		must(os.WriteFile(path("all.yaml"), []byte(strings.ReplaceAll(documents, "VERSION", version)), 0o600))
		ask("apply", "-f", path("all.yaml"), "-m", "version "+version)
		if level >= 6 {
			for command := range strings.Lines(strings.NewReplacer("VERSION", version, "PORT", fmt.Sprint(ports[0])).Replace(level6Commands)) {
				args := strings.Fields(command)
				if *update && args[0] == "issuer" { // a server that opens the archive must not fetch keys from an old port
					args = append(args, "--keys-file", path("tls/shop.example.pem"))
				}
				ask(args...)
			}
		}
		if level >= 5 {
			ask("backup", "status", "--wait", "2m")
		}
		return r.read(1)
	}
	r.awaitLevel(0)
	ask("namespace", "federate", "default", "--home", "dc1")
	if level >= 6 {
		ask("mesh", "ca", "rotate", "--force")
		ask("lease", "grant", "1h", "--id", "ff")
		_, err = pb.NewLockServiceClient(r.conn).AcquireLock(ctx, &pb.AcquireLockRequest{Name: "job", Lease: 0xff})
		must(err)
	}
	write("1")
	atBackup := write("2")
	ask("backup", "create", "--out", path("full"))
	atEnd := write("3")

	archive := archiveOf(filepath.Base(t.Name()))
	if _, err := os.Stat(archive); err != nil && *update {
		r.save(archive, atBackup, atEnd)
	}
	r.openAll(current, atBackup, atEnd)
}

// save stops the server, and archives its files with the records that it returned.
func (r *recordsRig) save(archive string, atBackup, atEnd map[string]proto.Message) {
	r.region.Servers[0].Stop()
	for file, records := range map[string]map[string]proto.Message{"at-backup.json": atBackup, "at-end.json": atEnd} {
		stored := map[string]storedRecord{}
		for name, m := range records {
			value, err := proto.Marshal(m)
			r.must(err)
			stored[name] = storedRecord{proto.MessageName(m), value}
		}
		text, err := json.Marshal(stored)
		r.must(errors.Join(err, os.WriteFile(r.path(file), text, 0o600)))
	}
	args := []string{"-cSzf", archive, "-C", r.group.Dir, "at-backup.json", "at-end.json", "identity", "data", "full"}
	if r.level >= 5 {
		args = append(args, "key", "scheduled")
	}
	r.run("tar", args...)
}
