package leaders

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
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
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

var resourceKinds = strings.Fields(`schema fault resilience transform gateway telemetry waf limit access consumer certificate
	backup-schedule role binding discovery flag intention mesh secret webhook failover frontend`)

// TestUpgrade_StoredData opens the data directories and the backups that each release wrote in TestUpgrade_Records.
// It needs no released binary. docs/internals/formats.md explains how to add a release.
func TestUpgrade_StoredData(t *testing.T) {
	archives, err := filepath.Glob("testdata/*.tar.gz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("there are no archives: %v", err)
	}
	for _, archive := range archives {
		t.Run(strings.TrimSuffix(filepath.Base(archive), ".tar.gz"), func(t *testing.T) {
			t.Parallel()
			openArchive(t, archive, true)
		})
	}
}

// storedRecord is a message of the API in an archive.
type storedRecord struct {
	Type  protoreflect.FullName
	Value []byte
}

// recordsRig runs the regions of an archive. The records are read in the first region, dc1. The files in the directory
// determine which regions and nodes exist.
type recordsRig struct {
	t       *testing.T
	ctx     context.Context
	binary  string
	group   *procs.Group
	regions []*procs.Region
	// host and reserved are set if there are several regions. See reserve.
	host     string
	reserved []net.Listener
	// stopped makes start only configure a region.
	stopped bool
}

func newRecordsRig(t *testing.T, binary string) *recordsRig {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	return &recordsRig{t: t, ctx: ctx, binary: binary, group: procs.GroupFor(t)}
}

func (r *recordsRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *recordsRig) path(name string) string { return filepath.Join(r.group.Dir, name) }

func (r *recordsRig) has(name string) bool {
	_, err := os.Stat(r.path(name))
	return err == nil
}

// numbered returns the name of a file of a region or a node, which are counted from 0.
func numbered(name, unit string, i int) string {
	if i == 0 {
		return name
	}
	return fmt.Sprint(name, "-", unit, i+1)
}

// count returns the number of regions or nodes that have a file.
func (r *recordsRig) count(name, unit string) (n int) {
	for r.has(numbered(name, unit, n)) {
		n++
	}
	return n
}

func (r *recordsRig) run(binary string, args ...string) []byte {
	r.t.Helper()
	cmd := exec.CommandContext(r.ctx, binary, args...)
	var problem strings.Builder
	cmd.Stderr = &problem
	out, err := cmd.Output()
	if err != nil {
		r.t.Fatalf("%v: %v: %s%s", args, err, out, &problem)
	}
	return out
}

// reserve listens on the federation addresses of all regions until each one starts. Regions store the addresses of their
// peers, so these cannot be free ports. Each such archive has its own loopback address instead, and ports below those
// that other tests draw. A further port stays reserved, so that a second run on this machine waits.
func (r *recordsRig) reserve() {
	host, err := os.ReadFile(r.path("host"))
	r.must(err)
	r.host = string(host)
	r.reserved = make([]net.Listener, r.count("identity", "dc")+1)
	for i := len(r.reserved) - 1; i >= 0; i-- {
		r.eventually(func() (err error) {
			r.reserved[i], err = net.Listen("tcp", r.federationAddress(i))
			return err
		})
		r.t.Cleanup(func() { r.reserved[i].Close() })
	}
	r.t.Cleanup(r.stopAll) // before the addresses are released
}

func (r *recordsRig) federationAddress(region int) string {
	return fmt.Sprint(r.host, ":", 7100+region)
}

func (r *recordsRig) eventually(try func() error) {
	r.t.Helper()
	r.must(wait.Poll(r.ctx, 2*time.Minute, 250*time.Millisecond, try))
}

