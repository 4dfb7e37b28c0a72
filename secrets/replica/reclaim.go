package replica

import (
	"bytes"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

// reclaim repeats a takeover or handover that a restore has undone, as the healed metadata record shows it.
// The secret is then compared with its copies like any other. It returns errChanged if it has written the secret.
func (s *sending) reclaim(ctx context.Context) error {
	if s.federation.Incarnation <= 1 || s.secret == nil || s.stored.metadata.GetSuccessor() != "" {
		return nil
	}
	status, recorded := s.secret.Message.GetStatus(), announced(s.stored.metadata, s.selfID())
	if ours, later := s.homesOf(s.secret.Message).diverge(recorded); status.GetHomeId() == "" || len(ours) != 1 || len(later) < 2 {
		return nil
	}
	// The record came from a peer, so it can remove regions but not add any.
	sentTo := (&offer{replicas: s.stored}).regions()
	regions := slices.DeleteFunc(append([]string{status.GetHomeId()}, status.GetHomeRegions()...), func(id string) bool { return !slices.Contains(sentTo, id) })
	_, _, err := s.cfg.Store.Update(ctx, store.Change{Ref: s.ref, Write: write("become the home again after a restore"), Edit: func(d *store.Draft) error {
		if !proto.Equal(d.Secret, s.secret.Message) {
			return errChanged
		}
		if err := s.succeed(d, regions); err != nil {
			return err
		}
		for _, v := range d.Secret.GetStatus().GetVersions() {
			if v.GetState() != sameVersion(s.secret.Message, v).GetState() {
				v.Deleted = recorded.last().GetSince() // see neverHad
			}
		}
		d.Secret.Status.Homes, d.Secret.Status.RestoreProblem = recorded, restoreProblem(d.Secret, []string{reclaimedNote})
		return nil
	}})
	if err != nil {
		return err
	}
	return errChanged
}

// neverHad reports whether a version of the home is destroyed only because the copy that it adopted had no value.
func (o *offer) neverHad(v *pb.SecretVersion) bool {
	return v.GetDeleted() != nil && proto.Equal(v.GetDeleted(), o.homes.last().GetSince())
}

// lostBy returns the active versions of the copy that a home lacks, although it has not removed them. m is its metadata.
func (c *receiving) lostBy(home *offer, m *pb.Secret) (all []*pb.SecretVersion) {
	recreated := !proto.Equal(m.GetStatus().GetCreated(), c.local.GetStatus().GetCreated())
	for _, v := range c.local.GetStatus().GetVersions() {
		there := sameVersion(m, v)
		if v.GetState() == secretspec.Active && (home.neverHad(there) || there == nil && (recreated || wouldRetain(m, c.local, v))) {
			all = append(all, v)
		}
	}
	return all
}

// orphaned reports whether a secret is a copy whose home is gone, has given it up or was taken over.
func (r *Runner) orphaned(m *pb.Secret, all offers) bool {
	switch home := all.home; {
	case m.GetStatus().GetHomeId() == "":
		return false
	case home == nil, givenUp(home.metadata), slices.Contains(*r.rejecting.Load(), home.origin.home):
		return true
	}
	return slices.ContainsFunc(all.followed, func(step *pb.AdoptionStep) bool {
		return bytes.Equal(step.GetFrom(), all.home.origin.home[:]) && step.GetTime() > r.homesOf(m).last().GetSince().AsTime().UnixNano()
	})
}

// substitutes returns the offers that an orphaned copy can follow although they do not share its history, which
// `secret adopt` starts again.
func (r *Runner) substitutes(m *pb.Secret, all offers) []*offer {
	if !r.orphaned(m, all) {
		return nil
	}
	held := r.homesOf(m)
	return slices.DeleteFunc(slices.Clone(all.named), func(o *offer) bool {
		common, _ := held.diverge(o.homes)
		return o == all.home || len(common) > 0 || held.indexOf(o) >= 0
	})
}
