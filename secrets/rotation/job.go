package rotation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

// stepTimeout limits a rotation, and separately the retirement of old credentials.
const stepTimeout = time.Minute

// errSuperseded ends a job that a user's write has made obsolete. It is not a failure.
var errSuperseded = fault.New(fault.Conflict, "the secret was deleted or its rotation settings changed during the rotation").
	WithHint("check the secret, then retry")

// job is the work on one secret. Only one job runs for a secret on a leader.
type job struct {
	*Runner
	ctx context.Context // ends with the term
	ref registry.Ref
	log *slog.Logger

	// began is the metadata when the job began, whose settings it uses, and latest the metadata after
	// its last write.
	began, latest *pb.Secret
	tenantUID     string
	database      *database
	endpoint      *endpoint

	// staged is set once the job's attempt is stored, so that it is retried after a failure.
	staged bool
	// repeated is set if the job's request has failed before, and that failure has been counted.
	repeated bool
	// overlapLimit is the end of the overlap period that the job's rotation was asked for, or zero.
	overlapLimit time.Time
	// staleFields names the fields of the new version that have a password in a connection string.
	staleFields []string
	// loginWarnings has the warnings about the PostgreSQL credential of the new version.
	loginWarnings []string
	// urgent is set if the job retires credentials without regard to the copies.
	urgent bool
	// undelivered is the reason why old credentials must stay valid for the copies, or nil.
	undelivered error
}

func (r *Runner) newJob(ctx context.Context, ref registry.Ref) *job {
	return &job{Runner: r, ctx: ctx, ref: ref, log: r.cfg.Log.With("tenant", ref.Tenant, "namespace", ref.Namespace, "secret", ref.Name)}
}

// load reads the current metadata of the secret.
func (j *job) load() error {
	ctx, cancel := context.WithTimeout(j.ctx, stepTimeout)
	defer cancel()
	if err := j.cfg.Store.CatchUp(ctx); err != nil {
		return err
	}
	v := j.cfg.View()
	if _, err := registry.ResourceKey(v, j.ref); err != nil {
		return err
	}
	s, ok := v.Secret(j.ref.NamespaceKey, j.ref.Name)
	if !ok {
		return j.ref.Missing(0)
	}
	tenant, _ := v.Tenant(j.ref.Tenant)
	j.began, j.latest, j.tenantUID = s.Message, s.Message, tenant.GetUid()
	if j.cfg.Paused && external(s.Message) {
		return fault.New(fault.Unsupported, "rotation with PostgreSQL or a webhook is suspended, because the leader has webhooks.paused").
			WithHint("unless this region is a copy for a drill, unset it on every node")
	}
	return store.Writable(s.Message)
}

func (j *job) close() {
	if j.database != nil {
		j.database.close(j.ctx)
	}
	if j.endpoint != nil {
		j.endpoint.transport.CloseIdleConnections()
	}
}

// runDue does the work that is due. It returns an error only if the status does not record it, or if
// this node is sealed.
func (j *job) runDue() error {
	defer j.close()
	if err := j.load(); err != nil {
		return err
	}
	var failure error
	if reached(workDue(j.began), time.Now()) {
		failure = j.attemptDue()
	}
	if err := j.conclude(failure); err != nil || !fault.Is(failure, fault.Sealed) {
		return err
	}
	return failure
}

func (j *job) attemptDue() (failure error) {
	if sealed := j.cfg.Sealed(j.ctx); sealed != nil { // the frequent retries must not fill the audit log
		return sealed
	}
	if reached(rotationDue(j.began), time.Now()) {
		failure = j.rotateScheduled()
	}
	return cmp.Or(failure, j.retire())
}

func (j *job) rotateScheduled() error {
	event := Event{Secret: j.ref, Method: "Rotation/Rotate", Verb: access.VerbPut, Reason: "scheduled rotation", Started: true}
	if id := j.began.GetStatus().GetRotation().GetPending(); id != "" {
		event.Reason = "continuation of rotation " + id
	}
	if err := j.audit(j.ctx, event); err != nil {
		return err
	}
	event.Started = false
	if event.Revision, event.Err = j.rotate(nil); event.Err == nil {
		event.Reason += fmt.Sprintf(": rotated to version %d", j.latest.GetStatus().GetVersion())
	}
	if err := j.audit(j.ctx, event); err != nil && j.ctx.Err() == nil {
		j.log.Warn("cannot record the result of a rotation in the audit log", "error", err)
	}
	return event.Err
}

