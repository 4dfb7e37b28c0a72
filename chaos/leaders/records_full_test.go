//go:build full

package leaders

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
)

var recordAs = flag.String("record", "", "the commit of PREVIOUS_SUPERCLUSTER, under which TestUpgrade_Records adds archives to testdata")

// In the documents and commands, VERSION changes with each write, so that the records have a history.
const (
	documents = `{kind: tenant, name: acme}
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
---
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
---
{kind: route, name: timed, hosts: [timed.example], service: web, timeouts: {total: VERSIONs}}
---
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
---
{kind: route, name: first, hosts: [first.example], service: web, priority: VERSION}
---
{kind: gateway, name: inner, listeners: [{name: a, port: 8090, allow_clients: [10.VERSION.0.0/16]}, {name: b, port: 8091}]}
---
{kind: access, name: first, target: {kind: route, name: first}, allow: [{clients: [10.0.0.0/8]}], deny: [{clients: [10.VERSION.0.0/16]}]}
---
{kind: failover, name: web, target: {kind: service, name: web}, spill_below: 8VERSION, rules: [{from: [dc1], to: [dc1]}]}
---
{kind: frontend, name: web, service: web, addresses: [10.96.0.2VERSION], ports: [{port: 80}]}
---
{kind: route, name: ordered, hosts: [ordered.example], service: web, order: vVERSION}
---
{kind: gateway, name: explicit, explicit_routes: true, listeners: [{name: a, port: 810VERSION}]}
---
{kind: access, name: ordered, target: {kind: route, name: ordered}, external: {service: web, path: /vVERSION, send_all: true}}
---
{kind: access, name: timed, target: {kind: route, name: timed}, external: {service: web, namespace: blog, path: /vVERSION}}
`
	// commands write the records that have no documents.
	commands = `secret put db password=vVERSION
token create vVERSION
issuer add vVERSION --url https://127.0.0.1:PORT/vVERSION --audience dc1 --keys-file PUBLIC
tenant quota acme --max-entries 10VERSION
lease grant 1h --id VERSION
kv put leased/VERSION value --lease VERSION
kv put plain vVERSION`
)

// ofRegion matches the documents that belong to a region, and so are not imported.
var ofRegion = regexp.MustCompile(
	`{kind: (tenant|namespace|certificate|backup-schedule|role|binding|discovery|secret|webhook|frontend)|: acme`,
)

// shape is the layout of the regions in an archive.
type shape struct {
	name        string
	size, nodes int // the number of regions, and of nodes in each
}

// Every record that the last release wrote is unchanged in its upgraded data directories and in its backups.
func TestUpgrade_Records(t *testing.T) {
	released, _ := binaries(t, "PREVIOUS_SUPERCLUSTER")
	for _, s := range []shape{{"ordinary", 1, 1}, {"killed", 1, 3}, {"imports", 2, 1}, {"group", 3, 1}} {
		t.Run(s.name, func(t *testing.T) {
			archive := filepath.Join(t.TempDir(), "archive.tar.gz")
			if *recordAs != "" {
				archive = filepath.Join("testdata", *recordAs+"-"+s.name+".tar.gz")
			}
			if _, err := os.Stat(archive); err != nil { // existing archives must not change
				t.Run("record", func(t *testing.T) { (&recorder{recordsRig: newRecordsRig(t, released), shape: s}).record(archive) })
			}
			if !t.Failed() {
				t.Run("open", func(t *testing.T) { openArchive(t, archive, *recordAs != "") })
			}
		})
	}
}

// recorder writes an archive with the binary of a release.
type recorder struct {
	*recordsRig
	shape
	// fill replaces the placeholders in the documents and commands.
	fill *strings.Replacer
}

func (r *recorder) ask(region int, args ...string) []byte {
	r.t.Helper()
	return r.run(r.binary, append(args, "--server", r.regions[region].Leader, "--timeout", "2m")...)
}

func (r *recorder) writeFile(name, text string) string {
	r.must(os.WriteFile(r.path(name), []byte(text), 0o600))
	return r.path(name)
}

func (r *recorder) record(archive string) {
	r.startRegions()
	r.federate()
	r.prepare()
	r.write("1")
	if r.name == "group" { // the other members would return later writes to the restored region
		r.write("2")
		r.write("3")
		r.ask(0, "backup", "create", "--group", "--out", r.path("full-group"))
	} else {
		r.write("2")
	}
	r.saveRecords("at-backup.json")
	r.ask(0, "backup", "create", "--out", r.path("full"))
	first := r.regions[0]
	leader := slices.Index(first.GRPC, first.Leader)
	if r.name == "killed" {
		r.must(first.Servers[(leader+1)%3].Kill())
	}
	if r.name != "group" {
		r.write("3")
	}
	r.saveRecords("at-end.json")
	if r.name == "killed" {
		r.killWithUncommittedWrite(first.Servers[(leader+2)%3], first.Servers[leader])
	}
	r.stopAll()
	args := []string{"-cSzf", archive, "-C", r.group.Dir}
	for _, pattern := range []string{"at-*.json", "host", "identity*", "key*", "data*", "full*", "scheduled"} {
		files, err := filepath.Glob(r.path(pattern))
		r.must(err)
		for _, file := range files {
			if r.name != "group" || pattern != "scheduled" {
				args = append(args, filepath.Base(file))
			}
		}
	}
	r.run("tar", args...)
}

