package rotation

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

// credential is a login or password that has not been revoked. Several versions can hold the same
// one, after a rollback or a write of other fields.
type credential struct {
	// identity is the name of a login, or the password that was given to an endpoint.
	identity string
	versions []*pb.SecretVersion
	// value is that of the newest version. It is nil if the versions are destroyed.
	value *pb.SecretValue
	// rotationID is empty if a user wrote the credential.
	rotationID string
	// live is set if one of the versions has no end. Otherwise end is the latest.
	live bool
	end  time.Time

	outcome outcome
}

// outcome is what a retirement has done with a credential.
type outcome uint8

const (
	unchecked outcome = iota
	valid             // it works until its end, or indefinitely if it is live
	revoked
	foreign   // rotation does not control it
	postponed // it is left alone until the next attempt
)

func (c *credential) ended(now time.Time) bool { return !c.live && !c.end.After(now) }

// ledger is the state of the credentials of a secret, and the result of a retirement.
type ledger struct {
	version     uint64
	overlap     time.Duration
	credentials []*credential
	// current is the credential of the current version, or nil if that is not active.
	current   *credential
	pending   string
	abandoned []string

	// discarded lists the abandoned rotations whose credentials are gone.
	discarded []string
	// cleanup is the time at which the external system next needs attention.
	cleanup time.Time
	// waits is set if a credential is left valid because copies may serve it.
	waits bool
}

