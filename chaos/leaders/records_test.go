package leaders

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
)

var (
	level5Kinds = strings.Fields("schema fault resilience transform gateway telemetry waf limit access consumer certificate backup-schedule")
	level6Kinds = strings.Fields("role binding discovery flag intention mesh secret webhook")
	level7Kinds = strings.Fields("failover frontend")
)

// TestUpgrade_StoredData opens the data directory and the backups that each release wrote in TestUpgrade_Records.
// It needs no released binary. docs/internals/formats.md explains how to add a release.
func TestUpgrade_StoredData(t *testing.T) {
	for _, release := range releases {
		t.Run(release.commit, func(t *testing.T) {
			t.Parallel()
			r := newRecordsRig(t, release.level)
			current, err := filepath.Abs(need.Server(t))
			r.must(err)
			r.run("tar", "-xzf", archiveOf(release.commit), "--no-same-owner", "-C", r.group.Dir)
			// An empty region provides a configuration with free ports.
			r.must(os.Rename(r.path("data"), r.path("stored")))
			r.start(current)
			r.region.Servers[0].Stop()
			r.must(errors.Join(os.RemoveAll(r.path("data")), os.Rename(r.path("stored"), r.path("data"))))
			r.archived = true
			r.openAll(current, r.load("at-backup.json"), r.load("at-end.json"))
		})
	}
}

func archiveOf(commit string) string { return filepath.Join("testdata", commit+".tar.gz") }

// storedRecord is a message of the API in an archive.
type storedRecord struct {
	Type  protoreflect.FullName
	Value []byte
}

// recordsRig is a region of one node with the records of a release.
type recordsRig struct {
	t      *testing.T
	ctx    context.Context
	level  uint32 // of the release
	group  *procs.Group
	region *procs.Region
	conn   *grpc.ClientConn
	// archived is set if the records come from an archive, and so can be of any age.
	archived bool
}

func newRecordsRig(t *testing.T, level uint32) *recordsRig {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	return &recordsRig{t: t, ctx: ctx, level: level, group: procs.GroupFor(t)}
}

func (r *recordsRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *recordsRig) path(name string) string { return filepath.Join(r.group.Dir, name) }

func (r *recordsRig) run(binary string, args ...string) {
	r.t.Helper()
	if out, err := exec.CommandContext(r.ctx, binary, args...).CombinedOutput(); err != nil {
		r.t.Fatalf("%v: %v: %s", args, err, out)
	}
}

// start bootstraps the region. Its identity and key must exist.
func (r *recordsRig) start(binary string) {
	ports, err := procs.FreePorts(1)
	r.must(err)
	federation := fmt.Sprint("127.0.0.1:", ports[0])
	place := procs.Place{
		Identity:   r.path("identity"),
		Data:       func(int) string { return r.path("data") },
		Federation: func(int) (string, string, error) { return federation, federation, nil },
	}
	if r.level >= 5 {
		place.Settings = map[string]any{"secrets": map[string]string{"key": r.path("key")}}
	}
	r.region, err = r.group.StartRegionAt(r.ctx, binary, 1, place)
	r.must(err)
	conns, err := r.region.Connect(0, 1)
	r.must(err)
	r.conn = conns[0]
	r.t.Cleanup(func() { r.conn.Close() })
}

// awaitLevel waits until the region has at least featureLevel, and the level of its server.
func (r *recordsRig) awaitLevel(featureLevel uint32) {
	r.t.Helper()
	r.must(procs.WaitUntil(r.ctx, "the feature level", func(ctx context.Context) bool {
		time.Sleep(backOff)
		r.conn.ResetConnectBackoff()
		s, err := pb.NewClusterServiceClient(r.conn).GetStatus(ctx, &pb.GetStatusRequest{})
		return err == nil && s.GetLeader() != "" && s.GetFeatureLevel() >= max(featureLevel, s.GetVersionLevel())
	}, r.region.Servers...))
}

func (r *recordsRig) read(featureLevel uint32) map[string]proto.Message {
	r.t.Helper()
	r.awaitLevel(featureLevel)
	all, err := readRecords(r.ctx, r.conn, r.level)
	r.must(err)
	return all
}

// load reads the records in a file of an archive.
func (r *recordsRig) load(file string) map[string]proto.Message {
	var stored map[string]storedRecord
	text, err := os.ReadFile(r.path(file))
	r.must(errors.Join(err, json.Unmarshal(text, &stored)))
	records := map[string]proto.Message{}
	for name, s := range stored {
		kind, err := protoregistry.GlobalTypes.FindMessageByName(s.Type)
		r.must(err)
		records[name] = kind.New().Interface()
		r.must(proto.Unmarshal(s.Value, records[name]))
	}
	return records
}

// openAll starts the current server on the data directory and on each backup, and compares the records.
func (r *recordsRig) openAll(current string, atBackup, atEnd map[string]proto.Message) {
	t, region := r.t, r.region
	environment := []string{"SUPERCLUSTER_BACKUP_PAUSED=true"}
	if r.archived { // the servers that the records name no longer exist
		environment = append(environment, "SUPERCLUSTER_WEBHOOKS_PAUSED=true", "SUPERCLUSTER_DISCOVERY_PAUSED=true")
	}
	open := func(what, backup string, want map[string]proto.Message) {
		t.Helper()
		region.Servers[0].Stop()
		if backup != "" {
			r.must(os.RemoveAll(region.Folders[0]))
			r.run(current, "backup", "restore", r.path(backup), "--config", region.Configs[0])
		}
		r.must(region.RestartAs(0, current, environment...))
		got := r.read(record.FeatureLevel)
		if r.archived { // the server rotates an old CA
			isCA := func(name string, _ proto.Message) bool { return strings.HasPrefix(name, "workload CA") }
			maps.DeleteFunc(got, isCA)
			maps.DeleteFunc(want, isCA)
		}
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
	if r.level >= 5 {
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
	if level >= 7 {
		for _, kind := range level7Kinds {
			add(kind)(pb.NewResourceServiceClient(conn).ListResources(ctx, &pb.ListResourcesRequest{Kind: kind}))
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
