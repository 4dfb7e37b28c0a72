package regions

import (
	"context"
	"fmt"
	"syscall"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/drive"
	"supercluster/chaos/load"
	"supercluster/chaos/wan"
	"supercluster/test/testutil/procs"
)

const (
	planWithin = 6 * time.Second
	watchFor   = 15 * time.Second // after a fault
	dnsWithin  = 5 * time.Second  // the time to live at most, after the plan changed
	islandFor  = 20 * time.Second

	// silentShare bounds the requests of Envoy, in %, that fail when dc2 falls silent. Those are the ones on connections that were
	// open: Envoy gives them up after 20 s, since a service may read nothing for so long, and the clients here wait for 5 s. At
	// this rate and delay there are 16 on their way, and as many idle connections that the next ones take.
	silentShare = 3
)

// killed kills every process of dc2.
func (r *runner) killed(ctx context.Context, s *scene) error {
	return r.lose(ctx, s, "killed", func() error {
		for _, p := range append(s.region("dc2").Servers, s.backends["dc2"]) {
			if err := p.Cmd.Process.Signal(syscall.SIGKILL); err != nil {
				return err
			}
		}
		return nil
	})
}

// blackHole swallows what dc2 sends and gets.
func (r *runner) blackHole(ctx context.Context, s *scene) error {
	return r.lose(ctx, s, "black hole", func() error { return s.cut("dc2") })
}

func (s *scene) cut(site string) error {
	for _, other := range []string{"dc1", "dc2", "dc3"} {
		if other != site {
			s.w.Change(site, other, func(l *wan.Line) { l.Cut = true })
		}
	}
	return nil
}

// lose loses dc2 and judges what clients in dc1 notice.
func (r *runner) lose(ctx context.Context, s *scene, how string, fault func() error) error {
	began := time.Now()
	if err := fault(); err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, watchFor)
	defer cancel()
	changed := map[string]time.Duration{}
	followed := time.Duration(-1)
	err := procs.WaitUntil(waiting, "dc2 is away everywhere and DNS follows", func(context.Context) bool {
		drive.Pause(ctx, askEvery)
		for _, site := range []string{"dc1", "dc3"} {
			if _, done := changed[site]; !done {
				if away, _ := s.away(ctx, site, "dc2"); away && s.first(ctx, site) == "dc3" {
					changed[site] = time.Since(began)
				}
			}
		}
		if followed < 0 && s.dns(ctx) == s.w.IP("dc3") {
			followed = time.Since(began)
		}
		return len(changed) == 2 && followed >= 0
	})
	if err != nil {
		fmt.Printf("  %v: %v, DNS %v\n", err, changed, followed)
	}
	plan := max(changed["dc1"], changed["dc3"])
	r.Check(len(changed) == 2 && plan <= planWithin, "plan changed everywhere after %v (dc1 %v, dc3 %v; at most %v)", rounded(plan), rounded(changed["dc1"]), rounded(changed["dc3"]), planWithin)
	r.Check(followed >= 0 && followed <= plan+dnsWithin, "DNS followed after %v (at most %v after the plan)", rounded(followed), dnsWithin)
	drive.Pause(ctx, watchFor-time.Since(began))
	end := began.Add(watchFor - load.Within) // later ones may still be under way
	at := began.Add(changed["dc1"])
	type bound struct {
		grace time.Duration
		share float64 // less than so many % may fail; 0: any number until the plan changed
	}
	bounds := []bound{{0, 1}, {0, 1}} // of Envoy and gRPC
	if how != "killed" {              // nothing resets the connections to dc2
		bounds = []bound{{0, silentShare}, {time.Second, 0}}
	}
	for i, client := range s.clients() {
		bound := bounds[i]
		c, late := client.between(began, end), client.between(at.Add(bound.grace), end)
		share := 100 * float64(c.Failed) / float64(max(c.Total, 1))
		r.Check(c.Total > 0 && (share < bound.share || bound.share == 0), "%s: %d of %d failed in %v, %.2f %% %s", client.name, c.Failed, c.Total, end.Sub(began), share, c.Problem)
		if client.name == "envoy" || bound.share == 0 {
			r.Check(late.Total > 0 && late.Failed == 0, "%s: %d of %d failed later than %v after the plan changed %s", client.name, late.Failed, late.Total, bound.grace, late.Problem)
		}
	}
	r.Check(s.instances(ctx, "dc1", "web") == 2 && s.instances(ctx, "dc3", "web") == 2, "nothing is deleted: %d and %d instances", s.instances(ctx, "dc1", "web"), s.instances(ctx, "dc3", "web"))
	return nil
}

func rounded(d time.Duration) time.Duration { return d.Round(10 * time.Millisecond) }

// island cuts dc1 from all others. It has endpoints of its own now.
func (r *runner) island(ctx context.Context, s *scene) error {
	if err := s.serve(ctx, "dc1"); err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	if err := procs.WaitUntil(waiting, "clients are served by dc1", func(ctx context.Context) bool {
		drive.Pause(ctx, askEvery)
		return s.servedBy("dc1")
	}); err != nil {
		return err
	}
	began := time.Now()
	if err := s.cut("dc1"); err != nil {
		return err
	}
	demoted, islands, written, refused, least := 0, 0, 0, 0, 3
	for time.Since(began) < islandFor && ctx.Err() == nil {
		for _, of := range []string{"dc2", "dc3"} {
			away, island := s.away(ctx, "dc1", of)
			if away {
				demoted++
			}
			if island {
				islands++
			}
		}
		least = min(least, s.instances(ctx, "dc1", "web"))
		_, err := pb.NewConfigServiceClient(s.region("dc1").Conns[0]).PutConfig(ctx, &pb.PutConfigRequest{
			Config: &pb.Config{Name: "dc1/while-cut", Value: []byte("x")},
		})
		if written++; err != nil {
			refused++
		}
		drive.Pause(ctx, askEvery)
	}
	r.Check(islands > 0 && demoted == 0, "dc1 knows that it is the island, and demoted nobody")
	r.Check(least == 3, "at least %d of 3 instances shown all the time", least)
	r.Check(written > 100 && refused == 0, "%d of %d writes to what it owns were refused", refused, written)
	for _, client := range s.clients() {
		c := client.between(began, began.Add(islandFor-load.Within))
		own := c.Backends[s.backend("dc1", 0)]
		r.Check(c.Total > 0 && c.Failed == 0 && own == c.Total, "%s: %d of %d failed, %d served by dc1 itself %s", client.name, c.Failed, c.Total, own, c.Problem)
	}
	return nil
}
