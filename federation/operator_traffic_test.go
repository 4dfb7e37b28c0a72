//go:build integration

package federation

import (
	"errors"
	"fmt"
	"slices"
	"testing/synctest"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/test/testutil/operator"
)

const checkedInstance = operator.Service + "/one"

// worldTraffic simulates the health checks and the clients of a plan with traffic. A client uses the endpoints
// that xDS and DNS would send. The denies of these plans are intentions, which Observe checks.
type worldTraffic struct {
	failing map[*site]bool
	// faults has the regions that cannot commit.
	faults    map[*site]operator.Verb
	responses []operator.Response
}

func (d *worldDriver) startTraffic() {
	d.traffic = worldTraffic{failing: map[*site]bool{}, faults: map[*site]operator.Verb{}}
	for _, s := range d.regions {
		s.regional(record.KindInstance, checkedInstance, &pb.Instance{Address: fmt.Sprint("10.1.0.", s.n), Port: 80})
		s.regional(record.KindCheck, checkedInstance+"/tcp", &pb.Check{Type: pb.CheckType_CHECK_TYPE_TCP})
		s.turns(checkedInstance, pb.Health_HEALTH_PASSING)
	}
	d.converge(time.Minute)
}

// damage starts or ends a fault. A region has one node, so a fault of the leader is one of the whole region.
func (d *worldDriver) damage(s *site, a operator.Action) {
	if a.Verb == operator.FillDisk || a.Verb == operator.Recover {
		s.do(record.Op{Type: record.OpAlarm, Alarm: &record.Alarm{Kind: record.AlarmNoSpace, Replica: 1, Raised: a.Verb == operator.FillDisk}})
	}
	var refuse func(*record.Op) error
	switch {
	case a.Verb == operator.Recover:
		if d.traffic.faults[s] == operator.LoseMajority {
			defer s.store.Elect("n1")
		}
		delete(d.traffic.faults, s)
	case a.Verb != operator.FillDisk || a.Force:
		d.traffic.faults[s] = a.Verb
		refuse = func(*record.Op) error { return fault.New(fault.Unavailable, "the region cannot commit") }
	}
	if a.Verb == operator.LoseMajority {
		s.store.Elect("")
	}
	s.store.mu.Lock()
	s.store.refuse, s.store.cutOff = refuse, refuse != nil
	s.store.mu.Unlock()
	d.applyPartitions()
}

func (d *worldDriver) Sleep(left time.Duration) {
	for ; d.traffic.failing != nil && left > 0; left -= min(left, time.Second) {
		time.Sleep(min(left, time.Second))
		synctest.Wait()
		for _, s := range d.regions {
			d.traffic.responses = append(d.traffic.responses, operator.Response{Client: s.name, Region: s.name, Sent: time.Now(), Err: d.request(s)})
			d.checkHealth(s)
		}
	}
	time.Sleep(left)
}

func (d *worldDriver) planIn(s *site, q plan.Query) plan.Plan {
	view, err := loadView(s)
	if err != nil {
		d.t.Fatal(err)
	}
	q.Service = registry.ServiceOf("", "", operator.Service)
	p, _ := plan.For(view, s.fed().Reach(), plan.Client{Region: s.name}, q)
	return p
}

// checkHealth corrects the stored health of a region's instance, if the region can commit.
func (d *worldDriver) checkHealth(s *site) {
	_, registered := s.of(s, instance(checkedInstance))
	if _, down := d.traffic.faults[s]; down || !registered {
		return
	}
	own := d.planIn(s, plan.Query{Region: s.name})
	switch passing := len(own.Tiers) > 0 && !own.LastKnown(); {
	case passing && d.traffic.failing[s]:
		s.turns(checkedInstance, pb.Health_HEALTH_CRITICAL)
	case !passing && !d.traffic.failing[s]:
		s.turns(checkedInstance, pb.Health_HEALTH_PASSING)
	}
}

// request fails if a client in a region could choose an instance that fails.
func (d *worldDriver) request(from *site) error {
	order := append([]*site{from}, d.regions...)
	at := slices.IndexFunc(order, func(s *site) bool {
		_, down := d.traffic.faults[s]
		if !down && s.fed().Gate().Enroll(d.t.Context(), from.name) { // as xDS does for a client that has state
			s.fed().Gate().Suspect(d.t.Context())
		}
		phase, _ := s.fed().Gate().Phase()
		return !down && !phase.Recovering()
	})
	var q plan.Query
	if at > 0 {
		q = plan.Query{Origin: from.name, Guest: true}
	}
	source := order[max(at, 0)]
	p := d.planIn(source, q)
	if len(p.Tiers) == 0 {
		return errors.New("there is no endpoint in the plan of " + source.name)
	}
	for _, place := range p.Tiers[0].Localities {
		if d.traffic.failing[d.sites[place.Region]] {
			return fmt.Errorf("%s sends it to the failing instance in %s: %+v", source.name, place.Region, p.Regions)
		}
	}
	return nil
}

func (d *worldDriver) Responses([]string) (all []operator.Response) {
	all, d.traffic.responses = d.traffic.responses, nil
	return all
}