// readLedger groups the versions of the secret by their credentials.
func (j *job) readLedger(ctx context.Context) (l *ledger, err error) {
	err = j.inspect(ctx, func(d *store.Draft) error {
		status := d.Secret.GetStatus()
		l = &ledger{
			version: status.GetVersion(), overlap: d.Secret.GetRotation().GetOverlap().AsDuration(),
			pending: status.GetRotation().GetPending(), abandoned: status.GetRotation().GetAbandoned(),
		}
		for _, v := range status.GetVersions() {
			if v.GetValidUntil() != nil && !secretspec.Unrevoked(d.Secret, v) {
				continue
			}
			var value *pb.SecretValue
			if v.GetState() != secretspec.Destroyed {
				var err error
				if value, err = d.Value(ctx, v.GetVersion()); err != nil {
					return err
				}
			}
			c := l.add(identity(d.Secret, v, value), v, value)
			if v.GetVersion() == l.version && v.GetState() == secretspec.Active {
				l.current = c
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, c := range l.credentials {
		if j.undelivered != nil && !c.live && c.end.After(leakTime(j.latest)) {
			c.outcome, l.waits = postponed, true
		}
	}
	return l, nil
}

// identity identifies the credential of a version, whose value is nil if it is destroyed. It returns
// "" if the credential is not known.
func identity(m *pb.Secret, v *pb.SecretVersion, value *pb.SecretValue) string {
	r := m.GetRotation()
	switch pg := r.GetPostgres(); {
	case pg != nil && value == nil && v.GetRotated():
		return loginName(pg.GetRole(), v.GetRotationId())
	case pg != nil && value == nil && heldRolePassword(m, v):
		return pg.GetRole()
	case pg != nil:
		return cmp.Or(value.GetFields()[userField], value.GetFields()[usernameField])
	}
	whole, _ := proto.MarshalOptions{Deterministic: true}.Marshal(value) // it was decoded from this form
	return cmp.Or(value.GetFields()[r.GetWebhook().GetPassword().GetField()], string(whole))
}

// heldRolePassword reports whether a destroyed version that a user wrote had the password of the role
// itself. A version that is still to be revoked after a retirement has examined it has either that
// password or a generated login, and it cannot have a login that was generated after it.
func heldRolePassword(m *pb.Secret, v *pb.SecretVersion) bool {
	for _, w := range m.GetStatus().GetVersions() {
		if w.GetRotated() && secretspec.Unrevoked(m, w) {
			return secretspec.Unrevoked(m, v) && v.GetVersion() < w.GetVersion() && w.GetVersion() <= m.GetStatus().GetRotation().GetCheckedVersion()
		}
	}
	return false
}

// add adds a version to the credential with the same rotation ID or identity, and returns that.
func (l *ledger) add(identity string, v *pb.SecretVersion, value *pb.SecretValue) *credential {
	c := cmp.Or(l.installedBy(v.GetRotationId()), l.find(identity))
	if c == nil {
		c = &credential{}
		l.credentials = append(l.credentials, c)
	}
	c.identity = cmp.Or(c.identity, identity)
	c.versions, c.value, c.rotationID = append(c.versions, v), cmp.Or(value, c.value), cmp.Or(c.rotationID, v.GetRotationId())
	if v.GetValidUntil() == nil {
		c.live = true
	} else {
		c.end = later(c.end, v.GetValidUntil().AsTime())
	}
	return c
}

func (l *ledger) installedBy(id string) *credential {
	for _, c := range l.credentials {
		if id != "" && slices.ContainsFunc(c.versions, func(v *pb.SecretVersion) bool { return v.GetRotationId() == id }) {
			return c
		}
	}
	return nil
}

func (l *ledger) find(identity string) *credential {
	if i := slices.IndexFunc(l.credentials, func(c *credential) bool { return c.identity == identity }); i >= 0 && identity != "" {
		return l.credentials[i]
	}
	return nil
}

// retire brings the external system in line with the versions of the secret, if that is due. It
// records what it has achieved even if some of it fails.
func (j *job) retire() (err error) {
	if !reached(retirementDue(j.latest), time.Now()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(j.ctx, stepTimeout)
	defer cancel()
	defer func() { j.count(stepRetire, err) }()
	if err := j.awaitCopies(ctx); err != nil {
		return err
	}
	// Some work is due even without delivery. Above all, a login that is current again must lose its expiry.
	revoke := j.retireAtEndpoint
	if j.began.GetRotation().GetPostgres() != nil {
		revoke = j.retireLogins
	}
	l, failure := revoke(ctx)
	if l == nil {
		return failure
	}
	if l.waits {
		failure = cmp.Or(failure, j.undelivered)
	}
	for _, c := range l.credentials {
		if c.outcome == foreign && !c.end.IsZero() {
			j.log.Warn("rotation cannot revoke the credential of an old version; revoke it yourself", "version", c.versions[0].GetVersion())
		}
	}
	_, err = j.update(j.ctx, record.Writer{}, func(d *store.Draft, status *pb.SecretRotationStatus) error {
		for _, c := range l.credentials {
			c.record(d.Secret, l.version, d.Now)
		}
		status.Abandoned = slices.DeleteFunc(status.GetAbandoned(), func(id string) bool { return slices.Contains(l.discarded, id) })
		if failure == nil {
			status.CheckedVersion, status.Cleanup, status.Urgent = l.version, timestamp(l.cleanup), nil
			if !reached(rotationDue(d.Secret), d.Now) || !proto.Equal(status.GetLast(), j.began.GetStatus().GetRotation().GetLast()) {
				status.Error, status.Failures = "", 0
			}
		}
		return nil
	})
	return cmp.Or(failure, err)
}

// record writes the outcome to the versions of a credential. checked is the version that was current
// when the outcome was decided.
func (c *credential) record(m *pb.Secret, checked uint64, now time.Time) {
	for _, was := range c.versions {
		switch v := secretspec.Version(m, was.GetVersion()); {
		case v.GetValidUntil() == nil || was.GetValidUntil() == nil:
		case c.outcome == revoked:
			// The overlap period is over if the credential was found to be gone before its end.
			v.Retired, v.ValidUntil = true, timestamppb.New(lifecycle.Earliest(v.GetValidUntil().AsTime(), now))
		case c.outcome == foreign:
			v.RevokedBy = ""
		case c.outcome == unchecked || c.outcome == postponed || checked != m.GetStatus().GetVersion():
		case c.live:
			v.ValidUntil = nil // until the next rotation
		default:
			v.ValidUntil = timestamppb.New(c.end)
		}
	}
}