// start starts the next region. It is bootstrapped unless it has data.
func (r *recordsRig) start(nodes int, settings map[string]any) {
	r.t.Helper()
	i := len(r.regions)
	ports, err := procs.FreePorts(nodes)
	r.must(err)
	place := procs.Place{
		Name: fmt.Sprint("dc", i+1), Identity: r.path(numbered("identity", "dc", i)), Settings: maps.Clone(settings),
		Stopped: r.stopped,
		Data:    func(n int) string { return r.path(numbered(numbered("data", "dc", i), "n", n)) },
		Federation: func(n int) (string, string, error) {
			address := fmt.Sprint("127.0.0.1:", ports[n])
			if r.host != "" {
				address = r.federationAddress(i)
			}
			return address, address, nil
		},
	}
	if key := numbered("key", "dc", i); r.has(key) {
		place.Settings["secrets"] = map[string]string{"key": r.path(key)}
	}
	if r.host != "" {
		r.reserved[i].Close()
	}
	region, err := r.group.StartRegionAt(r.ctx, r.binary, nodes, place)
	r.must(err)
	r.regions = append(r.regions, region)
}

func (r *recordsRig) stopAll() {
	for _, region := range r.regions {
		for _, server := range region.Servers {
			server.Stop()
		}
	}
}

// call runs a function with a new connection to a server, once the server has a leader and is at its own feature level.
func (r *recordsRig) call(address string, fn func(context.Context, *grpc.ClientConn) error) error {
	conns, err := procs.Dial(address, 1)
	if err != nil {
		return err
	}
	defer conns[0].Close()
	ctx, cancel := context.WithTimeout(r.ctx, 30*time.Second)
	defer cancel()
	s, err := pb.NewClusterServiceClient(conns[0]).GetStatus(ctx, &pb.GetStatusRequest{})
	if err != nil {
		return err
	}
	if s.GetLeader() == "" || s.GetFeatureLevel() < s.GetVersionLevel() {
		return fmt.Errorf("the leader is %q, and the feature level %d", s.GetLeader(), s.GetFeatureLevel())
	}
	return fn(ctx, conns[0])
}

// replicate writes a config entry in the last region, and waits until dc1 has it.
func (r *recordsRig) replicate(value string) {
	r.t.Helper()
	entry := &pb.Config{Name: "replicated", Value: []byte(value)}
	r.eventually(func() error {
		return r.call(r.regions[len(r.regions)-1].Leader, func(ctx context.Context, conn *grpc.ClientConn) error {
			_, err := pb.NewConfigServiceClient(conn).PutConfig(ctx, &pb.PutConfigRequest{Config: entry})
			return err
		})
	})
	r.eventually(func() error {
		return r.call(r.regions[0].Leader, func(ctx context.Context, conn *grpc.ClientConn) error {
			got, err := pb.NewConfigServiceClient(conn).GetConfig(ctx, &pb.GetConfigRequest{Name: entry.GetName()})
			if err == nil && string(got.GetConfig().GetValue()) != value {
				return fmt.Errorf("dc1 still has %v", got)
			}
			return err
		})
	})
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
		// A server rewrites the copy of a secret to add status fields that an earlier release did not store.
		if copied, ok := records[name].(*pb.Resource); ok && copied.GetSecret().GetStatus().GetHome() != "" {
			copied.GetSecret().Meta, copied.Time = nil, nil
		}
	}
	return records
}

// openArchive starts the current server on the data directories of an archive and on each backup, and compares the records.
// aged is set if the archive can be of any age.
func openArchive(t *testing.T, archive string, aged bool) {
	current, err := filepath.Abs(need.Server(t))
	r := newRecordsRig(t, current)
	r.must(err)
	r.run("tar", "-xzf", archive, "--no-same-owner", "-C", r.group.Dir)
	if r.has("host") {
		r.reserve()
	}
	paused, grouped := map[string]bool{"paused": true}, r.has("full-group") // the servers that the records name no longer exist
	settings := map[string]any{"backup": paused, "webhooks": paused, "discovery": paused, "federation": map[string]bool{"host-group": grouped}}
	r.start(r.count("data", "n"), settings)
	if !grouped { // alone, so that no peer can replace what it has lost
		r.compare("data directory", "at-end.json", aged)
	}
	for range r.count("identity", "dc") - 1 {
		r.start(1, settings)
	}
	if grouped {
		r.compare("data directory", "at-end.json", aged)
	}
	r.replicate("after the upgrade")
	r.restore("full")
	r.compare("full backup", "at-backup.json", aged)
	if r.has("scheduled") {
		r.restore("scheduled")
		r.compare("incremental backups", "at-end.json", aged)
	}
}

