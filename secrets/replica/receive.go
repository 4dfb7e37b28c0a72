package replica

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

const keepHint = "the copy is kept; run `supercluster secret adopt` to make it writable"

// receiving is one attempt to make the copy of a secret match what its home sends.
type receiving struct {
	*Runner
	id   secretID
	ref  registry.Ref
	view *registry.View
	// local is the secret of the name in this region, or nil.
	local *pb.Secret
	// collision lists the offers that local hides.
	collision problem
	offers
	// moving is set if this attempt makes local a copy from a new home.
	moving bool
	// keyErr is the reason why the mount of an offer is not known yet.
	keyErr error
}

// receive creates, updates or removes the copy of a secret.
func (r *Runner) receive(ctx context.Context, id secretID) (outcome, error) {
	c := &receiving{Runner: r, id: id, view: r.cfg.Views.View()}
	ref, m, _ := find(c.view, id)
	if c.ref = ref; m != nil {
		c.local = m.Message
	}
	homeID := c.local.GetStatus().GetHomeId()
	if err := state.Read(r.cfg.Region, func(rows state.Reader) (err error) {
		c.offers, err = c.placing(ctx, rows).readOffers(id, ref.Namespace, homeID)
		return err
	}); err != nil {
		return outcome{}, err
	}
	heir, contested, err := c.findHeir(ctx)
	named, home := slices.DeleteFunc(slices.Clone(c.named), c.outdated), cmp.Or(heir, c.home)
	if c.local == nil && len(named) > 0 {
		home = named[0]
	}
	c.noteCollisions(ctx, named, home)
	c.collision, c.moving = cmp.Or(contested, c.collision, c.shadowed(ctx)), heir != nil

	var found problem
	switch {
	case err != nil:
		return outcome{}, err
	case heir != nil:
		found, err = c.followHeir(ctx, heir)
	case c.local.GetStatus().GetSuccessor() != "" && (home == nil || givenUp(home.metadata)):
		found = c.unfollowed()
	case home != nil:
		found, err = c.follow(ctx, home)
		if c.local != nil && slices.Contains(*r.rejecting.Load(), home.origin.home) {
			found = cmp.Or(found, c.cutOff(home))
		}
	case homeID != "":
		found = problemf(reasonDetached, "region %q is no longer a peer: %s", c.local.GetStatus().GetHome(), keepHint)
	}
	if err != nil && !transient(err) {
		found = problemf(reasonUnstored, "the secret from region %q cannot be stored: %s", c.nameOf(home), cause(err))
	}
	out := outcome{
		copied: c.local.GetStatus().GetHomeId() != "", offered: len(c.named)+len(c.claims) > 0, claimed: c.claimed(),
		problem: cmp.Or(found, c.collision), elsewhere: strings.Join(c.elsewhere, "\x00"),
	}
	if out.notice = noticeOf(c.local); found.reason == reasonDetached && (home == nil || c.orphaned(c.local, c.offers)) {
		out.problem = cmp.Or(contested, found)
	}
	if !transient(err) {
		err = cmp.Or(err, c.report(ctx, out.problem))
	}
	return out, cmp.Or(err, c.keyErr)
}

func (c *receiving) nameOf(o *offer) string { return c.view.RegionLabel(o.alias, o.origin.home) }

func (c *receiving) cutOff(home *offer) problem {
	return problemf(reasonDetached, "region %q does not have the key of this region, or has removed it from its peers: %s", c.nameOf(home), keepHint)
}

