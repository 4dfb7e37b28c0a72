package replica

import (
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

// Adopt turns a copy into an independent secret of this region. A copy has the values of active versions
// only, so the others become destroyed. It also takes back a secret that this region has given up.
func Adopt(d *store.Draft) error {
	status := d.Secret.GetStatus()
	if status.GetHomeId() == "" && status.GetSuccessor() == "" {
		return notACopy(d)
	}
	if self, ok := d.View.RegionAt(state.AliasSelf); ok && (len(status.GetHomes()) > 0 || status.GetSuccessor() != "") {
		status.Homes = homes{{RegionId: hex.EncodeToString(self.ID[:]), Since: timestamppb.New(d.Now)}}
	}
	status.Successor, status.HomeRegions, status.ReplicationProblem = "", nil, ""
	if status.GetHomeId() == "" {
		return nil
	}
	status.Home, status.HomeId, status.HomeIncarnation = "", "", 0
	status.PausedRotation, status.TenantBound = nil, false
	for _, v := range status.GetVersions() {
		if v.GetState() != secretspec.Active {
			d.Destroy(v)
		}
	}
	return nil
}

func notACopy(d *store.Draft) error {
	return fault.New(fault.Conflict, "secret %q is not a copy from another region", d.Secret.GetName())
}

// canChangeHomes works on a nil Runner.
func (r *Runner) canChangeHomes() error {
	if r == nil {
		return fault.New(fault.Unsupported, "changing the home of a secret requires a federated region").
			WithHint("use `supercluster secret adopt`")
	}
	return nil
}

// TakeOver makes this region the home of a copy, for its other regions and its former home. The rotation
// stays paused. It works on a nil Runner.
func (r *Runner) TakeOver(d *store.Draft, ref registry.Ref) error {
	status := d.Secret.GetStatus()
	lost := status.GetHomeId()
	if err := r.succeed(d, append([]string{lost}, status.GetHomeRegions()...)); err != nil {
		return err
	}
	tenant, namespace, _ := d.View.NamespaceIDs(ref.Tenant, ref.Namespace)
	return state.Read(r.cfg.Region, func(rows state.Reader) error {
		rec, _, err := state.Get(rows, secretspec.TakeoverKey(lost, tenant, namespace), 0)
		won, h := &pb.AdoptionStep{}, homes(status.GetHomes())
		if proto.Unmarshal(rec.Value, won) == nil && (takeovers{won}).explain(h[len(h)-2:], nil) {
			h.last().AdoptedBy = won.GetPrincipal()
		}
		return err
	})
}

// succeed makes this region the next home of a copy, and names those of some regions that are its peers.
func (r *Runner) succeed(d *store.Draft, regions []string) error {
	if err := r.canChangeHomes(); err != nil {
		return err
	}
	m, status := d.Secret, d.Secret.GetStatus()
	if status.GetHomeId() == "" {
		return notACopy(d)
	}
	former, rotation, bound := r.homesOf(m), status.GetPausedRotation(), status.GetTenantBound()
	if err := Adopt(d); err != nil {
		return err
	}
	status.PausedRotation, status.TenantBound = rotation, bound
	status.Homes = slices.Concat(former[max(0, len(former)+1-maxHomes):], homes{{
		RegionId: r.selfID(), Since: timestamppb.New(d.Now), Version: status.GetVersion(), VersionCreated: secretspec.Version(m, 0).GetCreated(),
	}})
	for _, v := range status.GetVersions() {
		if v.GetRotated() { // the schedule counts from it
			status.Rotation = &pb.SecretRotationStatus{Last: v.GetCreated()}
		}
	}
	for _, id := range regions {
		if peer, ok := d.View.RegionNamed(id); ok && !peer.IsLocal() {
			m.Regions = append(m.Regions, regionName(d.View, id))
		}
	}
	if err := secretspec.Check(m); err != nil {
		return err
	}
	return registry.PinSecretRegions(d.View, m)
}

// regionName returns the name of a region if that identifies it, and otherwise its ID.
func regionName(v *registry.View, id string) string {
	if peer, ok := v.RegionNamed(id); ok && v.CheckRegionName(peer.Name) == nil {
		if named, ok := v.RegionNamed(peer.Name); ok && named.ID == peer.ID {
			return peer.Name
		}
	}
	return id
}

// Follow accepts the claim of a region to be the home of a secret or copy. It works on a nil Runner.
func (r *Runner) Follow(d *store.Draft, ref registry.Ref, region string) error {
	if err := r.canChangeHomes(); err != nil {
		return err
	}
	peer, ok := d.View.RegionNamed(region)
	if !ok || peer.IsLocal() {
		return fault.Field("follow", "%q is not a peer of this region", region).WithHint("`supercluster region peer ls` lists the peers")
	}
	home := hex.EncodeToString(peer.ID[:])
	if home == d.Secret.GetStatus().GetHomeId() {
		return nil
	}
	tenant, namespace, _ := d.View.NamespaceIDs(ref.Tenant, ref.Namespace)
	return state.Read(r.cfg.Region, func(rows state.Reader) error {
		id := secretID{tenant, namespace, ref.Name, false}
		all, err := r.keyless(d.View, rows).readOffers(id, ref.Namespace, d.Secret.GetStatus().GetHomeId())
		if err != nil {
			return err
		}
		if slices.ContainsFunc(r.substitutes(d.Secret, all), func(o *offer) bool { return o.homeID() == home }) {
			release(d.Secret, home)
			return nil
		}
		held := holding{homes: r.homesOf(d.Secret), successor: home}
		i := slices.IndexFunc(all.claims, func(o *offer) bool { return held.accepts(o.homes, nil) })
		if i < 0 {
			return fault.New(fault.NotFound, "region %q has not taken over secret %q", region, ref.Name).WithHint("`supercluster secret get` shows which region claims it")
		}
		// A copy would return to a home whose takeover this region follows.
		after := holding{homes: all.claims[i].homes, regions: all.claims[i].regions()}
		if all.home != nil && !givenUp(all.home.metadata) && after.accepts(all.home.homes, all.followed) {
			return fault.New(fault.Conflict, "this region follows the takeover by region %q", d.Secret.GetStatus().GetHome()).WithHint("run the command in that region")
		}
		release(d.Secret, home)
		return nil
	})
}
