package record

import (
	"encoding/binary"
	"fmt"
	"strings"
)

// Hold makes a store reject the data of a namespace that belongs in another store, or ends that. Regions hold a namespace
// that survives their loss, and the group holds one that moves back.
type Hold struct {
	Tenant    uint32
	Namespace uint32
	// Epoch orders the changes of a namespace, and is not 0. A hold keeps the higher of this epoch and the stored one.
	Epoch uint64
	// Release removes the hold if it has this epoch, and is stale if it has another. Without a hold it has no effect.
	Release bool
	Writer  Writer
}

// Holding is what the hold of a namespace means for the records of a kind.
type Holding uint8

// The values of KindRow.Holding.
const (
	// Unheld records stay regional, or move with their placement.
	Unheld Holding = iota
	// Routed records prevent a hold. Afterwards the APIs use the other store, so operations on them can be retried.
	Routed
	// Transient is Routed, but existing records are left behind.
	Transient
	// Barred records prevent a hold, and cannot be written during it.
	Barred
	// PartlyBarred is Barred for the system records that belong to the namespace.
	PartlyBarred
)

// IsRouted reports whether the records are in the other store during a hold.
func (h Holding) IsRouted() bool { return h == Routed || h == Transient }

// HoldPrefix starts the names of the settings that list the holds.
const HoldPrefix = "hold/"

// HoldKey returns the key of the setting that exists while a namespace is held. Its flags are the epoch.
func HoldKey(tenant, namespace uint32) Key {
	return Key{Shard: ShardSystem, Kind: KindSetting, Scope: ScopeRegion, Name: fmt.Sprintf("%s%08x/%08x", HoldPrefix, tenant, namespace)}
}

// HeldNamespace is the inverse of HoldKey, for the name of a setting.
func HeldNamespace(name string) (tenant, namespace uint32, ok bool) {
	ids, ok := strings.CutPrefix(name, HoldPrefix)
	if !ok {
		return 0, 0, false
	}
	_, err := fmt.Sscanf(ids, "%x/%x", &tenant, &namespace)
	return tenant, namespace, err == nil
}

func appendHold(dst []byte, h *Hold) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(h.Tenant)), uint64(h.Namespace))
	return appendWriter(append(binary.AppendUvarint(dst, h.Epoch), flag(h.Release, 1)), &h.Writer)
}

func (c *cursor) hold() *Hold {
	return &Hold{Tenant: c.uint32(), Namespace: c.uint32(), Epoch: c.uint64(), Release: c.uint8() != 0, Writer: c.writer()}
}
