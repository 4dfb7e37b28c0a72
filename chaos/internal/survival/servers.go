package survival

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"supercluster/chaos/drive"
)

// groupDir is the folder of a server's replicas in its data directory.
const groupDir = "group"

func (s *strike) kill(servers ...*server) (err error) {
	for _, one := range servers {
		err = errors.Join(err, one.process().Kill())
		s.note("%s: %v", one.Name(), one.process().Cmd.ProcessState)
	}
	return err
}

// restart starts servers, and waits until their ports are open.
func (s *strike) restart(ctx context.Context, servers ...*server) error {
	for _, one := range servers {
		if err := one.member.Restart(one.index); err != nil {
			return err
		}
	}
	return s.reconnect(ctx, servers)
}

// reconnect spares the clients the backoff of their connections.
func (s *strike) reconnect(ctx context.Context, servers []*server) error {
	return await(ctx, recoverWithin, "the servers to start", func(ctx context.Context) error {
		for _, one := range servers {
			one.Native.ResetConnectBackoff()
			one.Etcd.ResetConnectBackoff()
			if _, err := one.roster(ctx); err != nil {
				return fmt.Errorf("%w; its log ends: %s", err, one.process().Tail())
			}
		}
		return nil
	})
}

// whileDead kills a region, and starts it again after a function has run.
func (s *strike) whileDead(ctx context.Context, meanwhile func() error) error {
	if err := s.kill(s.hit.servers...); err != nil {
		return err
	}
	return errors.Join(meanwhile(), s.restart(ctx, s.hit.servers...))
}

func (s *strike) killRegion(ctx context.Context) error {
	return s.whileDead(ctx, func() error { return s.endure(ctx, s.outside(s.hit)) })
}

func (s *strike) stopRegion(ctx context.Context) error {
	var all sync.WaitGroup
	for _, p := range s.hit.Servers {
		all.Go(p.Stop)
	}
	all.Wait()
	return s.killRegion(ctx)
}

func (s *strike) pauseRegion(ctx context.Context) (err error) {
	for _, p := range s.hit.Servers {
		err = errors.Join(err, p.Pause())
	}
	if err == nil {
		s.note("the system showed the processes of %s as stopped", s.hit.Name)
		err = s.endure(ctx, s.outside(s.hit))
	}
	for _, p := range s.hit.Servers {
		err = errors.Join(err, p.Resume())
	}
	return err
}

// restoreRegion restores a region from an outdated backup. With `keep`, its servers still have their replicas of the group.
func (s *strike) restoreRegion(ctx context.Context) error {
	out := filepath.Join(s.fleet.Group.Dir, fmt.Sprintf("backup-%d", s.struck))
	if err := s.command(ctx, s.hit, "backup", "create", "--plaintext", "--out", out); err != nil {
		return err
	}
	files, err := filepath.Glob(filepath.Join(out, "*.scbackup"))
	if err != nil || len(files) != 1 {
		return errors.Join(err, fmt.Errorf("%d backups were made", len(files)))
	}
	drive.Pause(ctx, s.Duration.Duration())
	return s.replacing(ctx, s.hit.servers, func() error {
		return s.whileDead(ctx, func() error {
			s.hit.rebuilt.Store(true)
			for _, one := range s.hit.servers {
				if err := one.erase(s.Parameters["keep"] == 1); err != nil {
					return err
				}
				if err := s.command(ctx, s.hit, "backup", "restore", files[0], "--config", s.hit.Configs[one.index]); err != nil {
					return err
				}
			}
			return s.awaitWrites(ctx, resumeWithin, s.outside(s.hit))
		})
	})
}

func (s *server) erase(keepReplicas bool) error {
	entries, err := os.ReadDir(s.folder())
	for _, e := range entries {
		if e.Name() != groupDir || !keepReplicas {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.folder(), e.Name())))
		}
	}
	return err
}

