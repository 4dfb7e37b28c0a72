package keyspace

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"

	"supercluster/api/core"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// The group limits what a tenant stores in it to the lowest limits that the tenant has in any member. The leader of each
// member keeps its limits in a setting of the group, and sets the group's quota from the settings of all members.

var storageLimits = [...]record.Limit{record.LimitEntries, record.LimitBytes}

func memberQuotaKey(tenant uint32, member string) record.Key {
	return record.Key{Kind: record.KindSetting, Scope: record.ScopeRegion, Name: fmt.Sprintf("member-quota/%08x/%s", tenant, member)}
}

// quotaIn returns the limits of a tenant in a view.
func quotaIn(v *registry.View, tenant string) record.Quota {
	setting, _ := v.Policy().Setting(record.QuotaKey(tenant).Name)
	all, _ := record.DecodeQuota(setting.Value) // it fails only if there is no quota
	var storage record.Quota
	for _, l := range storageLimits {
		storage[l] = all[l]
	}
	return storage
}

// GroupQuota returns the limits and the usage of a tenant in the group, if this node serves one of its namespaces from there.
func (k *Keys) GroupQuota(tenant string) (quota core.QuotaState, stored bool, err error) {
	for _, s := range k.GroupSpaces() {
		group := s.keys.cfg.Core
		if t, known := group.Reads.Current().Tenant(tenant); known && s.name.Tenant == tenant {
			quota, err = group.Tenants.State(tenant, t.GetId())
			return quota, true, err
		}
	}
	return quota, false, nil
}

// shareQuota makes the quota of a tenant in the group reflect that in this region.
func (s Space) shareQuota(ctx context.Context) error {
	host, group := s.host.cfg.Core.Reads.Current(), s.keys.cfg.Core.Reads.Current()
	self, _ := host.RegionAt(record.ScopeRegion)
	tenant, known := group.Tenant(s.name.Tenant)
	if !known {
		return nil
	}
	key := memberQuotaKey(tenant.GetId(), hex.EncodeToString(self.ID[:]))
	if err := s.keys.putMemberQuota(ctx, key, quotaIn(host, s.name.Tenant)); err != nil {
		return err
	}
	lowest, err := s.keys.lowestQuota(group, tenant.GetId())
	if err != nil || lowest == quotaIn(group, s.name.Tenant) {
		return err
	}
	// Another member's setting may not have reached this replica yet.
	if _, err := s.keys.cfg.Region.Linearize(ctx); err != nil {
		return err
	}
	if lowest, err = s.keys.lowestQuota(group, tenant.GetId()); err != nil {
		return err
	}
	set := &record.SetQuota{Tenant: s.name.Tenant, Writer: record.Writer{Actor: groupActor}}
	for _, l := range storageLimits {
		set.Set(l, lowest[l])
	}
	_, err = s.keys.cfg.Region.Propose(ctx, record.Op{Type: record.OpSetQuota, SetQuota: set})
	return err
}

func (k *Keys) putMemberQuota(ctx context.Context, key record.Key, quota record.Quota) error {
	stored, found, _, err := k.cfg.Region.Get(ctx, key, 0, record.LevelLocal)
	value := record.AppendQuota(nil, &quota)
	if err != nil || bytes.Equal(stored.Value, value) || !found && quota == (record.Quota{}) {
		return err
	}
	_, err = k.cfg.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{
		Shard: record.ShardSystem, Writer: record.Writer{Actor: groupActor}, Then: []record.TxnOp{{Type: record.TxnPut, Key: key, Value: value}},
	}})
	return err
}

// lowestQuota returns the lowest limits of a tenant among the current members of the group.
func (k *Keys) lowestQuota(group *registry.View, tenant uint32) (lowest record.Quota, err error) {
	rows, release, err := k.cfg.Region.Pin()
	if err != nil {
		return lowest, err
	}
	defer release()
	self, _ := group.RegionAt(record.ScopeRegion)
	for _, member := range self.Region.GetGroup().GetMembers() {
		stored, _, err := state.Get(rows, memberQuotaKey(tenant, member), 0)
		if err != nil {
			return lowest, err
		}
		quota, _ := record.DecodeQuota(stored.Value) // it fails only if the member has set none
		for _, l := range storageLimits {
			if quota[l] != 0 && (lowest[l] == 0 || quota[l] < lowest[l]) {
				lowest[l] = quota[l]
			}
		}
	}
	return lowest, nil
}