func (j *job) runManual(req *Request) (*pb.RotateSecretResponse, error) {
	defer j.close()
	if err := j.load(); err != nil {
		return nil, err
	}
	switch {
	case req.ID != "" && slices.Contains(j.began.GetStatus().GetRotation().GetRequestIds(), req.ID):
		resp := &pb.RotateSecretResponse{Header: &pb.WriteHeader{Revision: j.cfg.View().At().Data, Duplicate: true}, Secret: j.began, Warnings: j.warnings()}
		if reached(retirementDue(j.began), time.Now()) && j.began.GetStatus().GetRotation().GetError() != "" {
			resp.Warnings = append(resp.Warnings, notRevoked+j.began.GetStatus().GetRotation().GetError())
		}
		return resp, nil
	case secretspec.Paused(j.began):
		return nil, fault.New(fault.Conflict, "the rotation of secret %q is paused, because its home has changed", j.ref.Name).
			WithHint("review the settings with `supercluster secret get %[1]s`, then run `supercluster secret resume %[1]s`", j.ref.Name)
	case j.began.GetRotation() == nil:
		return nil, fault.New(fault.Invalid, "secret %q has no rotation settings", j.ref.Name).WithHint(
			"for a random password, run `supercluster secret rotate %s --password password`; for PostgreSQL or a webhook, "+
				"add `rotation` to the secret with `supercluster apply`, as docs/guides/secret-rotation.md shows", j.ref.Name)
	case secretspec.Version(j.began, 0).GetState() == secretspec.Deleted:
		return nil, fault.New(fault.Conflict, "the current version of secret %q is deleted", j.ref.Name).
			WithHint("restore it with `supercluster secret undelete`, or write a version with `supercluster secret put`")
	}
	revision, err := j.rotate(req)
	if err != nil {
		if j.staged { // otherwise no retry would clear the error
			_ = j.conclude(err) // the caller learns of the failure
		}
		return nil, j.explain(err)
	}
	resp := &pb.RotateSecretResponse{Header: &pb.WriteHeader{Revision: revision}}
	if err := j.retire(); err != nil && !errors.Is(err, errSuperseded) {
		_ = j.conclude(err)
		resp.Warnings = []string{notRevoked + fault.TextOf(err)}
	}
	if j.urgent {
		resp.Warnings = append(resp.Warnings, j.lockoutWarnings()...)
	}
	resp.Secret, resp.Warnings = j.latest, append(resp.Warnings, j.warnings()...)
	return resp, nil
}

// explain adds to the error of a manual rotation what happens next.
func (j *job) explain(err error) error {
	e, ok := fault.As(err)
	if !ok || slices.Contains([]fault.Kind{fault.OutcomeUnknown, fault.Deadline, fault.Canceled}, e.Kind) || errors.Is(err, errSuperseded) {
		return err
	}
	explained := *e
	explained.Message = "cannot rotate the secret: " + e.Message
	switch {
	case j.staged && inPlace(j.began):
		explained.Message += "; the rotation will be retried, and the current password may not work until it succeeds"
	case j.staged:
		explained.Message += "; the current version is unchanged, and the rotation will be retried"
	case j.latest.GetStatus().GetRotation().GetPending() != "":
		explained.Message += "; an unfinished rotation continues with its own overlap period, but this request will not be retried"
	default:
		explained.Message += "; nothing was started and nothing will be retried, so repeat the request when the cause is fixed"
	}
	return &explained
}

// conclude records a failure, which may be nil, and brings the status up to date.
func (j *job) conclude(failure error) error {
	if j.ctx.Err() != nil {
		return j.ctx.Err()
	}
	if errors.Is(failure, errSuperseded) {
		failure = nil
	}
	sealed := fault.Is(failure, fault.Sealed)
	if sealed && fault.TextOf(failure) == j.latest.GetStatus().GetRotation().GetError() {
		failure = nil // it is recorded already
	}
	if failure != nil {
		j.log.Warn("the rotation of a secret failed", "error", fault.TextOf(failure))
	} else if !wakeTime(j.latest).Equal(atOnce) {
		return nil
	}
	_, err := j.update(j.ctx, record.Writer{}, func(d *store.Draft, status *pb.SecretRotationStatus) error {
		switch {
		case d.Secret.GetRotation() == nil:
			abandon(d)
			status.Error, status.Failures = "", 0
		case failure != nil:
			status.Error, status.Attempted = fault.TextOf(failure), timestamppb.New(d.Now)
			if sealed { // a backoff would outlast the cause, and delay the next leader too
				status.Failures = 1
			} else if !j.repeated || status.GetFailures() == 0 {
				status.Failures++
			}
		case obsoleteFailure(d.Secret):
			status.Error, status.Failures = "", 0
		}
		return nil
	})
	return err
}

