package servers

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
)

// requestRecovery abandons the history of this volume. The supervisors of all pods then act on the record.
func (s *supervisor) requestRecovery(ctx context.Context, force bool) error {
	id, err := s.volume.identity()
	switch {
	case err != nil:
		return err
	case id == nil || !id.Started || id.Removed || s.isReplica():
		return fault.New(fault.Conflict, "%s does not have the data of a voter", s.pod).WithHint("use another pod, or restore a backup; see " + guide)
	case s.anyServer(ctx) != "":
		return fault.New(fault.Conflict, "the region has a leader, and replaces lost volumes automatically")
	}
	var refusal error
	_, err = s.editRecord(ctx, func(r *record) {
		if !force {
			refusal = s.checkLoss(r, id)
		}
		if refusal == nil {
			r.Abandoned[id.history()], r.Rebuilder = s.pod, s.pod
		}
	})
	return cmp.Or(err, refusal)
}

// checkLoss requires evidence that no majority exists. That this pod reaches none may be due to a partition.
func (s *supervisor) checkLoss(r *record, id *identity) error {
	if other := r.Abandoned[id.history()]; other != "" && other != s.pod {
		return fault.New(fault.Conflict, "the region is already being rebuilt from %s", other).WithHint("if that has failed, delete its claim and pod, and add --force")
	}
	var remaining []string
	for _, m := range id.Roster.Voters() {
		if id.Roster.Has(m.Replica) && !slices.Contains(r.Empty, m.Name) {
			remaining = append(remaining, m.Name)
		}
	}
	if 2*len(remaining) > len(id.Roster.Voters()) {
		return fault.New(fault.Conflict, "%v may still have their data, and are a majority", remaining).
			WithHint("start the pods whose volumes are lost with new claims, or make sure that they are not running and add --force")
	}
	return nil
}

// prepareRefounding lists all voters in the configuration if every volume is empty. The servers then start without --bootstrap,
// and found the region again once its peers have proved that it existed.
func (s *supervisor) prepareRefounding(ctx context.Context) error {
	size, err := s.api.size(ctx, s.release)
	if err != nil {
		return err
	}
	replicas, err := s.api.size(ctx, s.replicaSet())
	if err != nil {
		return err
	}
	voters, lost := podNames(s.release, max(size, minVoters)), false
	_, err = s.editRecord(ctx, func(r *record) {
		hasData := func(pod string) bool { return !slices.Contains(r.Empty, pod) }
		if lost = !slices.ContainsFunc(slices.Concat(voters, podNames(s.replicaSet(), replicas)), hasData); lost {
			r.Abandoned, r.Rebuilder = nil, "" // the new history has the name of the first one
		}
	})
	if err != nil || !lost {
		return cmp.Or(err, errExists)
	}
	s.log.Info("all volumes are empty; the servers will recover the region from its peers")
	return s.writeConfig(s.file, voters...)
}

// finishRecovery restores the saved backup, unless another pod has taken over.
func (s *supervisor) finishRecovery(ctx context.Context) error {
	r, err := s.editRecord(ctx, func(*record) {})
	if err != nil {
		return err
	}
	if r.Rebuilder == s.pod {
		return s.restoreFrom(ctx, s.volume.recoveryFile())
	}
	via := s.anyServer(ctx)
	if via == "" {
		return errors.New("another pod is rebuilding the region")
	}
	// The directory holds at most an unfinished restore.
	if err := errors.Join(os.RemoveAll(s.volume.base()), s.volume.markUsed()); err != nil {
		return err
	}
	return s.join(ctx, via)
}

// saveForRecovery backs up the stopped server. If that fails, it withdraws the request, so that another pod can be chosen.
func (s *supervisor) saveForRecovery(ctx context.Context, id *identity) error {
	partial := s.volume.recoveryFile() + ".partial"
	file, err := os.OpenFile(partial, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err == nil {
		// The file stays on the volume that has the same data unencrypted, and a recovery must not depend on a KMS.
		err = s.cli(ctx, "", file, "backup", "create", "--level", "local", "--plaintext", "--data-dir", s.volume.dir(), "--out", "-")
		err = errors.Join(err, file.Sync(), file.Close())
	}
	if err == nil {
		return atomicfile.Rename(partial, s.volume.recoveryFile())
	}
	_, withdrawn := s.editRecord(ctx, func(r *record) {
		if r.Abandoned[id.history()] == s.pod {
			delete(r.Abandoned, id.history())
		}
	})
	return errors.Join(err, withdrawn, os.RemoveAll(partial))
}
