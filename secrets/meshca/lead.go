package meshca

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

const (
	// The leader takes a step after each change. The pause between steps then grows within these limits.
	minPause, maxPause = 50 * time.Millisecond, 5 * time.Second
	stepWithin         = 15 * time.Second
	// Workloads with certificate files get a tenth of a leaf's lifetime to load a new root, within these limits.
	minSettling, maxSettling = 2 * time.Second, 15 * time.Second
)

// term is what the leader remembers between steps. A new leader can start without it.
type term struct {
	*Authority
	// confirmed is the time since which everyone has had the roots with the number sequence.
	confirmed time.Time
	sequence  uint64
}

// lead takes steps while this node is the leader, until ctx ends.
func (a *Authority) lead(ctx context.Context) {
	t, pause, reported := &term{Authority: a}, minPause, ""
	for ctx.Err() == nil {
		changed := a.TrustChanged()
		leads, elected := a.cfg.Region.Leads()
		if leads {
			limited, cancel := context.WithTimeout(ctx, stepWithin)
			err := t.step(limited)
			cancel()
			if err == nil {
				reported = ""
			} else if ctx.Err() == nil && !fault.KindOf(err).Retryable() && err.Error() != reported {
				reported = err.Error()
				a.cfg.Log.Warn("cannot maintain the workload CA; retrying", "error", err)
			}
		}
		timer := time.NewTimer(pause)
		select {
		case <-ctx.Done():
		case <-elected:
			t, pause = &term{Authority: a}, minPause
		case <-changed:
			pause = minPause
		case <-timer.C:
			pause = min(pause+pause/8, maxPause)
		}
		timer.Stop()
	}
}

func (t *term) step(ctx context.Context) error {
	s := t.current.Load()
	if t.recovered(s.ca) != nil {
		var err error
		if s, err = t.update(ctx, automatic, func(*pb.StoredMeshCA, time.Time) error { return nil }); err != nil {
			return err
		}
	}
	if s.trust == nil {
		return nil
	}
	want := t.document(s)
	var found findings
	if unsettled(s.ca) || !maps.Equal(want.GetAcknowledged(), s.document.GetAcknowledged()) {
		found = t.survey(ctx, s)
	}
	return errors.Join(t.announce(ctx, s, want, found), t.advance(ctx, s, found), t.renew(ctx))
}

// unsettled reports whether someone may lack a root that signs, or is about to.
func unsettled(ca *pb.StoredMeshCA) bool {
	return inState(ca, published) != nil || inState(ca, active).GetUnconfirmed()
}

// document returns the part of the region document for the case that all proxies have all roots.
func (t *term) document(s *snapshot) *pb.MeshTrust {
	doc := &pb.MeshTrust{Sequence: s.ca.GetSequence(), Tenants: s.tenants, Acknowledged: map[string]uint64{}}
	doc.Domains = slices.DeleteFunc(ownDomains(s.ca), func(d *pb.TrustDomain) bool { return !strings.HasPrefix(d.GetName(), t.cfg.RegionID+".") })
	for _, p := range s.peers {
		if len(p.domains) > 0 && p.problem == "" {
			doc.Acknowledged[p.id] = p.mesh().GetSequence()
		}
	}
	return doc
}

// announce tells peers the roots of this region, and which of theirs its proxies have.
func (t *term) announce(ctx context.Context, s *snapshot, want *pb.MeshTrust, found findings) error {
	if t.cfg.Publish == nil || len(s.peers) == 0 && s.document == nil {
		return nil
	}
	for region := range want.GetAcknowledged() {
		if len(found.Missing[region]) > 0 {
			want.Acknowledged[region] = s.document.GetAcknowledged()[region]
		}
	}
	if proto.Equal(want, s.document) {
		return nil
	}
	return t.cfg.Publish(ctx, want)
}

// advance activates the published certificate once it is valid, and safe or overdue.
func (t *term) advance(ctx context.Context, s *snapshot, found findings) error {
	if !unsettled(s.ca) || time.Now().Before(validFrom(inState(s.ca, published))) {
		return nil
	}
	missing := t.waitingFor(s, found)
	if len(missing) == 0 && t.sequence != s.ca.GetSequence() {
		t.confirmed, t.sequence = time.Now(), s.ca.GetSequence()
	}
	settled := len(missing) == 0 && time.Since(t.confirmed) >= min(max(t.cfg.LeafTTL/10, minSettling), maxSettling)
	overdue := inState(s.ca, published) != nil && !time.Now().Before(deadline(s.ca))
	if !settled && !overdue {
		return nil
	}
	_, err := t.update(ctx, automatic, func(ca *pb.StoredMeshCA, now time.Time) error {
		switch {
		case ca.GetSequence() != s.ca.GetSequence(): // the survey was about other roots
		case inState(ca, published) != nil:
			activate(ca, len(missing) == 0, now)
		case settled:
			inState(ca, active).Unconfirmed = false
		}
		return nil
	})
	if err == nil && len(missing) > 0 {
		t.cfg.Log.Warn("the new workload CA became active at its deadline; calls fail where its root is missing", "missing", missing)
	}
	return err
}

// renew removes the roots that are no longer needed, and starts a rotation if one is due.
func (t *term) renew(ctx context.Context) error {
	change := func(ca *pb.StoredMeshCA, now time.Time) error {
		remove(ca, func(d *pb.Authority) bool { return obsolete(d, now) })
		return nil
	}
	ca, now := t.current.Load().ca, time.Now()
	if due, _ := t.due(ctx, ca, now); due != "" {
		change = func(ca *pb.StoredMeshCA, now time.Time) error { return t.replace(ctx, ca, now) }
	} else if !slices.ContainsFunc(ca.GetAuthorities(), func(s *pb.StoredAuthority) bool { return obsolete(s.GetAuthority(), now) }) {
		return nil
	}
	_, err := t.update(ctx, automatic, change)
	return err
}

// due returns the reason why the active certificate must be replaced, and whether it can still sign.
func (t *term) due(ctx context.Context, ca *pb.StoredMeshCA, now time.Time) (reason string, signs bool) {
	s := inState(ca, active)
	if s == nil {
		return "", false
	}
	switch _, err := t.signerOf(ctx, s); {
	case errors.Is(err, errLostKey):
		return "its key is lost", false
	case !now.Before(expiry(s)):
		return "it has expired", false
	case now.Before(validFrom(s)):
		return "it is not valid yet", false
	case inState(ca, published) != nil && validFrom(inState(ca, published)).Before(expiry(s)):
		return "", true
	case !now.Before(nextRotation(s)):
		return "it expires soon", true
	case s.GetAuthority().GetTrustDomain() != t.domain(ca) && !s.GetAuthority().GetExternal():
		return "the trust domain of the region has changed", true
	default:
		return "", true
	}
}

func (t *term) replace(ctx context.Context, ca *pb.StoredMeshCA, now time.Time) error {
	reason, signs := t.due(ctx, ca, now)
	if reason == "" {
		return nil
	}
	if err := t.publishRoot(ctx, ca, now); err != nil {
		return err
	}
	if old := inState(ca, active).GetAuthority(); !signs || old.GetExternal() {
		t.cfg.Log.Warn("replacing the workload CA with a self-signed one", "id", old.GetId(), "reason", reason)
	}
	if !signs {
		activate(ca, false, now)
	}
	return nil
}
