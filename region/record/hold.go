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
	// Routed records move to the other store, which the APIs then use. Operations on them can be retried.
	Routed
	// Transient is Routed, but existing records are left behind.
	Transient
	// PartlyRouted is Routed for the system records that belong to the namespace.
	PartlyRouted
)

// Transfer describes the transaction of OpTransfer, which has only puts and deletes. Quotas do not apply to it.
type Transfer struct {
	Tenant    uint32
	Namespace uint32
	// Epoch must be that of the namespace's hold, or 0 if it has none. The operation is stale otherwise.
	Epoch uint64
	// Lineages has one entry for each operation. The revision of the shard moves past all create revisions.
	Lineages []Lineage
}

// Lineage is what a record keeps when it moves to another store. If it is zero, the store counts as for any put.
type Lineage struct {
	CreateRevision uint64
	Version        uint64
}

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

func appendTransfer(dst []byte, t *Transfer) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(t.Tenant)), uint64(t.Namespace))
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, t.Epoch), uint64(len(t.Lineages)))
	for _, l := range t.Lineages {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, l.CreateRevision), l.Version)
	}
	return dst
}

func (c *cursor) transfer() *Transfer {
	t := &Transfer{Tenant: c.uint32(), Namespace: c.uint32(), Epoch: c.uint64()}
	for range c.count(2) {
		t.Lineages = append(t.Lineages, Lineage{c.uint64(), c.uint64()})
	}
	return t
}
