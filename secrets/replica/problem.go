package replica

import (
	"context"
	"errors"
	"fmt"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

// The reasons for problems, as the metric has them.
const (
	reasonUnsent    = "unsent"
	reasonCollision = "collision"
	reasonDetached  = "detached"
	reasonUnstored  = "unstored"
	reasonRestored  = "restored"
	reasonContested = "contested"
	// reasonCertificate covers all problems of certificates.
	reasonCertificate = "certificate"
)

// The reasons for notices.
const (
	noticePaused     = "rotation-paused"
	noticeSuperseded = "superseded"
)

func noticeOf(m *pb.Secret) string {
	switch {
	case m.GetStatus().GetSupersededFrom() != "":
		return noticeSuperseded
	case secretspec.Paused(m):
		return noticePaused
	}
	return ""
}

var (
	errChanged = fault.New(fault.Conflict, "the secret was modified concurrently")
	errWaiting = fault.New(fault.Busy, "federation has not settled")
)

// problem is a lasting reason why a secret is not in step. The zero value means that there is none.
type problem struct{ reason, text string }

func problemf(reason, format string, args ...any) problem {
	return problem{reason, fmt.Sprintf(format, args...)}
}

// Problems reports the secrets that need an operator after a restore, a takeover or the removal of a peer. It
// counts them, because its readers may not be allowed to list secrets. It works on a nil Runner, and
// returns nothing unless this node leads.
func (r *Runner) Problems() (all []*pb.FederationProblem) {
	if r == nil {
		return nil
	}
	t := r.current.Load()
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range []struct{ reason, one, many string }{
		{reasonRestored, "secret differs from its copies since this region was restored", "secrets differ from their copies since this region was restored"},
		{reasonDetached, "copy of a secret no longer follows its home", "copies of secrets no longer follow their homes"},
		{reasonContested, "secret is claimed by a region that is not its home here", "secrets are claimed by regions that are not their homes here"},
		{noticePaused, "adopted secret is not rotated until you run `secret resume`", "adopted secrets are not rotated until you run `secret resume`"},
		{noticeSuperseded, "secret has versions set aside that its home lacks", "secrets have versions set aside that their homes lack"},
	} {
		n, text := t.problems[p.reason], p.many
		if n == 1 {
			text = p.one
		}
		if n > 0 {
			all = append(all, &pb.FederationProblem{
				Code: "secret-" + p.reason, Command: t.listCommand(p.reason), Summary: fmt.Sprintf("%d %s", n, text),
			})
		}
	}
	return append(all, t.certificateProblems()...)
}

// listCommand returns the command that names the secrets with a problem in the first namespace that
// has any. The caller holds the lock.
func (t *term) listCommand(reason string) (command string) {
	view := t.cfg.Views.View()
	for id, o := range t.tracked {
		if o.problem.reason != reason && o.notice != reason {
			continue
		}
		in, _ := view.NamespaceNamed(id.tenant, id.namespace)
		if next := fmt.Sprintf("supercluster secret list --deleted --tenant %s -n %s", in.Tenant, in.Namespace); command == "" || next < command {
			command = next
		}
	}
	return command
}

// transient reports whether an error is expected to pass without an operator.
func transient(err error) bool {
	if err == nil {
		return false
	}
	kind := fault.KindOf(err)
	return kind.Retryable() || kind == fault.Conflict || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// cause describes an error for the status of a secret. The text depends only on the kind of the error:
// one with the usage of a quota would change with every write of the status.
func cause(err error) string {
	switch kind := fault.KindOf(err); kind {
	case fault.Sealed:
		return "the leader of this region is sealed"
	case fault.Exhausted:
		return "the tenant has reached its quota, or a disk is full"
	case fault.Exists:
		return "another secret has the name for its superseded versions, which the log of the leader shows"
	case fault.Corrupt, fault.Invalid, fault.TooLarge:
		return "its data is damaged or invalid"
	default:
		return fmt.Sprintf("the log of the leader has an error of the kind %s", kind)
	}
}
