package diagnosis

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
)

func healthy() *Survey {
	s := &Survey{
		Now:        time.Unix(1e9, 0),
		Federation: &pb.GetFederationResponse{Peers: []*pb.Peer{{Link: "up", Age: durationpb.New(time.Second)}}},
		Schedules:  &pb.ListScheduleStatusResponse{Schedules: []*pb.ScheduleStatus{{State: "ok"}}},
	}
	for _, name := range []string{"n1", "n2", "n3"} {
		s.Status = &pb.GetStatusResponse{
			Leader: "n1", Secrets: &pb.SecretsStatus{AllRead: true},
			Certificates: []*pb.Certificate{{NotAfter: timestamppb.New(s.Now.Add(time.Hour))}},
		}
		s.Nodes = append(s.Nodes, Node{
			Member: &pb.Member{Node: &pb.Node{Name: name}, Alive: true}, Status: s.Status, Date: s.Now, Sent: s.Now, Received: s.Now,
			Metrics: "process_max_fds 65535\nprocess_open_fds 9\nsupercluster_region_disk_free_bytes{a=\"b c\"} 1e+10\nsupercluster_region_disk_reserve_bytes 100\n",
		})
	}
	return s
}

func TestRegion_FindsEachFaultAndNothingElse(t *testing.T) {
	metric := func(line string) func(*Survey) {
		return func(s *Survey) { s.Nodes[1].Metrics = line + "\n" + s.Nodes[1].Metrics }
	}
	rbac := func(initialized, expiry string) func(*Survey) {
		return metric("supercluster_rbac_initialized " + initialized + "\nsupercluster_rbac_administrator_expiry_seconds " + expiry)
	}
	for i, c := range []struct {
		want  string
		spoil func(*Survey)
	}{
		{"", func(*Survey) {}},
		{"", func(s *Survey) { s.Nodes[1].Received = s.Now.Add(time.Minute) }}, // a slow answer is no wrong clock
		{"members failed", func(s *Survey) { s.Status.Leader = "" }},
		{"secrets failed", func(s *Survey) { s.Status.Secrets.Unreadable = []string{`secret "db" cannot be read`} }},
		{"secrets failed", func(s *Survey) { s.Status.Secrets.Problems = []string{"any text"} }},
		{"secrets warning", func(s *Survey) { s.Status.Secrets.Problems, s.Status.Secrets.KeyWarning = []string{"any text"}, true }},
		{"secrets warning", func(s *Survey) { s.Status.Secrets.Problems = []string{"the key needs attention: as in 0.5.0"} }},
		{"secrets skipped", func(s *Survey) { s.Status.Secrets.AllRead = false }},
		{"members failed", func(s *Survey) { s.Nodes[1].Member.Alive = false }},
		{"members warning", func(s *Survey) { s.Nodes[1].Member.Role = "standby" }},
		{"members warning", func(s *Survey) { s.Nodes = append(s.Nodes, s.Nodes[0]) }},
		{"", metric("supercluster_mesh_ca_rotation_wait_seconds 60")},
		{"certificates warning", metric("supercluster_mesh_ca_rotation_wait_seconds 7200")},
		{"certificates warning", metric("supercluster_mesh_ca_unconfirmed 1")},
		{"certificates warning", metric("supercluster_mesh_ca_rejected_peers 1")},
		{"certificates failed", metric(gatewayExpired + " 1")},
		{"certificates warning", metric(gatewayMissing + " 1")},
		{"ports warning", func(s *Survey) { s.Nodes[1].Err = errors.New("refused") }},
		{"clock warning", func(s *Survey) { s.Nodes[1].Date = s.Now.Add(3 * time.Second) }},
		{"clock warning", func(s *Survey) { s.Nodes[1].Date = s.Now.Add(-3 * time.Second) }},
		{"disk room warning", metric("supercluster_region_disk_free_bytes 199")},
		{"disk room failed", metric("supercluster_region_disk_free_bytes 99")},
		{"disk room skipped, file limits skipped", func(s *Survey) { s.Nodes[1].Metrics = "" }},
		{"file limits warning", metric("process_max_fds 1024")},
		{"file limits warning", metric("process_open_fds 25000")},
		{"certificates warning", func(s *Survey) { s.Status.Certificates[0].EndsSoon = true }},
		{"certificates failed", func(s *Survey) { s.Status.Certificates[0].Problem = "wrong key" }},
		{"certificates failed", func(s *Survey) { s.Now = s.Now.Add(2 * time.Hour) }},
		{"secrets failed", func(s *Survey) { s.Status.Secrets.Problems = []string{"certificate shop"} }},
		{"secrets warning", func(s *Survey) { s.Status.Secrets.KeyId = "other" }},
		{"secrets warning", metric(rotationFailing + "{tenant=\"a\"} 0\n" + rotationFailing + "{tenant=\"b\"} 2")},
		{"", metric(rotationFailing + " 0")},
		{"secrets skipped", func(s *Survey) { s.Status.Secrets = nil }},
		{"", rbac("0", "0")},
		{"", rbac("1", "+Inf")},
		{"", rbac("1", "1.001e+09")},
		{"administrator warning", rbac("1", "1.0001e+09")},
		{"administrator warning", rbac("1", "0")},
		{"administrator warning", rbac("0", "+Inf")}, // without TLS, loopback is still open
		{"", func(s *Survey) { rbac("0", "+Inf")(s); s.Status.Certificates[0].Use = "server" }},
		{"", func(s *Survey) { rbac("1", "0")(s); s.Status.Dev = true }},
		{"peers warning", func(s *Survey) { s.Federation.Peers[0].Link = "connecting" }},
		{"peers failed", func(s *Survey) { s.Federation.Peers[0].Age = nil }},
		{"peers failed", func(s *Survey) { s.Federation.Fence = pb.Fence_FENCE_CLONE }},
		{"peers skipped", func(s *Survey) { s.Federation, s.FederationErr = nil, errors.New("denied") }},
		{"backups failed", func(s *Survey) { s.Schedules.Schedules[0].State = "failing" }},
		{"backups warning", func(s *Survey) { s.Schedules = nil }},
		{"versions warning", func(s *Survey) { s.Status.Version = "next" }},
		{"versions warning", func(s *Survey) { s.Status.VersionLevel++ }},
	} {
		s := healthy()
		c.spoil(s)
		var got []string
		for _, f := range Region(s) {
			if f.Result != OK {
				got = append(got, f.Check+" "+string(f.Result))
			}
			if (f.Result == OK) != (f.Advice == "") {
				t.Errorf("case %d: advice of %+v", i, f)
			}
		}
		if got := strings.Join(slices.Compact(got), ", "); got != c.want {
			t.Errorf("case %d: found %q, want %q", i, got, c.want)
		}
	}
}
