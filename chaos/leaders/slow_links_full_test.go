//go:build full

package leaders

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/insist"
	"supercluster/chaos/lan"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// slowRegion is a region whose servers reach each other through delayed links.
type slowRegion struct {
	*procs.Region
	t     *testing.T
	ctx   context.Context
	conns []*grpc.ClientConn
}

func startSlowRegion(t *testing.T, servers int, roundTrip time.Duration, timeout string) *slowRegion {
	network := lan.New(lan.Config{
		Listen: func() (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:0") },
		Dial: func(ctx context.Context, to string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", to)
		},
		Delay: roundTrip / 2,
	})
	t.Cleanup(network.Close)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	t.Cleanup(cancel)
	began, place := time.Now(), procs.Place{Reach: network.Reach}
	place.Settings = map[string]any{"raft": map[string]string{"election-timeout": timeout}}
	region, err := procs.GroupFor(t).StartRegionAt(ctx, need.Server(t), servers, place)
	r := &slowRegion{Region: region, t: t, ctx: ctx}
	r.must(err)
	t.Logf("started in %v", time.Since(began))
	r.conns, err = r.ConnectEach()
	r.must(err)
	t.Cleanup(func() {
		for _, conn := range r.conns {
			_ = conn.Close()
		}
	})
	return r
}

func (r *slowRegion) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *slowRegion) status(node int) *pb.GetStatusResponse {
	status, err := pb.NewClusterServiceClient(r.conns[node]).GetStatus(r.ctx, &pb.GetStatusRequest{}, grpc.WaitForReady(true))
	r.must(err)
	return status
}

func (r *slowRegion) leader() int {
	leader, err := r.AwaitLeader(r.ctx)
	r.must(err)
	return slices.Index(r.Servers, leader)
}

// diagnoses waits for a finding about elections.
func (r *slowRegion) diagnoses(result, detail string) {
	r.t.Helper()
	var found []*pb.DoctorFinding
	if !wait.Until(30*time.Second, time.Second, func() bool {
		report, _ := pb.NewDoctorServiceClient(r.conns[0]).Diagnose(r.ctx, &pb.DiagnoseRequest{})
		found = slices.DeleteFunc(report.GetFindings(), func(f *pb.DoctorFinding) bool { return f.GetCheck() != "elections" })
		return slices.ContainsFunc(found, func(f *pb.DoctorFinding) bool {
			return f.GetResult() == result && strings.Contains(f.GetDetail(), detail)
		})
	}) {
		r.t.Errorf("doctor does not report %s: %s", result, detail)
	}
	r.t.Logf("doctor: %v", found)
}

// underLoad has clients write and read their writes back through some nodes while fn runs. They never retry.
func (r *slowRegion) underLoad(what string, conns []*grpc.ClientConn, fn func()) {
	const clients = 100
	running, stop := context.WithCancel(r.ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	writes, began := make([][]time.Duration, clients), time.Now()
	for c := range clients {
		all.Go(func() {
			read := &pb.GetConfigRequest{Name: fmt.Sprint("k", c), Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}}
			for i := 0; running.Err() == nil; i++ {
				value, sent := fmt.Sprint(what, i), time.Now()
				putErr := insist.Put(read.GetName(), value, "")(r.ctx, conns[c%len(conns)])
				writes[c] = append(writes[c], time.Since(sent))
				got, err := pb.NewConfigServiceClient(conns[(c+1)%len(conns)]).GetConfig(r.ctx, read)
				if putErr != nil || err != nil || string(got.GetConfig().GetValue()) != value {
					r.t.Errorf("%s: wrote %q (%v), read %q (%v)", what, value, putErr, got.GetConfig().GetValue(), err)
					return
				}
			}
		})
	}
	fn()
	stop()
	all.Wait()
	took := slices.Sorted(slices.Values(slices.Concat(writes...)))
	r.t.Logf("%s: %d writes and reads in %v; median write %v, slowest %v",
		what, len(took), time.Since(began), took[len(took)/2], slices.Max(took))
}

func TestSlowLinks_KeepOneLeader(t *testing.T) {
	r := startSlowRegion(t, 5, 200*time.Millisecond, "2s")
	term := r.status(0).GetTerm()
	r.underLoad("steady", r.conns, func() { r.keepsLease((r.leader()+1)%5, 30*time.Second) })
	r.underLoad("pauses", r.conns, func() {
		for _, server := range r.Servers {
			r.must(server.Pause())
			time.Sleep(time.Second)
			r.must(server.Resume())
			time.Sleep(2 * time.Second)
		}
	})
	for i, name := range r.Nodes {
		if now := r.status(i).GetTerm(); now != term {
			t.Errorf("the term of %s went from %d to %d", name, term, now)
		}
	}
	for elections, how := range []string{"stopped leader", "killed leader"} {
		leader := r.leader()
		r.underLoad(how, slices.Delete(slices.Clone(r.conns), leader, leader+1), func() {
			time.Sleep(2 * time.Second)
			if elections == 0 {
				r.Servers[leader].Stop()
			} else {
				r.must(r.Servers[leader].Kill())
			}
			time.Sleep(2 * time.Second)
		})
		r.must(r.Restart(leader))
		r.status(leader)
		r.diagnoses("ok", fmt.Sprint("10 minutes: ", elections))
	}
	r.must(r.AddReplica(r.ctx))
}

// keepsLease renews a short lease through a node for some time.
func (r *slowRegion) keepsLease(node int, d time.Duration) {
	leases := pb.NewLeaseServiceClient(r.conns[node])
	granted, err := leases.GrantLease(r.ctx, &pb.GrantLeaseRequest{Ttl: durationpb.New(5 * time.Second)})
	r.must(err)
	for began := time.Now(); time.Since(began) < d; time.Sleep(time.Second) {
		kept, err := leases.KeepAliveLeases(r.ctx, &pb.KeepAliveLeasesRequest{Ids: []int64{granted.GetLease().GetId()}})
		if err != nil || len(kept.GetEnded()) > 0 {
			r.t.Fatalf("a keep-alive failed: %v, %v", kept, err)
		}
	}
}

func TestSlowLinks_RollingRestart(t *testing.T) {
	r := startSlowRegion(t, 5, 140*time.Millisecond, "200ms")
	r.diagnoses("warning", "too short for round trips")
	for i := range r.Nodes {
		r.Servers[i].Stop()
		r.must(r.RestartAs(i, need.Server(t), "SUPERCLUSTER_RAFT_ELECTION_TIMEOUT=2s"))
		r.status(i)
		r.leader()
		r.underLoad("after "+r.Nodes[i], r.conns, func() { time.Sleep(3 * time.Second) })
		if i == 2 {
			r.diagnoses("warning", "n3 2s, n4 200ms")
		}
	}
	r.diagnoses("ok", "raft.election-timeout is 2s")
}
