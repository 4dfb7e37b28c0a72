package replica

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/valid"
)

// maxHomes limits the history of the homes of a secret.
const maxHomes = 16

// maxPrincipal limits the length of a principal in that history.
const maxPrincipal = 1024

var regionIDText = regexp.MustCompile(`^[0-9a-f]{32}$`)

// homes lists the periods in which regions have written a secret, oldest first. Two secrets are the same
// if they have a period in common.
type homes []*pb.SecretHome

func (r *Runner) selfID() string { return hex.EncodeToString(r.cfg.Self[:]) }

// homesOf returns the homes of a secret or copy in this region, or nothing for nil.
func (r *Runner) homesOf(m *pb.Secret) homes { return homesIn(r.cfg.Self, m) }

func homesIn(self [16]byte, m *pb.Secret) homes {
	status := m.GetStatus()
	home := status.GetHomeId()
	if home == "" {
		home = hex.EncodeToString(self[:])
	}
	if h := homes(status.GetHomes()); m == nil || h.last().GetRegionId() == home {
		return h
	}
	return homes{{RegionId: home, Since: status.GetCreated()}}
}

// announced returns the homes in the metadata record of a region, or nothing if they are missing or invalid.
func announced(metadata *pb.StoredSecretReplica, sender string) homes {
	h := homes(metadata.GetHomes())
	if len(h) > maxHomes || h.last().GetRegionId() != sender || slices.ContainsFunc(h, func(p *pb.SecretHome) bool {
		return !regionIDText.MatchString(p.GetRegionId()) || !validTimes(p.GetSince(), p.GetVersionCreated()) ||
			valid.Line("adopted_by", p.GetAdoptedBy(), maxPrincipal) != nil
	}) {
		return nil
	}
	return h
}

func (h homes) last() *pb.SecretHome {
	if len(h) == 0 {
		return nil
	}
	return h[len(h)-1]
}

func samePeriod(a, b *pb.SecretHome) bool {
	return a != nil && a.GetRegionId() == b.GetRegionId() && proto.Equal(a.GetSince(), b.GetSince())
}

// after returns the period that followed the last one of a former home, or nil.
func (h homes) after(region string) *pb.SecretHome {
	for i := len(h) - 2; i >= 0; i-- {
		if h[i].GetRegionId() == region {
			return h[i+1]
		}
	}
	return nil
}

// indexOf returns the index of the former period in which an offer was written, or -1.
func (h homes) indexOf(o *offer) int {
	return slices.IndexFunc(h[:max(len(h)-1, 0)], func(p *pb.SecretHome) bool {
		return samePeriod(p, o.homes.last()) || len(o.homes) == 0 && p.GetRegionId() == o.homeID()
	})
}

// diverge returns both histories from the last period that they have in common, or nothing.
func (h homes) diverge(other homes) (ours, theirs homes) {
	for i, p := range slices.Backward(h) {
		if j := slices.IndexFunc(other, func(q *pb.SecretHome) bool { return samePeriod(p, q) }); j >= 0 {
			return h[i:], other[j:]
		}
	}
	return nil, nil
}

// takeovers are the steps of `region adopt` that this region has carried out or followed for a tenant.
type takeovers []*pb.AdoptionStep

func readTakeovers(rows state.Reader, id secretID) (all takeovers, err error) {
	space, federated, err := state.ReadFederated(rows, id.tenant, id.namespace)
	if err != nil || !federated {
		return nil, err
	}
	prefix := fmt.Sprintf("%x/", space.Tenant)
	own := record.Range{Kind: record.KindPlacement, Scope: state.AliasSelf, From: prefix, To: record.PrefixEnd(prefix)}
	err = state.EachRecord(rows, own, 0, func(rec *record.Record) bool {
		if stored := (&pb.StoredAdoption{}); proto.Unmarshal(rec.Value, stored) == nil {
			all = append(all, slices.DeleteFunc(stored.GetSteps(), func(step *pb.AdoptionStep) bool {
				return step.GetKind() != pb.AdoptionStep_KIND_MAJORITY && step.GetKind() != pb.AdoptionStep_KIND_FORCED
			})...)
		}
		return true
	})
	return all, err
}

