package leaders

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/testutil/procs"
	"supercluster/region/record"
)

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
	// level6Commands write the records that have no documents.
	level6Commands = `secret put db password=vVERSION
token create vVERSION
issuer add vVERSION --url https://127.0.0.1:PORT/vVERSION --audience dc1
tenant quota acme --max-entries 10VERSION
lease grant 1h --id VERSION
kv put leased/VERSION value --lease VERSION
kv put plain vVERSION`
)

var (
	level5Kinds = strings.Fields("schema fault resilience transform gateway telemetry waf limit access consumer certificate backup-schedule")
	level6Kinds = strings.Fields("role binding discovery flag intention mesh secret webhook")
)

// Every record that a release wrote is unchanged in its upgraded data directory, in its full backup and, from the release that has
// them, in its incremental backups.
func TestUpgrade_Records(t *testing.T) { fromEachRelease(t, testUpgradeRecords) }

func testUpgradeRecords(t *testing.T, released, current string, level uint32) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	group, err := procs.NewGroup()
	must(err)
	defer group.Close()
	path := func(name string) string { return filepath.Join(group.Dir, name) }
	run := func(binary string, args ...string) {
		t.Helper()
		if out, err := exec.CommandContext(ctx, binary, args...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", args, err, out)
		}
	}
	ports, err := procs.FreePorts(2)
	must(err)
	run(released, "region", "init", "--name", "dc1", "--out", path("identity"))
	federation := fmt.Sprint("127.0.0.1:", ports[0])
	place := procs.Place{Identity: path("identity"), Federation: func(int) (string, string, error) { return federation, federation, nil }}
	documents := strings.ReplaceAll(level4Documents, "PORT", fmt.Sprint(ports[1]))
	if level >= 5 {
		run(released, "tls", "ca", "--out", path("tls"))
		run(released, "tls", "issue", "shop.example", "--out", path("tls"))
		chain, chainErr := os.ReadFile(path("tls/shop.example.pem"))
		key, keyErr := os.ReadFile(path("tls/shop.example.key"))
		must(errors.Join(chainErr, keyErr, os.Mkdir(path("scheduled"), 0o700), os.WriteFile(path("key"), []byte(strings.Repeat("abcd", 10)+"abc="), 0o600)))
		place.Settings = map[string]any{"secrets": map[string]string{"key": path("key")}}
		documents += strings.NewReplacer("CHAIN", fmt.Sprintf("%q", chain), "KEY", fmt.Sprintf("%q", key), "SCHEDULED", path("scheduled"),
			"UNTIL", time.Now().Add(time.Hour).UTC().Format(time.RFC3339)).Replace(level5Documents)
	}
	if level >= 6 {
		source := httptest.NewServer(http.NotFoundHandler())
		defer source.Close()
		documents += strings.ReplaceAll(level6Documents, "SOURCE", source.URL)
	}
	region, err := group.StartRegionAt(ctx, released, 1, place)
	must(err)
	conns, err := region.Connect(0, 1)
	must(err)
	defer conns[0].Close()
	ask := func(args ...string) {
		t.Helper()
		run(released, append(args, "--server", region.Leader, "--timeout", "2m")...)
	}
	read := func(featureLevel uint32) map[string]proto.Message {
		t.Helper()
		must(procs.WaitUntil(ctx, "the feature level", func(ctx context.Context) bool {
			time.Sleep(backOff)
			conns[0].ResetConnectBackoff()
			s, err := pb.NewClusterServiceClient(conns[0]).GetStatus(ctx, &pb.GetStatusRequest{})
			return err == nil && s.GetLeader() != "" && s.GetFeatureLevel() >= max(featureLevel, s.GetVersionLevel())
		}, region.Servers...))
		if featureLevel == 0 {
			return nil
		}
		all, err := readRecords(ctx, conns[0], level)
		must(err)
		return all
	}
	write := func(version string) map[string]proto.Message {
		t.Helper()
		must(os.WriteFile(path("all.yaml"), []byte(strings.ReplaceAll(documents, "VERSION", version)), 0o600))
		ask("apply", "-f", path("all.yaml"), "-m", "version "+version)
		if level >= 6 {
			for command := range strings.Lines(strings.NewReplacer("VERSION", version, "PORT", fmt.Sprint(ports[1])).Replace(level6Commands)) {
				ask(strings.Fields(command)...)
			}
		}
		if level >= 5 {
			ask("backup", "status", "--wait", "2m")
		}
		return read(1)
	}
	read(0)
	ask("namespace", "federate", "default", "--home", "dc1")
	if level >= 6 {
		ask("mesh", "ca", "rotate", "--force")
		ask("lease", "grant", "1h", "--id", "ff")
		_, err = pb.NewLockServiceClient(conns[0]).AcquireLock(ctx, &pb.AcquireLockRequest{Name: "job", Lease: 0xff})
		must(err)
	}
	write("1")
	atBackup := write("2")
	ask("backup", "create", "--out", path("full"))
	atEnd := write("3")

	open := func(what, backup string, want map[string]proto.Message) {
		t.Helper()
		region.Servers[0].Stop()
		if backup != "" {
			must(os.RemoveAll(region.Folders[0]))
			run(current, "backup", "restore", path(backup), "--config", region.Configs[0])
		}
		must(region.RestartAs(0, current, "SUPERCLUSTER_BACKUP_PAUSED=true"))
		got := read(record.FeatureLevel)
		for name, before := range want {
			if got[name] == nil || !keeps(got[name].ProtoReflect(), before.ProtoReflect()) {
				t.Errorf("%s: %s was %v, and is %v", what, name, before, got[name])
			}
		}
		if len(got) != len(want) {
			t.Errorf("%s: %d records became %d", what, len(want), len(got))
		}
		t.Logf("%s: compared %d records", what, len(want))
	}
	open("data directory", "", atEnd)
	open("full backup", "full", atBackup)
	if level >= 5 {
		open("incremental backups", "scheduled", atEnd)
	}
}

