package replica

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
	"supercluster/registry/valid"
	"supercluster/secrets/store"
)

// A secret or copy changes its home in steps, each of which can be repeated:
//
//  1. status.successor is set, which makes a secret read-only. This requires no key.
//  2. A former home replaces its records with one that names the successor.
//  3. The versions that the new home lacks are set aside.
//  4. The secret becomes a copy from the new home.

// outdated reports whether an offer is from a former home that has not learned of its successor.
func (c *receiving) outdated(o *offer) bool {
	if c.homesOf(c.local).indexOf(o) >= 0 || homes(c.own.GetHomes()).indexOf(o) >= 0 {
		return true
	}
	return slices.ContainsFunc(c.claims, func(claim *offer) bool {
		i := claim.homes.indexOf(o)
		return i >= 0 && holding{claim.homes[:i+1], o.regions(), o.metadata.GetSuccessor()}.accepts(claim.homes, c.followed)
	})
}

// findHeir returns the offer of the region that has become the home of the local secret, or nil, and
// stores the successor. The problem describes a claim that is not accepted.
func (c *receiving) findHeir(ctx context.Context) (heir *offer, contested problem, err error) {
	if c.local == nil {
		return nil, problem{}, nil
	}
	status := c.local.GetStatus()
	held, last := holding{c.homesOf(c.local), namedRegions(c.local), status.GetSuccessor()}, c.own
	if c.home != nil {
		last = c.home.metadata
	}
	// The record of this region is ahead of the secret if healing has recovered it.
	released := samePeriod(held.homes.last(), homes(last.GetHomes()).last()) && regionIDText.MatchString(last.GetSuccessor())
	if released {
		held.successor = cmp.Or(held.successor, last.GetSuccessor())
	}
	for _, claim := range c.claims {
		switch _, theirs := held.homes.diverge(claim.homes); {
		case len(theirs) < 2:
		case !held.accepts(claim.homes, c.followed):
			contested = problemf(reasonContested, "region %q claims to be its home, but this region has not accepted that: "+
				"to accept it, run `supercluster secret follow %s --home %[1]s`", c.nameOf(claim), c.id.name)
		case heir == nil || claim.homes.indexOf(heir) >= 0 || claim.homeID() == held.successor && heir.homes.indexOf(claim) < 0:
			heir = claim
		}
	}
	for _, o := range c.substitutes(c.local, c.offers) {
		if heir == nil && o.homeID() == held.successor {
			heir = o
		}
		contested = cmp.Or(contested, problemf(reasonContested, "its home, region %q, is gone or was replaced, and it hides the secret of the same name from region %q: "+
			"to accept that one, run `supercluster secret follow %s --home %[2]s`", status.GetHome(), c.nameOf(o), c.id.name))
	}
	if heir != nil {
		held.successor, contested = heir.homeID(), problem{}
	}
	stop := len(c.local.GetRegions()) > 0 && (heir != nil || released && len(last.GetRecipients()) == 0)
	if stop || held.successor != status.GetSuccessor() {
		err = c.update(ctx, "its home changes", func(d *store.Draft) {
			if release(d.Secret, held.successor); stop {
				d.Secret.Regions, d.Secret.Status.Replicas = nil, nil
				d.Secret.Status.HomeRegions, d.Secret.Status.RestoreProblem = held.regions, ""
			}
		})
	}
	return heir, contested, err
}

// release makes a secret read-only, and pauses its rotation.
func release(m *pb.Secret, successor string) {
	m.Status.Successor = successor
	m.Rotation, m.Status.PausedRotation = nil, cmp.Or(m.GetRotation(), m.GetStatus().GetPausedRotation())
}

// unfollowed describes a secret whose successor does not send it.
func (c *receiving) unfollowed() problem {
	if c.local.GetStatus().GetSuccessor() == c.selfID() {
		return problemf(reasonDetached, "this region is its new home, but a restore has undone that or the handover is unfinished: if this remains while the "+
			"region is not fenced, read any newer versions in the other regions, then run `supercluster secret adopt %s`", c.id.name)
	}
	return problemf(reasonDetached, "its new home, region %q, does not send it to this region: add this region to its regions there",
		regionName(c.view, c.local.GetStatus().GetSuccessor()))
}

