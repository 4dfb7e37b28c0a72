package rollouts

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

const (
	second = time.Second
	minute = time.Minute
)

func TestRollout_GoodVersionPassesWithOneWriteForEachStep(t *testing.T) {
	simulate(t, 20, func(r *region) {
		r.begin(&pb.Rollout{}, "web")
		before := r.View().At().Of(record.ShardData)
		r.after(minute, "RUNNING 1", 1)
		r.after(minute, "RUNNING 2", 10)
		r.after(minute, "RUNNING 3", 20)
		r.after(10*second, "PROMOTED 3", 20)
		if writes := r.View().At().Of(record.ShardData) - before; writes != 4 {
			r.t.Errorf("%d writes, want 4", writes)
		}
	})
}

func TestRollout_BadVersionReachesOneProxy(t *testing.T) {
	for _, proxies := range []int{20, 2, 1} {
		for _, status := range []int{403, 503} {
			t.Run(fmt.Sprint(proxies, " proxies, ", status), func(t *testing.T) {
				simulate(t, proxies, func(r *region) {
					r.status = answers(200, status)
					r.begin(&pb.Rollout{}, "web")
					r.after(14*second, "ROLLED_BACK 1", 1)
				})
			})
		}
	}
}

func TestRollout_TwoProxies(t *testing.T) {
	simulate(t, 2, func(r *region) {
		r.begin(&pb.Rollout{Steps: []uint32{5, 99, 100}}, "web")
		r.after(2*minute, "RUNNING 2", 1)
		r.after(minute, "RUNNING 3", 2)
		r.after(minute, "PROMOTED", 2)
	})
}

// A backend fails for all proxies, whichever of them reports that first.
func TestRollout_WaitsDuringAnOutage(t *testing.T) {
	for _, proxies := range []int{20, 2} {
		for shift := range 5 {
			simulate(t, proxies, func(r *region) {
				r.status = answers(503, 503)
				r.begin(&pb.Rollout{}, "web")
				r.after(minute, "WAITING 0 outage in progress", 0)
				r.status = answers(200, 200)
				r.after(time.Duration(20+shift)*second, "RUNNING 1", 1)
				r.status = answers(503, 503)
				r.after(5*minute, "WAITING 1 outage in progress", 1)
				r.status = answers(200, 200)
				r.after(55*second, "RUNNING 1", 1)
				r.after(3*minute, "PROMOTED", proxies)
			})
		}
	}
}

func TestRollout_WithLongReportIntervals(t *testing.T) {
	for shift := range 20 {
		simulate(t, 2, func(r *region) {
			r.interval = 20
			r.begin(&pb.Rollout{Wait: durationpb.New(time.Hour)}, "web")
			r.after(time.Duration(60+shift)*second, "RUNNING 1", 1)
			r.status = answers(503, 503) // the canary may report this 18 s before the other proxy
			r.after(minute, "WAITING 1 outage in progress", 1)
			r.status = answers(200, 503)
			r.after(2*minute, "ROLLED_BACK 1", 1)
		})
		simulate(t, 20, func(r *region) {
			r.interval, r.status = 20, answers(200, 503)
			r.run(time.Duration(shift) * second)
			r.begin(&pb.Rollout{}, "web")
			r.after(45*second, "ROLLED_BACK 1", 1)
		})
	}
}

func TestRollout_OutageAtTheLastStepRollsBack(t *testing.T) {
	simulate(t, 2, func(r *region) {
		r.begin(&pb.Rollout{}, "web")
		r.after(150*second, "RUNNING 3", 2)
		r.status = answers(503, 503)
		r.after(15*second, "ROLLED_BACK 3", 2)
	})
}

func TestRollout_NodesAway(t *testing.T) {
	simulate(t, 20, func(r *region) {
		r.begin(&pb.Rollout{}, "web")
		r.after(30*second, "RUNNING 1", 1)
		r.silent = "n2"
		r.after(5*minute, "WAITING 1 these nodes are not responding: n2", 1)
		r.silent, r.leader = "", ""
		r.after(5*minute, "WAITING 1 the leader of the region is not responding", 1)
		r.alive, r.leader = []string{"n2", "n3"}, "n2"
		r.after(55*second, "RUNNING 1", 1)
		r.after(10*second, "RUNNING 2", 10)
		r.restart()
		r.status = answers(200, 429)
		r.after(14*second, "ROLLED_BACK 2", 10)
	})
}

