package addressing

import (
	"cmp"
	"math"
	"slices"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/vip"
)

const (
	// maxIdlePins is the number of pins that a tenant keeps for services that no longer exist.
	maxIdlePins = 256
	// maxPinChanges limits the writes of one transaction.
	maxPinChanges = 64
)

// AddressOf returns the virtual address of a service in the view. A service whose preferred address
// belongs to an older one has none until the operation of SettleOp is applied.
func AddressOf(v *registry.View, sv *registry.ServiceView) (vip.Address, bool) {
	tenant, ok := v.Tenant(sv.Key.Tenant)
	if !ok || sv.HoldsNodes() {
		return 0, false
	}
	service := vip.Service{Namespace: sv.Key.Namespace, Name: sv.Key.Name}
	if address, pinned := registry.VirtualAddresses(v).Pinned(tenant.GetId(), service); pinned {
		return address, true
	}
	address := vip.Preferred(sv.Key.Tenant, service)
	return address, !slices.Contains(displaced(v, vip.SlotOf(tenant.GetId(), address)), service)
}

// displaced returns the services that prefer a slot and need a pin, which are all but the oldest.
func displaced(v *registry.View, at vip.Slot) []vip.Service {
	all := registry.VirtualAddresses(v).Contenders(at)
	if len(all) == 0 {
		return nil
	}
	tenant, _ := v.TenantName(at.Tenant())
	slices.SortFunc(all, func(a, b vip.Service) int {
		return cmp.Or(cmp.Compare(createdAt(v, tenant, a), createdAt(v, tenant, b)), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return all[1:]
}

// createdAt returns the revision at which this region stored the oldest record of a service.
func createdAt(v *registry.View, tenant string, s vip.Service) uint64 {
	oldest := uint64(math.MaxUint64)
	sv, ok := v.Service(registry.ServiceOf(tenant, s.Namespace, s.Name))
	if !ok {
		return oldest
	}
	if sv.Definition != nil {
		oldest = sv.DefinitionMeta.CreateRevision
	}
	for _, i := range sv.Instances {
		oldest = min(oldest, i.CreateRevision)
	}
	return oldest
}

// SettleOp returns an operation that pins services without an address and removes surplus pins, or
// false if there is nothing to do. Call it again with the resulting view.
func SettleOp(v *registry.View, w record.Writer) (record.Op, bool) {
	pins := append(missingPins(v), surplusPins(v)...)
	if len(pins) == 0 {
		return record.Op{}, false
	}
	txn := &record.Txn{Shard: record.ShardSystem, Writer: w}
	for _, p := range pins[:min(len(pins), maxPinChanges)] {
		change := record.TxnOp{Type: record.TxnDelete, Key: p.Key()}
		if p.Revision == 0 {
			change.Type, change.Value = record.TxnPut, p.Value()
		}
		txn.Compare = append(txn.Compare, record.Compare{Key: p.Key(), Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: p.Revision})
		txn.Then = append(txn.Then, change)
	}
	return record.Op{Type: record.OpTxn, Txn: txn}, true
}

func missingPins(v *registry.View) (pins []vip.Pin) {
	table := registry.VirtualAddresses(v)
	for _, preferred := range table.Shared() {
		for _, service := range displaced(v, preferred) {
			if at, ok := table.Free(preferred); ok && len(pins) < maxPinChanges {
				pin := vip.Pin{Slot: at, Service: service}
				table, pins = table.Fork(), append(pins, pin)
				table.Pin(pin)
			}
		}
	}
	return pins
}

// surplusPins returns the pins of deleted tenants, and the oldest idle pins beyond maxIdlePins.
func surplusPins(v *registry.View) []vip.Pin {
	pins, idle := registry.VirtualAddresses(v).Pins(), map[string]int{}
	slices.SortStableFunc(pins, func(a, b vip.Pin) int { return cmp.Compare(b.Revision, a.Revision) })
	return slices.DeleteFunc(pins, func(p vip.Pin) bool {
		tenant, ok := v.TenantName(p.Slot.Tenant())
		if !ok {
			return false
		}
		if _, exists := v.Service(registry.ServiceOf(tenant, p.Service.Namespace, p.Service.Name)); exists {
			return true
		}
		idle[tenant]++
		return idle[tenant] <= maxIdlePins
	})
}