// killWithUncommittedWrite leaves an entry in the leader's log that no follower has. Its namespace is not compared.
func (r *recorder) killWithUncommittedWrite(follower, leader *procs.Process) {
	r.must(r.call(r.regions[0].Leader, func(ctx context.Context, conn *grpc.ClientConn) error {
		r.must(follower.Kill())
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		entry := &pb.Config{Namespace: "blog", Name: "uncommitted", Value: []byte("v")}
		if _, err := pb.NewConfigServiceClient(conn).PutConfig(ctx, &pb.PutConfigRequest{Config: entry}); err == nil {
			return errors.New("a write succeeded without a quorum")
		}
		return leader.Kill()
	}))
}

func (r *recorder) startRegions() {
	settings := map[string]any{}
	if r.name == "group" {
		settings["federation"] = map[string]bool{"host-group": true}
	}
	for i := range r.size {
		r.run(r.binary, "region", "init", "--name", fmt.Sprint("dc", i+1), "--out", r.path(numbered("identity", "dc", i)))
		r.writeFile(numbered("key", "dc", i), fmt.Sprint(strings.Repeat("abcd", 10), i, "bc="))
	}
	if r.size > 1 {
		r.writeFile("host", fmt.Sprintf("127.%d.%d.1", 1+rand.IntN(250), rand.IntN(250)))
		r.reserve()
	}
	for i := range r.size {
		r.start(r.nodes, settings)
		r.eventually(func() error {
			return r.call(r.regions[i].Leader, func(context.Context, *grpc.ClientConn) error { return nil })
		})
	}
}

// federate gives the namespace `default` its home: dc2 for imports, a group, or else dc1.
func (r *recorder) federate() {
	switch r.name {
	case "imports":
		r.ask(0, "region", "peer", "accept", r.writeFile("invitation", string(r.ask(1, "region", "peer", "invite"))))
		for i, peer := range []string{"dc2", "dc1"} {
			r.ask(i, "tenant", "link", "default", "--region", peer, "--as", "default")
			r.ask(i, "namespace", "federate", "default", "--home", "dc2")
		}
	case "group":
		for i := 1; i < r.size; i++ {
			r.ask(i, "federation", "join", r.writeFile("invitation", string(r.ask(0, "federation", "invite", "--share", "default"))))
		}
		r.replicate("joined")
		r.ask(0, "namespace", "federate", "default", "--home", "dc1", "--survive", "region", "--regions", "dc1,dc2", "--witness", "dc3")
	default:
		r.ask(0, "namespace", "federate", "default", "--home", "dc1")
	}
}

// prepare creates what the documents refer to, and the records that are written only once.
func (r *recorder) prepare() {
	source := httptest.NewServer(http.NotFoundHandler())
	r.t.Cleanup(source.Close)
	r.run(r.binary, "tls", "ca", "--out", r.path("tls"))
	r.run(r.binary, "tls", "issue", "shop.example", "--out", r.path("tls"))
	chain, chainErr := os.ReadFile(r.path("tls/shop.example.pem"))
	key, keyErr := os.ReadFile(r.path("tls/shop.example.key"))
	r.must(errors.Join(chainErr, keyErr, os.Mkdir(r.path("scheduled"), 0o700)))
	r.fill = strings.NewReplacer("CHAIN", fmt.Sprintf("%q", chain), "KEY", fmt.Sprintf("%q", key), "PUBLIC", r.path("tls/shop.example.pem"),
		"SCHEDULED", r.path("scheduled"), "UNTIL", time.Now().Add(time.Hour).UTC().Format(time.RFC3339),
		"SOURCE", source.URL, "PORT", source.URL[strings.LastIndex(source.URL, ":")+1:])
	r.ask(0, "mesh", "ca", "rotate", "--force")
	r.ask(0, "lease", "grant", "1h", "--id", "ff")
	r.must(r.call(r.regions[0].Leader, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewLockServiceClient(conn).AcquireLock(ctx, &pb.AcquireLockRequest{Name: "job", Lease: 0xff})
		return err
	}))
}

// write writes a version of every record.
func (r *recorder) write(version string) {
	fill := func(text string) string { return r.fill.Replace(strings.ReplaceAll(text, "VERSION", version)) }
	apply := func(region int, list []string) {
		r.ask(region, "apply", "-f", r.writeFile("all.yaml", fill(strings.Join(list, "---\n"))), "-m", "version "+version)
	}
	all := strings.Split(documents, "---\n")
	home, shared := 0, []string{"secret", "put", "shared", "password=v" + version}
	if r.name == "imports" {
		home, shared = 1, append(shared, "--regions", "dc1")
		apply(1, []string{"{kind: namespace, tenant: default, name: blog}"})
		apply(1, slices.DeleteFunc(slices.Clone(all), ofRegion.MatchString))
		all = slices.DeleteFunc(all, func(d string) bool { return !ofRegion.MatchString(d) })
	}
	apply(0, all)
	r.ask(home, shared...)
	for command := range strings.Lines(fill(commands)) {
		r.ask(0, strings.Fields(command)...)
	}
	r.replicate(version)
}

// saveRecords stores the records that dc1 returns, once they no longer change and the scheduled backups have them.
func (r *recorder) saveRecords(file string) {
	var records map[string]proto.Message
	r.eventually(func() error {
		r.ask(0, "backup", "status", "--wait", "2m")
		return r.call(r.regions[0].Leader, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
			before := records
			records, err = readRecords(ctx, conn, func(string) bool { return true })
			return errors.Join(err, differences(records, before, false))
		})
	})
	stored := map[string]storedRecord{}
	for name, m := range records {
		value, err := proto.Marshal(m)
		r.must(err)
		stored[name] = storedRecord{proto.MessageName(m), value}
	}
	text, err := json.Marshal(stored)
	r.must(err)
	r.writeFile(file, string(text))
}
