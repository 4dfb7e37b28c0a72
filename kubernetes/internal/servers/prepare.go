package servers

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
)

// errRestore marks a failed restore. The container exits with it, so that Kubernetes shows it and backs off.
var errRestore = errors.New("cannot restore the backup")

// prepare readies the volume and the configuration file, and returns further flags for the server. It can be repeated
// after an error or a crash at any point.
func (s *supervisor) prepare(ctx context.Context) ([]string, error) {
	id, err := s.volume.identity()
	if err == nil {
		err = s.writeConfig(s.file)
	}
	if err != nil {
		return nil, err
	}
	if id == nil {
		return s.prepareEmpty(ctx)
	}
	switch rebuilder := s.noteData(ctx, id); {
	case rebuilder == s.pod:
		err = s.saveForRecovery(ctx, id)
	case rebuilder == "" && !id.Removed:
		members := slices.AppendSeq(podNames(s.release, minVoters), maps.Keys(id.Founders))
		s.warn("cannot clean up the volume", s.volume.markUsed())
		return nil, s.writeConfig(s.file, members...)
	case s.anyServer(ctx) == "":
		err = errors.New("this volume belongs to a former member, and will join again when the region has a leader")
	}
	if err != nil {
		return nil, err
	}
	s.log.Info("moving the data of a former member aside", "to", s.volume.previous())
	if err := s.volume.setAside(); err != nil {
		return nil, err
	}
	return s.prepare(ctx)
}

func (s *supervisor) prepareEmpty(ctx context.Context) (flags []string, err error) {
	if _, err := os.Stat(s.volume.recoveryFile()); err == nil {
		return nil, s.finishRecovery(ctx)
	}
	if via := s.anyServer(ctx); via != "" {
		return nil, s.join(ctx, via)
	}
	if err := s.becomeFounder(ctx); errors.Is(err, errExists) && s.config.Federation.HostGroup && !s.isReplica() {
		return nil, s.prepareRefounding(ctx)
	} else if err != nil {
		return nil, err
	}
	if len(s.restore) > 0 {
		return nil, s.restoreFrom(ctx, s.restore...)
	}
	s.log.Info("creating the region")
	return []string{"--bootstrap"}, nil
}

// restoreFrom restores a region whose only member is this pod.
func (s *supervisor) restoreFrom(ctx context.Context, args ...string) error {
	s.log.Info("restoring the region from a backup, with this pod as its only member until the others join")
	if err := s.cli(ctx, "", os.Stdout, append([]string{"backup", "restore", "--config", s.file}, args...)...); err != nil {
		return fmt.Errorf("%w: %w", errRestore, err)
	}
	return nil
}

// anyServer returns a pod that can reach a leader, if there is one.
func (s *supervisor) anyServer(ctx context.Context) string {
	pods := s.serving(ctx, podNames(s.release, maxVoters))
	if len(pods) == 0 {
		return ""
	}
	return pods[rand.N(len(pods))]
}

// noteData records that the region exists. If the history of this volume is abandoned, it returns the pod that
// rebuilds the region. A server that has data must not depend on the Kubernetes API, so errors are only logged.
func (s *supervisor) noteData(ctx context.Context, id *identity) (rebuilder string) {
	r, err := s.editRecord(ctx, func(r *record) {
		r.Created, r.Founder = true, ""
		r.Empty = slices.DeleteFunc(r.Empty, func(pod string) bool { return pod == s.pod })
	})
	if err != nil {
		s.warn("cannot update the record of the region", err)
		return ""
	}
	return r.Abandoned[id.history()]
}