// readRecords lists the records of every kind of a feature level, and some histories. An empty list is an error.
func readRecords(ctx context.Context, conn *grpc.ClientConn, level uint32) (all map[string]proto.Message, problems error) {
	all = map[string]proto.Message{}
	add := func(name string) func(proto.Message, error) {
		return func(response proto.Message, err error) {
			before := len(all)
			response.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
				for i := 0; f.IsList() && f.Message() != nil && i < v.List().Len(); i++ {
					all[fmt.Sprint(name, " ", i)] = v.List().Get(i).Message().Interface()
				}
				return true
			})
			if len(all) == before {
				problems = errors.Join(problems, errors.New("no records of "+name), err)
			}
		}
	}
	tenants, registry, config := pb.NewTenantServiceClient(conn), pb.NewRegistryServiceClient(conn), pb.NewConfigServiceClient(conn)
	add("tenant")(tenants.ListTenants(ctx, &pb.ListTenantsRequest{}))
	add("namespace")(tenants.ListNamespaces(ctx, &pb.ListNamespacesRequest{Tenant: "default"}))
	add("placement")(pb.NewFederationServiceClient(conn).ListPlacements(ctx, &pb.ListPlacementsRequest{}))
	add("service")(registry.ListServices(ctx, &pb.ListServicesRequest{}))
	add("instance")(registry.ListInstances(ctx, &pb.ListInstancesRequest{Service: "web"}))
	add("route")(registry.ListRoutes(ctx, &pb.ListRoutesRequest{}))
	add("config")(config.ListConfigs(ctx, &pb.ListConfigsRequest{}))
	add("config of acme")(config.ListConfigs(ctx, &pb.ListConfigsRequest{Tenant: "acme"}))
	add("config history")(config.ListConfigHistory(ctx, &pb.ListConfigHistoryRequest{Name: "app/limit"}))
	if level >= 5 {
		resources := pb.NewResourceServiceClient(conn)
		for _, kind := range level5Kinds {
			add(kind)(resources.ListResources(ctx, &pb.ListResourcesRequest{Kind: kind}))
		}
		for _, kind := range []string{"route", "transform", "limit", "access"} {
			add(kind + " history")(resources.ListResourceHistory(ctx, &pb.ListResourceHistoryRequest{Kind: kind, Name: "shop"}))
		}
	}
	if level >= 6 {
		for _, kind := range level6Kinds {
			add(kind)(pb.NewResourceServiceClient(conn).ListResources(ctx, &pb.ListResourcesRequest{Kind: kind}))
		}
		add("key")(pb.NewKVServiceClient(conn).ListKeys(ctx, &pb.ListKeysRequest{Range: &pb.KeyRange{Prefix: true}}))
		add("lock")(pb.NewLockServiceClient(conn).ListLocks(ctx, &pb.ListLocksRequest{}))
		add("token")(pb.NewRBACServiceClient(conn).ListTokens(ctx, &pb.ListTokensRequest{}))
		add("issuer")(pb.NewLoginServiceClient(conn).ListIssuers(ctx, &pb.ListIssuersRequest{}))
		add("workload CA")(pb.NewMeshCAServiceClient(conn).GetMeshCA(ctx, &pb.GetMeshCARequest{}))
		leases, err := pb.NewLeaseServiceClient(conn).ListLeases(ctx, &pb.ListLeasesRequest{})
		for _, lease := range leases.GetLeases() {
			lease.Remaining = nil // depends on the time of the read
		}
		add("lease")(leases, err)
		quota, err := pb.NewQuotaServiceClient(conn).GetTenantQuota(ctx, &pb.GetTenantQuotaRequest{Tenant: "acme"})
		all["quota"], problems = quota.GetQuota().GetEntries(), errors.Join(problems, err)
		for name, version := range map[string]uint64{"current secret value": 0, "first secret value": 1} {
			secret, err := pb.NewSecretServiceClient(conn).RevealSecret(ctx, &pb.RevealSecretRequest{Name: "db", Version: version})
			all[name], problems = secret.GetValue(), errors.Join(problems, err)
		}
	}
	return all, problems
}

// keeps reports whether every field that is set in before has the same value in after, which may have new fields.
func keeps(after, before protoreflect.Message) bool {
	same := true
	before.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if f.Message() != nil && f.Message().Name() == "Source" { // the age and incarnation of the read, which are not stored
			return true
		}
		if f.Message() != nil && !f.IsList() && !f.IsMap() {
			same = after.Has(f) && keeps(after.Get(f).Message(), v.Message())
		} else {
			same = v.Equal(after.Get(f))
		}
		return same
	})
	return same
}