func (s *strike) emptyRegion(ctx context.Context) error {
	return s.replacing(ctx, s.hit.servers, func() error {
		if err := errors.Join(s.kill(s.hit.servers...), s.hit.Erase()); err != nil {
			return err
		}
		s.hit.rebuilt.Store(true)
		if err := s.endure(ctx, s.outside(s.hit)); err != nil {
			return err
		}
		var flags []string
		if s.Duration%2 == 1 { // it was left in the unit files
			flags = []string{"--bootstrap"}
		}
		starting, cancel := context.WithTimeout(ctx, recoverWithin)
		defer cancel()
		if err := s.hit.StartAll(starting, flags...); err != nil {
			return err
		}
		return s.reconnect(ctx, s.hit.servers)
	})
}

// loseReplicas deletes the replica of one voter, or those of a whole region.
func (s *strike) loseReplicas(ctx context.Context) error {
	voter, _, err := s.voter(ctx)
	if err != nil {
		return err
	}
	servers := []*server{voter}
	if s.Parameters["whole"] == 1 {
		servers = s.hit.servers
	}
	return s.replacing(ctx, servers, func() error {
		err := s.kill(servers...)
		for _, one := range servers {
			err = errors.Join(err, os.RemoveAll(filepath.Join(one.folder(), groupDir)))
		}
		return errors.Join(err, s.endure(ctx, s.outside(s.hit)), s.restart(ctx, servers...))
	})
}

func (s *server) replicas() []string {
	all, _ := filepath.Glob(filepath.Join(s.folder(), groupDir, "*", "replica-*")) // the pattern is valid
	return all
}

// replacing runs a fault after which servers must join the group with new replicas.
func (s *strike) replacing(ctx context.Context, servers []*server, fault func() error) error {
	var before []string
	for _, one := range servers {
		before = append(before, one.replicas()...)
	}
	if err := fault(); err != nil {
		return err
	}
	err := await(ctx, recoverWithin, "new replicas", func(context.Context) error {
		for _, one := range servers {
			if now := one.replicas(); len(now) == 0 || slices.Contains(before, now[len(now)-1]) {
				return fmt.Errorf("%s has %v", one.Name(), now)
			}
		}
		return nil
	})
	if err == nil {
		s.note("%d replicas were replaced", len(servers))
	}
	return err
}

// voter returns a voter of the target, which is the leader if possible.
func (s *strike) voter(ctx context.Context) (*server, roster, error) {
	r, err := s.roster(ctx)
	for _, name := range append([]string{r.leader}, r.voters...) {
		if strings.HasPrefix(name, s.hit.Name+"/") {
			return s.server(name), r, err
		}
	}
	return nil, r, errors.Join(err, fmt.Errorf("%s has no voter", s.hit.Name))
}

// awaitPromotion waits until the standby votes.
func (s *strike) awaitPromotion(ctx context.Context, before roster) error {
	if len(before.standbys) == 0 {
		return errors.New("the group has no standby")
	}
	standby := s.server(before.standbys[0])
	return await(ctx, recoverWithin, "the promotion of "+standby.Name(), func(ctx context.Context) error {
		now, err := standby.roster(ctx)
		if err != nil || !slices.Contains(now.voters, standby.Name()) {
			return errors.Join(err, fmt.Errorf("the voters are %v", now.voters))
		}
		s.note("the voters changed from %v to %v", before.voters, now.voters)
		return nil
	})
}

func (s *strike) replaceVoter(ctx context.Context) error {
	voter, before, err := s.voter(ctx)
	if err != nil {
		return err
	}
	return errors.Join(s.kill(voter), s.awaitPromotion(ctx, before), s.endure(ctx, s.outside(s.hit)), s.restart(ctx, voter))
}

// regainSpare keeps a region away until the standby of another one votes in its place.
func (s *strike) regainSpare(ctx context.Context) error {
	before, err := s.roster(ctx)
	if err != nil {
		return err
	}
	meanwhile := func() error { return errors.Join(s.awaitPromotion(ctx, before), s.endure(ctx, s.outside(s.hit))) }
	if s.Parameters["cut"] == 1 {
		return s.inMinority(meanwhile)
	}
	return s.whileDead(ctx, meanwhile)
}