func TestRollout_WithoutTraffic(t *testing.T) {
	simulate(t, 0, func(r *region) {
		r.status = answers(0, 0)
		r.begin(&pb.Rollout{}, "web")
		r.begin(&pb.Rollout{MinRequests: proto.Uint32(0)}, "api")
		r.after(4*minute, "WAITING 0 the policy does not apply to any connected Envoy", 0)
		r.expect("api", "PROMOTED")
		r.connect(20)
		r.after(10*minute, "WAITING 1 0 requests succeeded", 1)
	})
	simulate(t, 20, func(r *region) { // the one proxy that has requests is chosen
		r.status = func(p *simulated, _ bool) int { return answers(0, 200)(p, p.n == 7) }
		r.begin(&pb.Rollout{}, "web")
		r.after(4*minute, "PROMOTED", 20)
	})
	for shift := range 5 { // requests hang with the candidate, and those just before it prove nothing
		simulate(t, 2, func(r *region) {
			r.status = answers(200, 0)
			r.run(time.Duration(shift) * second)
			r.begin(&pb.Rollout{}, "web")
			r.after(2*minute, "WAITING 1 0 requests succeeded", 1)
		})
	}
}

func TestRollout_RejectionRollsBack(t *testing.T) {
	simulate(t, 20, func(r *region) {
		r.rejection = "cluster web: no good"
		r.begin(&pb.Rollout{}, "web")
		r.after(2*second, "rejects cluster web: no good", 1)
		r.expect("web", "ROLLED_BACK")
	})
}

func TestRollout_LostCanaryIsNotReplaced(t *testing.T) {
	simulate(t, 2, func(r *region) {
		r.status = func(p *simulated, has bool) int { p.gone = p.gone || has; return 200 }
		r.begin(&pb.Rollout{}, "web")
		r.run(5 * second)
		r.connect(100)
		r.after(minute, "WAITING 1 no proxy with the new version", 1)
		r.after(minute, "ROLLED_BACK 1 all proxies with the new version have been disconnected", 1)
	})
}

func TestRollout_SeveralShareTheirCanaries(t *testing.T) {
	simulate(t, 20, func(r *region) {
		r.begin(&pb.Rollout{}, "web", "b", "c", "d", "a")
		r.after(30*second, "RUNNING 1", 1)
		r.expect("d", "RUNNING 1")
		r.expect("a", "WAITING 0 the tenant has 4 running rollouts")
		r.after(7*minute, "PROMOTED", 20)
		r.expect("a", "PROMOTED")
	})
}

// A record that is imported bypasses the write that ends a rollout.
func TestRollout_EndsWhenThePolicyChangesElsewhere(t *testing.T) {
	simulate(t, 2, func(r *region) {
		r.begin(&pb.Rollout{}, "web")
		r.Put(record.KindResilience, "web", nil)
		r.run(second)
		r.Delete(record.KindResilience, "web")
		r.expect("web", "ROLLED_BACK 0 another region changed")
	})
}

// The errors of the version before must not become the baseline of the next one.
func TestRollout_AfterARollback(t *testing.T) {
	for status, want := range map[int]string{403: "ROLLED_BACK 1", 200: "PROMOTED"} {
		simulate(t, 1, func(r *region) {
			candidate := 403
			r.status = func(p *simulated, has bool) int { return max(r.sometimes(404, 10), answers(200, candidate)(p, has)) }
			r.begin(&pb.Rollout{}, "web")
			r.after(12*second, "ROLLED_BACK 1", 1)
			candidate = status
			r.write(&pb.Rollout{Steps: []uint32{100}}, "web")
			r.after(2*minute, want, 1)
		})
	}
}

func TestRollout_WithAFullDisk(t *testing.T) {
	simulate(t, 2, func(r *region) {
		r.begin(&pb.Rollout{}, "web")
		r.run(5 * second)
		r.Do(record.Op{Type: record.OpAlarm, Alarm: &record.Alarm{Kind: record.AlarmNoSpace, Replica: 1, Raised: true}})
		r.FailProposals(errors.New("no leader"))
		r.after(minute, "WAITING 1 cannot store the decision", 1)
		r.FailProposals(nil)
		r.status = answers(200, 503)
		r.run(20 * second)
		if len(r.View().RunningRollouts()) > 0 {
			r.t.Error("the canary keeps a version that fails")
		}
	})
}