// permitted leaves out the takeovers of claimants that may not take over a tenant. The history of a placement
// comes from its new home, which can invent steps, and needs no permission if the former home agrees.
func (r *Runner) permitted(all takeovers, claims []*offer, tenant uint32) takeovers {
	return slices.DeleteFunc(all, func(step *pb.AdoptionStep) bool {
		return slices.ContainsFunc(claims, func(o *offer) bool {
			return bytes.Equal(step.GetHome(), o.origin.home[:]) && !r.cfg.Operator(o.origin.home, step.GetPrincipal(), tenant)
		})
	})
}

// withVoted adds the takeovers that are recorded in the claims themselves, if an operator of the tenant ran the last one.
func (r *Runner) withVoted(followed takeovers, claims []*offer, tenant uint32) takeovers {
	all := slices.Clip(followed)
	for _, o := range claims {
		by := o.homes.last().GetAdoptedBy()
		if voted := by != "" && r.cfg.Operator(o.origin.home, by, tenant); !voted && !followed.explain(o.homes[len(o.homes)-2:], nil) {
			continue
		}
		var since int64
		for i, p := range o.homes[1:] {
			from, _ := hex.DecodeString(o.homes[i].GetRegionId()) // announced has checked both IDs
			home, _ := hex.DecodeString(p.GetRegionId())
			// The step covers exactly this history, whatever the clocks of the regions show.
			if since = max(since, o.homes[i].GetSince().AsTime().UnixNano()); p.GetAdoptedBy() != "" {
				all = append(all, &pb.AdoptionStep{From: from, Home: home, Time: since + 1})
			}
		}
	}
	return all
}

// explain reports whether each change in a history was a takeover, except the one to agreed. A takeover
// does not cover the secrets that its former home has created or adopted since.
func (t takeovers) explain(h homes, agreed *pb.SecretHome) bool {
	var since int64
	for i := 1; i < len(h); i++ {
		since = max(since, h[i-1].GetSince().AsTime().UnixNano())
		if h[i] != agreed && !slices.ContainsFunc(t, func(step *pb.AdoptionStep) bool {
			return hex.EncodeToString(step.GetFrom()) == h[i-1].GetRegionId() && hex.EncodeToString(step.GetHome()) == h[i].GetRegionId() &&
				step.GetTime() > since
		}) {
			return false
		}
	}
	return true
}

// holding is what this region knows about a secret from its present home and from its own operators.
type holding struct {
	homes homes
	// regions has the IDs of the regions that the home has named.
	regions   []string
	successor string
}

// accepts reports whether the region that claims a history is the new home.
func (h holding) accepts(claimed homes, followed takeovers) bool {
	ours, theirs := h.homes.diverge(claimed)
	switch {
	case len(theirs) < 2:
		return false
	case h.successor == theirs.last().GetRegionId():
		return true
	case h.successor == theirs[1].GetRegionId():
		return followed.explain(theirs, theirs[1])
	case len(ours) > 1 && (ours[1].GetAdoptedBy() != "" || followed.explain(ours[:2], nil)): // competing takeovers
		return false
	}
	return slices.Contains(h.regions, theirs[1].GetRegionId()) && followed.explain(theirs, nil)
}

// namedRegions returns the IDs of the regions that the home of a secret or copy has named.
func namedRegions(m *pb.Secret) (all []string) {
	// A secret that was adopted from a copy can have outdated home_regions.
	if status := m.GetStatus(); status.GetHomeId() != "" || status.GetSuccessor() != "" {
		all = slices.Clone(status.GetHomeRegions())
	}
	for _, r := range m.GetStatus().GetReplicas() {
		all = append(all, r.GetRegionId())
	}
	return all
}
