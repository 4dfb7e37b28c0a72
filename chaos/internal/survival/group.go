package survival

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

const (
	// resumeWithin is twice the promised bound for writes to resume, because the servers share their processors.
	resumeWithin = 30 * time.Second
	// recoverWithin bounds each change of the voters, and the return of a region.
	recoverWithin = 75 * time.Second
)

// stuck is a promised recovery that has not happened. It is a violation, whereas other errors make a run void.
type stuck struct{ error }

// await polls a condition that the product promises.
func await(ctx context.Context, within time.Duration, what string, check func(context.Context) error) error {
	err := wait.Poll(ctx, within, 100*time.Millisecond, func() error { return check(ctx) })
	if err != nil && ctx.Err() == nil {
		return stuck{fmt.Errorf("waited %v for %s: %w", within, what, err)}
	}
	return err
}

// roster is the group as one server sees it. Servers are named REGION/NODE.
type roster struct {
	leader           string
	voters, standbys []string
	// problem says why the group is not in its usual state.
	problem error
}

func (s *server) roster(ctx context.Context) (r roster, err error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	f, err := pb.NewFederationServiceClient(s.Native).GetFederation(ctx, &pb.GetFederationRequest{})
	if err != nil {
		return r, fmt.Errorf("%s: %w", s.Name(), err)
	}
	usual := f.GetGroup().GetSurvivesLoss() && f.GetFence() == pb.Fence_FENCE_NONE
	for _, m := range f.GetGroup().GetMembers() {
		for _, replica := range m.GetReplicas() {
			name := m.GetRegion() + "/" + replica.GetNode()
			if replica.GetLeader() {
				r.leader = name
			}
			switch replica.GetRole() {
			case "voter":
				r.voters = append(r.voters, name)
			case "standby":
				r.standbys = append(r.standbys, name)
			default:
				usual = false
			}
			usual = usual && replica.GetAlive()
		}
	}
	slices.Sort(r.voters)
	if !usual || r.leader == "" {
		r.problem = fmt.Errorf("%s has %s and sees the group as %v", s.Name(), f.GetFence(), f.GetGroup())
	}
	return r, nil
}

// roster returns the group as the first server sees it that knows a leader.
func (w *world) roster(ctx context.Context) (r roster, err error) {
	err = await(ctx, resumeWithin, "a leader", func(ctx context.Context) error {
		for _, s := range w.servers {
			if r, _ = s.roster(ctx); r.leader != "" {
				return nil
			}
		}
		return errors.New("no server knows one")
	})
	return r, err
}

func (w *world) server(name string) *server {
	return w.servers[slices.IndexFunc(w.servers, func(s *server) bool { return s.Name() == name })]
}

// target resolves a target of the plan.
func (w *world) target(ctx context.Context, name string) (*member, error) {
	if name != leader {
		return w.member(name), nil
	}
	r, err := w.roster(ctx)
	if err != nil {
		return nil, err
	}
	return w.server(r.leader).member, nil
}

// settle waits until every server writes, and the group has its usual voters: five and a standby, or one in each region.
func (w *world) settle(ctx context.Context) error {
	if err := w.awaitWrites(ctx, recoverWithin, w.servers); err != nil {
		return err
	}
	err := await(ctx, recoverWithin, "the usual voters", func(ctx context.Context) error {
		for _, s := range w.servers {
			r, err := s.roster(ctx)
			if err != nil || r.problem != nil {
				return errors.Join(err, r.problem)
			}
			if voters := min(len(w.servers), 5); len(r.voters) != voters || len(r.standbys) != len(w.servers)-voters {
				return fmt.Errorf("%s sees the voters %v and the standbys %v", s.Name(), r.voters, r.standbys)
			}
		}
		return nil
	})
	w.settled = err == nil
	return err
}

// awaitWrites waits until each of some servers has acknowledged a write to each store.
func (w *world) awaitWrites(ctx context.Context, within time.Duration, servers []*server) error {
	failures := make([]error, len(servers))
	var all sync.WaitGroup
	for i, via := range servers {
		all.Go(func() {
			failures[i] = await(ctx, within, "writes through "+via.Name(), func(ctx context.Context) error {
				if p := via.process(); p.Exited() {
					return wait.Stop(fmt.Errorf("it has ended: %s", p.Tail()))
				}
				for _, s := range w.stores {
					if _, err := s.probe(ctx, via); err != nil {
						return fmt.Errorf("%s: %w", s.name, err)
					}
				}
				return nil
			})
		})
	}
	all.Wait()
	return errors.Join(failures...)
}