// followHeir turns the local secret into a copy from its new home.
func (c *receiving) followHeir(ctx context.Context, heir *offer) (problem, error) {
	copied := c.local.GetStatus().GetHomeId() != ""
	destroyed := len(heir.metadata.GetRecipients())+len(heir.metadata.GetWithdrawn()) == 0
	switch {
	case !heir.settled, !copied && len(c.own.GetRecipients()) > 0:
		return problem{}, errWaiting
	case heir.named:
		return c.follow(ctx, heir)
	case copied && (destroyed || listsWithdrawn(heir.metadata, c.cfg.Self[:])):
		if err := c.setAside(ctx, heir, c.unadopted(heir, nil)); err != nil {
			return problem{}, err
		}
		return c.follow(ctx, heir)
	}
	return c.unfollowed(), nil
}

// unadopted returns the local versions whose values the new home has never had. m is its metadata, or nil.
func (c *receiving) unadopted(heir *offer, m *pb.Secret) (all []*pb.SecretVersion) {
	ours, theirs := c.homesOf(c.local).diverge(heir.homes)
	if len(ours) == 0 {
		return c.lostBy(heir, m)
	}
	adoptions := slices.Concat(ours[1:], theirs[1:])
	for _, v := range c.local.GetStatus().GetVersions() {
		active, there := v.GetState() == secretspec.Active, sameVersion(m, v)
		switch {
		case v.GetState() == secretspec.Destroyed, !active && c.local.GetStatus().GetHomeId() != "": // there is no value
		case !active, there == nil && wouldRetain(m, c.local, v), slices.ContainsFunc(adoptions, func(p *pb.SecretHome) bool {
			if there != nil { // an adoption destroys the versions that the copy has no value for
				return proto.Equal(there.GetDeleted(), p.GetSince())
			}
			return v.GetVersion() > p.GetVersion() || v.GetCreated().AsTime().After(p.GetVersionCreated().AsTime())
		}):
			all = append(all, v)
		}
	}
	return all
}

// wouldRetain reports whether max_versions lets the new home keep a local version. If it lacks such a version,
// it has adopted an incomplete copy.
func wouldRetain(m, local *pb.Secret, v *pb.SecretVersion) bool {
	room := int(cmp.Or(m.GetMaxVersions(), secretspec.DefaultMaxVersions))
	for _, other := range m.GetStatus().GetVersions() {
		if other.GetVersion() > v.GetVersion() {
			room--
		}
	}
	return m != nil && room > 0 && proto.Equal(m.GetStatus().GetCreated(), local.GetStatus().GetCreated())
}

// supersededName returns the name for the versions that are set aside from a period. It extends the name
// of the secret, so that the same rules for prefixes apply.
func supersededName(name string, p *pb.SecretHome) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %s %d", name, p.GetRegionId(), p.GetSince().AsTime().UnixNano()))
	suffix := fmt.Sprintf(".superseded-%x", sum[:4])
	return strings.ToValidUTF8(name[:min(len(name), valid.MaxConfigName-len(suffix))], "") + suffix
}

// setAside copies versions that the home lacks to another secret, one in each transaction.
func (c *receiving) setAside(ctx context.Context, heir *offer, versions []*pb.SecretVersion) error {
	ref := c.ref
	ref.Name = supersededName(c.id.name, c.homesOf(c.local).last())
	for _, v := range versions {
		var value *pb.SecretValue
		if _, _, err := c.cfg.Store.Update(ctx, store.Change{Ref: c.ref, Edit: func(d *store.Draft) (err error) {
			if sameVersion(d.Secret, v) == nil {
				return errChanged
			}
			value, err = d.Value(ctx, v.GetVersion())
			return err
		}}); err != nil {
			return err
		}
		if _, _, err := c.cfg.Store.Update(ctx, store.Change{Ref: ref, Write: write("superseded by region " + c.nameOf(heir)), Edit: func(d *store.Draft) error {
			d.Secret.VaultMount = c.local.GetVaultMount()
			return keepVersion(d, c.id.name, v, value)
		}}); err != nil {
			return err
		}
	}
	return nil
}

func keepVersion(d *store.Draft, from string, v *pb.SecretVersion, value *pb.SecretValue) error {
	status := d.Secret.GetStatus()
	switch {
	case d.Exists && status.GetSupersededFrom() != from:
		return fault.New(fault.Exists, "cannot set versions aside, because secret %q exists", d.Secret.GetName())
	case slices.ContainsFunc(status.GetVersions(), func(have *pb.SecretVersion) bool { return proto.Equal(have.GetCreated(), v.GetCreated()) }):
		return nil
	}
	kept := proto.CloneOf(v)
	kept.Version = max(v.GetVersion(), status.GetVersion()+1)
	status.Version, status.Versions, status.Fields = kept.GetVersion(), append(status.Versions, kept), secretspec.FieldNames(value)
	d.Secret.MaxVersions, status.SupersededFrom = secretspec.MaxVersions, from
	d.SetValue(kept.GetVersion(), value)
	return nil
}
