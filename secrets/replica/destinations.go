package replica

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// destination is one of the regions of a secret.
type destination struct {
	recipient
	// obstacle is the setting that keeps the secret from the region, or empty.
	obstacle string
	// removed is set if the region is no longer a peer.
	removed bool
}

// destinations describes each of status.replicas. The namespace is nil if it is not federated.
func destinations(rows state.Reader, v *registry.View, id secretID, m *pb.Secret) (*record.FederatedNamespace, []destination, error) {
	space, federated, err := state.ReadFederated(rows, id.tenant, id.namespace)
	if err != nil {
		return nil, nil, err
	}
	if !federated {
		space = nil
	}
	var all []destination
	for _, status := range m.GetStatus().GetReplicas() {
		var d destination
		raw, _ := hex.DecodeString(status.GetRegionId()) // PinSecretRegions wrote it
		copy(d.id[:], raw)
		peer, known := v.RegionNamed(status.GetRegionId())
		switch {
		case !known:
			d.removed = true
			d.obstacle = fmt.Sprintf("region %s is no longer a peer: peer with it again, or remove it from the regions of the secret", status.GetRegionId())
			if _, replaced := v.RegionNamed(status.GetRegion()); replaced {
				d.obstacle += fmt.Sprintf("; the current %s is another region: to send it a copy, "+
					"run `supercluster secret put %s --regions LIST` without that name, and then with it", status.GetRegion(), m.GetName())
			}
		case space == nil:
			d.obstacle = fmt.Sprintf("namespace %q %s", m.GetNamespace(), notFederated)
		default:
			d.recipient = newRecipient(peer.ID, peer.Region.GetSecretsKey(), peer.Region.GetFormerSecretsKeys()...)
			if d.obstacle, err = obstacle(rows, id, space, peer); err != nil {
				return nil, nil, err
			}
		}
		all = append(all, d)
	}
	return space, all, nil
}

// obstacle returns the reason why a peer does not get the records of a secret, as far as this region
// knows.
func obstacle(rows state.Reader, id secretID, space *record.FederatedNamespace, peer *registry.RegionView) (string, error) {
	channels, err := state.Channels(rows)
	if err != nil {
		return "", err
	}
	for version := range uint64(2) {
		k := record.FeedKey{
			Tenant: space.Tenant, Namespace: space.Namespace, Kind: record.KindSecretReplica, Regional: true,
			Name: id.replicaKey(record.ScopeRegion, version).Name,
		}
		if len(channels) > 0 && !slices.ContainsFunc(channels, func(c record.Channel) bool {
			return c.Class == record.ClassConfig && c.MayHave(peer.ID) && c.Selector.Picks(&k)
		}) {
			return "no config channel carries the secret to the region: select `secret-replica` or `secret-replica:PREFIX` in a channel with that audience", nil
		}
	}
	remote, linked, err := state.LinkedTenant(rows, peer.Alias, id.tenant)
	if err != nil || !linked {
		return "", err
	}
	// The placement of a whole namespace exists in every region that has federated it.
	_, federated, err := state.Get(rows, record.Key{
		Shard: record.ShardSystem, Kind: record.KindPlacement, Scope: peer.Alias, Name: fmt.Sprintf("%x/%s/", remote, space.Namespace),
	}, 0)
	if err != nil || federated {
		return "", err
	}
	return fmt.Sprintf("the region has not federated namespace %q: run `supercluster namespace federate` there", space.Namespace), nil
}

// Warnings returns the reasons why a secret that has just been written does not reach its regions. It
// works on any node, and on a nil Runner.
func (r *Runner) Warnings(v *registry.View, m *pb.Secret) (warnings []string) {
	if r == nil || len(m.GetStatus().GetReplicas()) == 0 {
		return nil
	}
	tenant, namespace, _ := v.NamespaceIDs(m.GetTenant(), m.GetNamespace())
	var all []destination
	if err := state.Read(r.cfg.Region, func(rows state.Reader) (err error) {
		_, all, err = destinations(rows, v, secretID{tenant, namespace, m.GetName(), false}, m)
		return err
	}); err != nil {
		return []string{fmt.Sprintf("cannot determine whether the secret reaches its regions: %v", err)}
	}
	for i, status := range m.GetStatus().GetReplicas() {
		reported := ""
		if all[i].key == nil && awaitsKey(status.GetError()) { // the first write only asks for the key
			reported = noKey
		}
		if why := cmp.Or(all[i].obstacle, reported); why != "" {
			warnings = append(warnings, fmt.Sprintf("the secret does not reach region %q: %s", status.GetRegion(), why))
		}
		if now, ok := v.RegionNamed(status.GetRegion()); ok && now.ID != all[i].id {
			warnings = append(warnings, fmt.Sprintf("the name %q now belongs to region %x, which does not receive the secret: "+
				"to send it there, remove the name from the regions and add it again", status.GetRegion(), now.ID))
		}
	}
	return warnings
}
