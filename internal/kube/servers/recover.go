package servers

import (
	"cmp"
	"context"
	"errors"
	"os"

	"supercluster/internal/atomicfile"
	"supercluster/internal/fault"
)

// requestRecovery abandons the history of this volume. The supervisors of all pods then act on the record.
func (s *supervisor) requestRecovery(ctx context.Context) error {
	id, err := s.volume.identity()
	switch {
	case err != nil:
		return err
	case id == nil || !id.Started || id.Removed || s.isReplica():
		return fault.New(fault.Conflict, "%s does not have the data of a voter", s.pod).WithHint("use another pod, or restore a backup; see " + guide)
	case s.anyServer(ctx) != "":
		return fault.New(fault.Conflict, "the region has a leader, and replaces lost volumes automatically")
	}
	r, err := s.editRecord(ctx, func(r *record) { r.Abandoned[id.history()] = cmp.Or(r.Abandoned[id.history()], s.pod) })
	if err == nil && r.Abandoned[id.history()] != s.pod {
		return fault.New(fault.Conflict, "the region is already being rebuilt from %s", r.Abandoned[id.history()]).WithHint("see " + guide)
	}
	return err
}

// saveForRecovery backs up the stopped server. If that fails, it withdraws the request, so that another pod can be chosen.
func (s *supervisor) saveForRecovery(ctx context.Context, id *identity) error {
	partial := s.volume.recoveryFile() + ".partial"
	file, err := os.OpenFile(partial, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err == nil {
		err = s.cli(ctx, "", file, "backup", "create", "--level", "local", "--data-dir", string(s.volume), "--out", "-")
		err = errors.Join(err, file.Sync(), file.Close())
	}
	if err == nil {
		return atomicfile.Rename(partial, s.volume.recoveryFile())
	}
	_, withdrawn := s.editRecord(ctx, func(r *record) { delete(r.Abandoned, id.history()) })
	return errors.Join(err, withdrawn, os.RemoveAll(partial))
}
