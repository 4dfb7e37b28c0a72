package replica

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/secretspec"
)

func testVersion(number uint64, created int64) *pb.SecretVersion {
	return &pb.SecretVersion{Version: number, State: secretspec.Active, Created: &timestamppb.Timestamp{Seconds: created}}
}

func TestAccept(t *testing.T) {
	good := &pb.Secret{Description: "d", Labels: map[string]string{"a": "b"}, Status: &pb.SecretStatus{
		Version: 2, Fields: []string{"password"}, Versions: []*pb.SecretVersion{testVersion(1, 1), testVersion(2, 2)},
	}}
	good.Status.Versions[0].RotationId, good.Status.Versions[0].RevokedBy = "3f9a1c0b7d2e4a68", secretspec.MethodPostgres
	more := proto.CloneOf(good)
	more.Status.Versions[0].ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1})
	more.Name, more.Regions, more.Rotation = "other", []string{"dc2"}, &pb.SecretRotation{Password: &pb.PasswordRotation{}}
	more.Status.Home, more.Status.Replicas, more.Status.Rotation = "dc9", []*pb.SecretReplicaStatus{{Region: "dc2"}}, &pb.SecretRotationStatus{Pending: "x"}
	if got, err := accept(more); err != nil || !proto.Equal(got, good) {
		t.Errorf("got %v, %v", got, err)
	}
	for name, spoil := range map[string]func(m *pb.Secret){
		"long description":      func(m *pb.Secret) { m.Description = strings.Repeat("x", 2000) },
		"control character":     func(m *pb.Secret) { m.Status.Fields[0] = "a\x1b" },
		"unknown state":         func(m *pb.Secret) { m.Status.Versions[0].State = "other" },
		"version 0":             func(m *pb.Secret) { m.Status.Versions[0].Version = 0 },
		"repeated version":      func(m *pb.Secret) { m.Status.Versions[0].Version = 2 },
		"no current version":    func(m *pb.Secret) { m.Status.Version = 3 },
		"no time":               func(m *pb.Secret) { m.Status.Versions[0].Created = nil },
		"invalid time":          func(m *pb.Secret) { m.Status.Versions[0].Expires = &timestamppb.Timestamp{Nanos: -1} },
		"long message":          func(m *pb.Secret) { m.Status.Versions[0].Message = strings.Repeat("x", 2000) },
		"long rotation ID":      func(m *pb.Secret) { m.Status.Versions[0].RotationId = strings.Repeat("a", 63) },
		"invalid method":        func(m *pb.Secret) { m.Status.Versions[0].RevokedBy = "a\x1b" },
		"last possible version": func(m *pb.Secret) { m.Status.Version, m.Status.Versions[1].Version = 1<<64-1, 1<<64-1 },
		"negative ttl":          func(m *pb.Secret) { m.Ttl = durationpb.New(-time.Hour) },
		"large max_versions":    func(m *pb.Secret) { m.MaxVersions = secretspec.MaxVersions + 1 },
		"too many versions": func(m *pb.Secret) {
			for m.GetStatus().GetVersion() <= secretspec.MaxVersions {
				m.Status.Version++
				m.Status.Versions = append(m.Status.Versions, testVersion(m.GetStatus().GetVersion(), 3))
			}
		},
	} {
		m := proto.CloneOf(good)
		spoil(m)
		if _, err := accept(m); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

func TestAccept_NormalizesTheRotation(t *testing.T) {
	settings := &pb.SecretRotation{Postgres: &pb.PostgresRotation{Address: "db", Role: "app", AdminSecret: "admin", InPlace: true}}
	if err := secretspec.Check(&pb.Secret{Rotation: settings}); err != nil {
		t.Fatal(err)
	}
	sent := proto.CloneOf(settings)
	sent.Postgres.Sslmode = "8:" + sent.GetPostgres().GetSslmode()
	got, err := accept(&pb.Secret{Status: &pb.SecretStatus{Created: testVersion(1, 1).GetCreated(), PausedRotation: sent}})
	if err != nil || !proto.Equal(got.GetStatus().GetPausedRotation(), settings) {
		t.Errorf("got %v, %v", got, err)
	}
}

// TestMerge_Property changes a secret at random, and delivers only some of its values.
func TestMerge_Property(t *testing.T) {
	for seed := range uint64(100) {
		random, now := rand.New(rand.NewPCG(seed, 0)), time.Unix(1000, 0)
		home, stored := &pb.Secret{Status: &pb.SecretStatus{}}, map[uint64]int64{}
		var local *pb.Secret
		for step := range int64(60) {
			switch status, action := home.GetStatus(), random.IntN(10); {
			case action == 0: // removed and created again, so version numbers are reused
				home.Status = &pb.SecretStatus{}
			case action < 4 && status.GetVersion() > 0:
				states := []string{secretspec.Active, secretspec.Deleted, secretspec.Destroyed}
				status.Versions[random.IntN(len(status.GetVersions()))].State = states[random.IntN(len(states))]
			default:
				status.Version++
				status.Versions = append(status.GetVersions()[max(0, len(status.GetVersions())-3):], testVersion(status.GetVersion(), step))
			}
			if random.IntN(2) == 0 { // the copy gets several changes at once
				continue
			}
			values, complete := map[uint64]*pb.SecretValue{}, true
			for _, v := range home.GetStatus().GetVersions() {
				switch {
				case v.GetState() != secretspec.Active || holds(local, v):
				case random.IntN(3) == 0:
					complete = false
				default:
					values[v.GetVersion()], stored[v.GetVersion()] = &pb.SecretValue{}, v.GetCreated().GetSeconds()
				}
			}
			before := local
			local = merge(before, home, values, now)
			if complete && !proto.Equal(local, home) {
				t.Fatalf("seed %d: the copy is %v, want %v", seed, local, home)
			}
			for _, v := range local.GetStatus().GetVersions() {
				if !proto.Equal(v, secretspec.Version(home, v.GetVersion())) || v.GetState() == secretspec.Active && stored[v.GetVersion()] != v.GetCreated().GetSeconds() {
					t.Fatalf("seed %d: version %v is withdrawn or has no value", seed, v)
				}
			}
			if was := secretspec.Version(home, before.GetStatus().GetVersion()); was.GetState() == secretspec.Active && holds(before, was) && secretspec.Version(local, 0) == nil {
				t.Fatalf("seed %d: the copy has lost its current version: %v", seed, local)
			}
			if again := merge(local, home, nil, now); !proto.Equal(again, local) {
				t.Fatalf("seed %d: the copy changes again, from %v to %v", seed, local, again)
			}
		}
	}
}
