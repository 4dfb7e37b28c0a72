package health

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/test/testutil/bubble"
)

// threeNodes starts a region of three nodes.
func threeNodes(t *testing.T) (*region, []*Runner) {
	r := newRegion(t)
	nodes := []*Runner{r.node("n1"), r.node("n2"), r.node("n3")}
	w := newBackends()
	for _, n := range nodes {
		t.Cleanup(run(t, w.attach(n)))
	}
	synctest.Wait()
	return r, nodes
}

func (r *region) edit(e registry.Edit) {
	r.t.Helper()
	r.must(registry.EditOp(r.View(), e, registry.Write{}))
	synctest.Wait()
}

// registerAs registers an instance whose first check has an initial health.
func (r *region) registerAs(in *pb.Instance, h pb.Health) {
	r.t.Helper()
	r.edit(registry.Edit{Register: []*pb.Instance{in}, Status: []registry.StatusEdit{{
		Key: key(in.GetService(), in.GetId()), Status: &pb.CheckStatus{CheckId: in.GetChecks()[0].GetId(), Health: h}, Initial: true,
	}}})
}

func externalInstance(service, id string) *pb.Instance {
	return &pb.Instance{Service: service, Id: id, Address: "10.0.0.1", Port: 80, Checks: []*pb.Check{{Id: "status", Type: pb.CheckType_CHECK_TYPE_EXTERNAL}}}
}

func consulTTL(ttl float64) *pb.Instance {
	in := ttlInstance("web", "1", ttl)
	in.Checks[0].Consul = &pb.ConsulCheck{Id: "ttl"}
	return in
}

func TestReport_FromAnyNode(t *testing.T) {
	for _, in := range []*pb.Instance{ttlInstance("web", "1", 10), externalInstance("web", "1")} {
		bubble.Test(t, func(t *testing.T) {
			r, nodes := threeNodes(t)
			r.register(in)
			target := func(h pb.Health, output string) *pb.HeartbeatTarget {
				return &pb.HeartbeatTarget{Service: "web", Instance: "1", Check: in.GetChecks()[0].GetId(), Health: h, Output: output}
			}
			for i, step := range []*pb.HeartbeatTarget{
				target(passing, ""), target(passing, " two\nlines "), target(critical, strings.Repeat("x", registry.MaxOutput)), target(warning, "a"), target(passing, "a"),
			} {
				for repeat := range 4 {
					if err := nodes[(i+repeat)%3].Report(t.Context(), step, false); err != nil {
						t.Fatal(err)
					}
					if r.health("web", "1") != step.GetHealth() || r.output("web", "1") != step.GetOutput() {
						t.Fatalf("step %d: %v %q", i, r.health("web", "1"), r.output("web", "1"))
					}
					time.Sleep(4 * time.Second)
				}
				if writes, _ := r.counts(); writes != 1 {
					t.Errorf("step %d: four equal reports caused %d writes", i, writes)
				}
			}

			var wg sync.WaitGroup
			for i := range 30 {
				wg.Go(func() {
					if err := nodes[i%3].Report(t.Context(), target(warning, fmt.Sprint(i)), false); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()

			r.FailProposals(fault.New(fault.Unavailable, "no leader"))
			for _, n := range nodes {
				if err := n.Report(t.Context(), target(passing, "lost"), false); !fault.Is(err, fault.Unavailable) {
					t.Errorf("without a leader: %v", err)
				}
			}
			r.FailProposals(nil)
			r.deregister("web", "1")
			synctest.Wait()
			for _, n := range nodes {
				if err := n.Report(t.Context(), target(passing, ""), false); !fault.Is(err, fault.NotFound) {
					t.Errorf("after deregistration: %v", err)
				}
			}
		})
	}
}

func TestExternal_NeverExpires(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, nodes := threeNodes(t)
		r.registerAs(externalInstance("web", "1"), warning)
		time.Sleep(time.Minute)
		if got := r.health("web", "1"); got != warning {
			t.Fatalf("after a minute: %v", got)
		}
		r.counts()
		for _, n := range nodes {
			named, unnamed := &pb.HeartbeatTarget{Service: "web", Instance: "1", Check: "status"}, &pb.HeartbeatTarget{Service: "web", Instance: "1"}
			if unknown := heartbeat(t, n, named, unnamed); fmt.Sprint(unknown) != "[1]" {
				t.Errorf("unknown: %v", unknown)
			}
			synctest.Wait()
		}
		if writes, _ := r.counts(); writes != 1 || r.health("web", "1") != passing {
			t.Errorf("%v after %d writes", r.health("web", "1"), writes)
		}
	})
}

func TestInitialStatus_TTL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, _, n := singleNode(t)
		expect := func(after time.Duration, h pb.Health, output string) {
			t.Helper()
			time.Sleep(after)
			if r.health("web", "1") != h || r.output("web", "1") != output {
				t.Fatalf("%v %q, want %v %q", r.health("web", "1"), r.output("web", "1"), h, output)
			}
		}
		r.registerAs(consulTTL(10), passing)
		expect(9900*time.Millisecond, passing, "")
		expect(300*time.Millisecond, critical, "TTL expired")

		// Registering again keeps the status, also with another port and a TTL beyond the native limit.
		report(t.Context(), t, n, "ok")
		moved := consulTTL(90 * 24 * 3600)
		moved.Port++
		r.registerAs(moved, critical)
		expect(20*time.Second, passing, "ok")
		r.registerAs(consulTTL(0.5), critical)
		expect(400*time.Millisecond, passing, "ok")
		expect(300*time.Millisecond, critical, "TTL expired (last output before timeout follows): ok")
		expect(10*time.Second, critical, "TTL expired (last output before timeout follows): ok")
	})
}

func report(ctx context.Context, t *testing.T, n *Runner, output string) {
	t.Helper()
	if err := n.Report(ctx, &pb.HeartbeatTarget{Service: "web", Instance: "1", Check: "ttl", Health: passing, Output: output}, false); err != nil {
		t.Fatal(err)
	}
}

func TestInitialStatus_Probe(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, w, _ := singleNode(t)
		in := tcpInstance("web", "1", 10)
		in.Checks[0].Fall, in.Checks[0].Rise = 1, 3
		w.set(critical, backend) // it registers before it listens
		r.registerAs(in, passing)
		r.counts()
		time.Sleep(4 * time.Second)
		w.set(passing, backend)
		time.Sleep(time.Minute)
		if _, statuses := r.counts(); statuses != 1 || r.health("web", "1") != passing || r.output("web", "1") == "" {
			t.Errorf("%v %q after %d writes, want one write of the first output", r.health("web", "1"), r.output("web", "1"), statuses)
		}
		in.Id = "2"
		r.registerAs(in, critical)
		if got := r.health("web", "2"); got != passing {
			t.Errorf("the first result did not decide: %v", got)
		}
	})
}

func TestActive_TimeoutAboveTheInterval(t *testing.T) {
	def := &pb.Check{Type: pb.CheckType_CHECK_TYPE_TCP, Interval: seconds(1), Timeout: seconds(30)}
	if to := newTarget(nil, def, "10.0.0.1", 80); to.timeout != 30*time.Second || to.every != time.Second {
		t.Errorf("a timeout of %v every %v", to.timeout, to.every)
	}
}