// follow applies the offer of the home to the copy, which may not exist yet.
func (c *receiving) follow(ctx context.Context, home *offer) (problem, error) {
	// After a restore, a secret that is missing or older may have been lost, and not withdrawn.
	restored := c.local != nil && !c.moving && home.incarnation > c.local.GetStatus().GetHomeIncarnation()
	lost := problemf(reasonDetached, "region %q was restored from data that is older than this copy: %s", c.nameOf(home), keepHint)
	switch {
	case !home.settled:
		return problem{}, errWaiting
	case !home.named && restored && !c.withdrawnBy(home):
		if withdrawn, err := c.inBackupOf(home); err != nil || !withdrawn {
			return lost, err
		}
		fallthrough
	case !home.named:
		return problem{}, c.update(ctx, "withdrawn by its home", func(d *store.Draft) { d.Secret = nil })
	}
	if err := secretspec.Name("name", c.id.name); err != nil {
		return problem{}, err
	}
	entry := entryOf(home.metadata, c.cfg.Self)
	key, err := c.privateKey(ctx, home.metadata)
	if (fault.Is(err, fault.Sealed) || err == nil && !c.encryptedFor(key, home.metadata)) &&
		c.local != nil && !restored && !c.moving && len(entry.GetDataKey()) > 0 {
		err = cmp.Or(c.dropWithdrawn(ctx, home), err)
	}
	switch {
	case err != nil:
		return problem{}, err
	case c.encryptedFor(key, home.metadata):
	case c.moving:
		return problemf(reasonUnstored, "its new home, region %q, does not have the key of this region yet", c.nameOf(home)), nil
	case c.local == nil:
		return problem{}, nil // the home encrypts it when the key arrives
	default:
		return c.cutOff(home), nil
	}
	m := &pb.Secret{}
	if err := home.origin.open(home.metadata, 0, c.cfg.Self, key, m); err != nil {
		return problem{}, err
	}
	unreviewed := m.GetStatus().GetRestoreProblem() != ""
	if m, err = accept(m); err != nil {
		return problem{}, err
	}
	switch {
	case c.moving:
		err = c.setAside(ctx, home, c.unadopted(home, m))
	case restored && replacesLastCopy(m, c.local, unreviewed):
		return lost, c.dropDestroyed(ctx, home, m)
	case restored:
		err = c.setAside(ctx, home, c.lostBy(home, m))
	}
	if err != nil {
		return problem{}, err
	}
	found, err := c.copyVersions(ctx, home, m)
	if home.held() {
		found = cmp.Or(found, lost)
	}
	return found, err
}

// dropWithdrawn removes the values whose records are gone. It requires no key.
func (c *receiving) dropWithdrawn(ctx context.Context, home *offer) error {
	return c.update(ctx, "withdrawn by its home", func(d *store.Draft) {
		for _, v := range d.Secret.GetStatus().GetVersions() {
			if v.GetState() == secretspec.Active && !home.versions[v.GetVersion()] {
				d.Delete(v)
				d.SetValue(v.GetVersion(), nil)
			}
		}
	})
}

// copyVersions stores the metadata of the home and the values that the copy lacks, newest first, in as
// many transactions as their size requires.
func (c *receiving) copyVersions(ctx context.Context, home *offer, m *pb.Secret) (problem, error) {
	now, found := time.Now(), problem{}
	var lacking []*pb.SecretVersion
	for _, v := range slices.Backward(m.GetStatus().GetVersions()) {
		if v.GetAuthor() != "" {
			v.Author += "@" + c.nameOf(home)
		}
		if secretspec.State(v, now) != secretspec.Active {
			continue
		}
		if held := holds(c.local, v); (held || home.held()) && !home.versions[v.GetVersion()] {
			v.State = secretspec.Deleted // the home has removed the value, but could not write the metadata
		} else if !held {
			lacking = append(lacking, v)
		}
	}
	m.Tenant, m.Namespace, m.Name = c.ref.Tenant, c.ref.Namespace, c.ref.Name
	m.Status.Home, m.Status.HomeId, m.Status.HomeIncarnation = c.nameOf(home), home.homeID(), home.metadata.GetIncarnation()
	m.Status.ReplicationProblem = c.local.GetStatus().GetReplicationProblem()
	m.Status.Homes, m.Status.HomeRegions = home.homes, home.regions()
	if samePeriod(c.homesOf(m).last(), c.homesOf(c.local).last()) {
		m.Status.Successor = c.local.GetStatus().GetSuccessor()
	}

	values, size := map[uint64]*pb.SecretValue{}, 0
	var failure error
	for _, v := range lacking {
		value, err := c.value(ctx, home, v)
		if value == nil {
			failure = cmp.Or(failure, err)
			found = cmp.Or(found, problemf(reasonUnstored, "version %d has not arrived from region %q", v.GetVersion(), c.nameOf(home)))
			continue
		}
		if size += proto.Size(value); size > secretspec.MaxFieldBytes && len(values) > 0 {
			if err := c.store(ctx, m, values); err != nil {
				return problem{}, err
			}
			values, size = map[uint64]*pb.SecretValue{}, proto.Size(value)
		}
		values[v.GetVersion()] = value
	}
	if len(values) > 0 && found == (problem{}) && failure == nil {
		m.Status.ReplicationProblem = c.collision.text
	}
	return found, cmp.Or(c.store(ctx, m, values), failure)
}