// update changes the secret, provided that it has not been removed or replaced since the job began.
func (j *job) update(ctx context.Context, by record.Writer, edit func(*store.Draft, *pb.SecretRotationStatus) error) (revision uint64, err error) {
	m, res, err := j.cfg.Store.Update(ctx, store.Change{Ref: j.ref, Write: writeBy(by), AsHome: true, Edit: func(d *store.Draft) error {
		if !d.Exists || !j.isSame(d.Secret) {
			return errSuperseded
		}
		if d.Secret.Status.Rotation == nil {
			d.Secret.Status.Rotation = &pb.SecretRotationStatus{}
		}
		err := edit(d, d.Secret.Status.Rotation)
		d.Secret.Status.Rotation.Next = nextTime(d.Secret)
		return err
	}})
	if err == nil {
		j.latest = m
	}
	return res.Revision, err
}

// inspect calls read with the secret as of now, provided that it still has the job's settings. read
// may be called more than once.
func (j *job) inspect(ctx context.Context, read func(*store.Draft) error) error {
	_, _, err := j.cfg.Store.Update(ctx, store.Change{Ref: j.ref, Write: writeBy(record.Writer{}), Edit: func(d *store.Draft) error {
		if !d.Exists || !j.isSame(d.Secret) || !j.hasSameSettings(d.Secret) {
			return errSuperseded
		}
		return read(d)
	}})
	return err
}

func writeBy(by record.Writer) registry.Write {
	by.Time, by.Actor = time.Now().UnixNano(), cmp.Or(by.Actor, Actor)
	return registry.Write{Writer: by}
}

// isSame reports whether m is the secret that the job began with, and not a later one of its name.
func (j *job) isSame(m *pb.Secret) bool {
	status := m.GetStatus()
	return status.GetHome() == "" && status.GetSuccessor() == "" && proto.Equal(status.GetCreated(), j.began.GetStatus().GetCreated())
}

// hasSameSettings ignores the schedule and the overlap period, which do not affect a connection.
func (j *job) hasSameSettings(m *pb.Secret) bool {
	a, b := m.GetRotation(), j.began.GetRotation()
	return proto.Equal(a.GetPassword(), b.GetPassword()) && proto.Equal(a.GetKeyPair(), b.GetKeyPair()) &&
		proto.Equal(a.GetPostgres(), b.GetPostgres()) && proto.Equal(a.GetWebhook(), b.GetWebhook())
}

func (j *job) audit(ctx context.Context, e Event) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return j.cfg.Audit(ctx, e)
}

// auditRead records that the value of a secret is about to be used or sent.
func (j *job) auditRead(ctx context.Context, ref registry.Ref) error {
	return j.audit(ctx, Event{Secret: ref, Method: "Rotation/Reveal", Verb: access.VerbReveal, Reason: "rotation of " + j.ref.Name})
}

// referenced returns the fields of the current version of another secret in the namespace. Those named must have text.
func (j *job) referenced(ctx context.Context, setting, name string, fields ...string) (map[string]string, error) {
	ref := registry.RefTo(record.KindSecret, j.ref.Tenant, j.ref.Namespace, name)
	value, _, err := j.cfg.Store.Read(ctx, j.cfg.View(), ref, 0)
	if fault.Is(err, fault.NotFound) {
		return nil, failed("cannot read %s: %s", setting, fault.TextOf(err))
	}
	if err != nil {
		return nil, err
	}
	values := value.GetFields()
	for _, field := range fields {
		if values[field] == "" {
			return nil, failed("secret %q, which is the %s, has no text in the field %q", name, setting, field)
		}
	}
	return values, j.auditRead(ctx, ref)
}

// failed returns the error for a problem with an external system or its settings. The kind is one
// that clients do not retry.
func failed(format string, args ...any) *fault.Error {
	return fault.New(fault.Conflict, format, args...)
}
