package policy

import (
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// RolloutPlan is the `rollout` field of a policy with its defaults filled in.
type RolloutPlan struct {
	Steps       []uint32 // in percent of the proxies
	Wait        time.Duration
	MaxErrors   float64 // in percentage points
	MinRequests uint64
}

// PlanOf returns the plan of a rollout. A nil r gives the default plan.
func PlanOf(r *pb.Rollout) RolloutPlan {
	p := RolloutPlan{Steps: []uint32{5, 50, 100}, Wait: time.Minute, MaxErrors: 1, MinRequests: 20}
	if r == nil {
		return p
	}
	if len(r.GetSteps()) > 0 {
		p.Steps = r.GetSteps()
	}
	if r.Wait != nil {
		p.Wait = r.GetWait().AsDuration()
	}
	if r.MaxErrors != nil {
		p.MaxErrors = r.GetMaxErrors()
	}
	if r.MinRequests != nil {
		p.MinRequests = uint64(r.GetMinRequests())
	}
	return p
}

func checkRollout(field string, r *pb.Rollout) error {
	p, before := PlanOf(r), uint32(0)
	for n, share := range p.Steps {
		if share <= before || share > 100 {
			return fault.Field(valid.Indexed(field+".steps", n), "is %d", share).WithHint("steps must be increasing percentages of the proxies, from 1 to 100, such as [5, 50, 100]")
		}
		before = share
	}
	if p.Wait < time.Second || p.Wait > 24*time.Hour {
		return fault.Field(field+".wait", "is %s", p.Wait).WithHint("use 1s to 24h")
	}
	if !(p.MaxErrors >= 0 && p.MaxErrors <= 100) { // also NaN
		return fault.Field(field+".max_errors", "is %g", p.MaxErrors).WithHint("use 0 to 100 percentage points")
	}
	return nil
}
