package vip

import (
	"fmt"
	"strconv"
	"strings"

	"supercluster/region/record"
)

const pinPrefix = "virtual/"

// Pin is the stored address of a service that could not have its preferred one.
type Pin struct {
	Slot     Slot
	Service  Service
	Revision uint64
}

// Key returns the key of the pin's record. It names the address, so no address is given out twice.
func (p Pin) Key() record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: fmt.Sprintf("%s%016x", pinPrefix, p.Slot)}
}

// Value returns the value of the pin's record.
func (p Pin) Value() []byte { return []byte(p.Service.Namespace + "/" + p.Service.Name) }

// PinnedSlot returns the slot in the name of a setting, or false if the setting is not a pin.
func PinnedSlot(setting string) (Slot, bool) {
	digits, ok := strings.CutPrefix(setting, pinPrefix)
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 16, 64)
	return Slot(n), err == nil
}

// DecodePin decodes a setting, and returns false if it is not a pin.
func DecodePin(r *record.Record) (Pin, bool) {
	slot, ok := PinnedSlot(r.Key.Name)
	if !ok {
		return Pin{}, false
	}
	namespace, name, ok := strings.Cut(string(r.Value), "/")
	return Pin{slot, Service{namespace, name}, r.ModifyRevision}, ok
}