// value decrypts a version. It returns nil if the home has not sent it to this region.
func (c *receiving) value(ctx context.Context, home *offer, v *pb.SecretVersion) (*pb.SecretValue, error) {
	rec, err := c.version(ctx, home.id, home.alias, v.GetVersion())
	if err != nil || !proto.Equal(rec.GetCreated(), v.GetCreated()) {
		return nil, err
	}
	key, err := c.privateKey(ctx, rec)
	if err != nil || !c.encryptedFor(key, rec) {
		return nil, err
	}
	value := &pb.SecretValue{}
	if err := home.origin.open(rec, v.GetVersion(), c.cfg.Self, key, value); err != nil {
		return nil, err
	}
	if secretspec.CheckValue(value) != nil { // its error can quote a field name
		return nil, errUnreadable
	}
	return value, nil
}

// store writes the metadata of the home with some values. If the values cannot be stored, for example
// because of a quota, it still applies the rest, which may withdraw versions.
func (c *receiving) store(ctx context.Context, home *pb.Secret, values map[uint64]*pb.SecretValue) error {
	next := merge(c.local, home, values, time.Now())
	if next == nil || c.moving && secretspec.Version(home, 0) != nil && sameVersion(next, secretspec.Version(home, 0)) == nil {
		return nil
	}
	if secretspec.Fit(next); len(values) == 0 && proto.Equal(next, c.local) {
		return nil
	}
	added := int64(0)
	err := c.update(ctx, "copied from its home", func(d *store.Draft) {
		for _, v := range d.Secret.GetStatus().GetVersions() {
			if now := secretspec.Version(next, v.GetVersion()); now.GetState() != secretspec.Active && !proto.Equal(now, v) {
				d.SetValue(v.GetVersion(), nil)
			}
		}
		if c.moving {
			d.SetValue(store.Staged, nil)
		}
		added, d.Secret = 0, proto.CloneOf(next)
		for number, value := range values {
			if secretspec.Version(next, number).GetState() == secretspec.Active {
				added++
				d.SetValue(number, value)
			}
		}
	})
	switch {
	case err == nil:
		c.metrics.versions.Add(ctx, added, directionReceived)
	case !transient(err) && len(values) > 0:
		rest := proto.CloneOf(home)
		rest.Status.ReplicationProblem = c.local.GetStatus().GetReplicationProblem()
		_ = c.store(ctx, rest, nil) // the next attempt repeats it
	}
	return err
}

// report stores a problem in the status of the local secret, if there is one.
func (c *receiving) report(ctx context.Context, p problem) error {
	if c.local == nil || c.local.GetStatus().GetReplicationProblem() == p.text {
		return nil
	}
	return c.update(ctx, "update the status of replication", func(d *store.Draft) { d.Secret.Status.ReplicationProblem = p.text })
}

// update changes the local secret, unless something else has changed it during this attempt.
func (c *receiving) update(ctx context.Context, message string, edit func(d *store.Draft)) error {
	m, _, err := c.cfg.Store.Update(ctx, store.Change{Ref: c.ref, Write: write(message), Edit: func(d *store.Draft) error {
		tenant, namespace, _ := d.View.NamespaceIDs(c.ref.Tenant, c.ref.Namespace)
		if tenant != c.id.tenant || namespace != c.id.namespace || d.Exists != (c.local != nil) || d.Exists && !proto.Equal(d.Secret, c.local) {
			return errChanged
		}
		edit(d)
		return nil
	}})
	if err != nil {
		return err
	}
	if c.local = m; m != nil {
		m.Meta = nil // as in the view
	}
	return nil
}