// restore stops all regions, and starts dc1 from a backup. If there is a backup of a group, it also restores the group, and
// starts its other members.
func (r *recordsRig) restore(backup string) {
	r.t.Helper()
	r.stopAll()
	first, running := r.regions[0], r.regions[:1]
	for i, folder := range first.Folders {
		files, err := os.ReadDir(folder)
		r.must(err)
		for _, file := range files {
			if file.Name() != "group" {
				r.must(os.RemoveAll(filepath.Join(folder, file.Name())))
			}
		}
		r.run(r.binary, "backup", "restore", r.path(backup), "--config", first.Configs[i])
	}
	if r.has(backup + "-group") {
		r.run(r.binary, "backup", "restore", r.path(backup+"-group"), "--config", first.Configs[0], "--group")
		running = r.regions
	}
	for _, region := range running {
		r.must(region.StartAll(r.ctx))
	}
}

// compare waits until every node of dc1 returns the records in a file, and no others of their kinds.
func (r *recordsRig) compare(what, file string, aged bool) {
	r.t.Helper()
	want := r.load(file)
	for _, address := range r.regions[0].GRPC {
		r.eventually(func() error {
			return r.call(address, func(ctx context.Context, conn *grpc.ClientConn) error {
				got, err := readRecords(ctx, conn, func(name string) bool { return want[name] != nil || want[name+" 0"] != nil })
				if err = errors.Join(err, differences(got, want, aged)); err != nil {
					return fmt.Errorf("%s: %w", what, err)
				}
				return nil
			})
		})
	}
	r.t.Logf("%s: compared %d records", what, len(want))
}

func differences(got, want map[string]proto.Message, aged bool) (err error) {
	rotates := func(name string) bool { return aged && strings.HasPrefix(name, "workload CA") }
	for name, before := range want {
		if !rotates(name) && (got[name] == nil || !keeps(got[name].ProtoReflect(), before.ProtoReflect())) {
			err = errors.Join(err, fmt.Errorf("%s was %v, and is %v", name, before, got[name]))
		}
	}
	for name, after := range got {
		if !rotates(name) && want[name] == nil {
			err = errors.Join(err, fmt.Errorf("%s is new: %v", name, after))
		}
	}
	return err
}

// readRecords lists the records of every wanted kind, and some histories. An empty list is an error.
func readRecords(ctx context.Context, conn *grpc.ClientConn, wanted func(name string) bool) (all map[string]proto.Message, problems error) {
	all = map[string]proto.Message{}
	add := func(name string) func(proto.Message, error) {
		return func(response proto.Message, err error) {
			if !wanted(name) {
				return
			}
			before := len(all)
			response.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
				for i := 0; f.IsList() && f.Message() != nil && f.Message().Name() != "Source" && i < v.List().Len(); i++ {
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
	resources := pb.NewResourceServiceClient(conn)
	for _, kind := range resourceKinds {
		add(kind)(resources.ListResources(ctx, &pb.ListResourcesRequest{Kind: kind}))
	}
	for _, kind := range []string{"route", "transform", "limit", "access"} {
		add(kind + " history")(resources.ListResourceHistory(ctx, &pb.ListResourceHistoryRequest{Kind: kind, Name: "shop"}))
	}
	add("guarded route history")(resources.ListResourceHistory(ctx, &pb.ListResourceHistoryRequest{Kind: "route", Name: "timed"}))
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
	if wanted("quota") {
		quota, err := pb.NewQuotaServiceClient(conn).GetTenantQuota(ctx, &pb.GetTenantQuotaRequest{Tenant: "acme"})
		all["quota"], problems = quota.GetQuota().GetEntries(), errors.Join(problems, err)
	}
	for name, request := range map[string]*pb.RevealSecretRequest{
		"current secret value": {Name: "db"}, "first secret value": {Name: "db", Version: 1}, "shared secret value": {Name: "shared"},
	} {
		if wanted(name) {
			secret, err := pb.NewSecretServiceClient(conn).RevealSecret(ctx, request)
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
