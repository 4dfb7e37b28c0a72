package vip

import (
	"cmp"
	"slices"
	"strconv"

	"supercluster/internal/base/tree"
)

// Table indexes the services by their preferred addresses, and holds the pins. The zero value is empty.
type Table struct {
	claims tree.Map[Slot, []Service]
	// shared has the slots with more than one claim.
	shared tree.Map[Slot, struct{}]
	pins   tree.Map[Slot, Pin]
	// pinsByService has the oldest pin first. Only competing leaders can write a second one.
	pinsByService tree.Map[string, []Pin]
}

// Fork copies a table in constant time. t must not be modified afterwards.
func (t *Table) Fork() *Table {
	return &Table{*tree.Fork(&t.claims), *tree.Fork(&t.shared), *tree.Fork(&t.pins), *tree.Fork(&t.pinsByService)}
}

// Claim adds a service that prefers a slot.
func (t *Table) Claim(at Slot, s Service) {
	if others, taken := tree.Of(&t.claims).Set(at, []Service{s}); taken {
		tree.Of(&t.claims).Set(at, append(slices.Clip(others), s))
		tree.Of(&t.shared).Set(at, struct{}{})
	}
}

// Release undoes one call of Claim.
func (t *Table) Release(at Slot, s Service) {
	rest, _ := tree.Of(&t.claims).Get(at)
	if remove(&t.claims, at, s); len(rest) == 2 {
		tree.Of(&t.shared).Delete(at)
	}
}

// remove deletes one occurrence of a value from a list, which other tables may share.
func remove[K cmp.Ordered, V comparable](m *tree.Map[K, []V], key K, value V) {
	all, _ := tree.Of(m).Delete(key)
	if i := slices.Index(all, value); i >= 0 {
		all = slices.Concat(all[:i], all[i+1:])
	}
	if len(all) > 0 {
		tree.Of(m).Set(key, all)
	}
}

// HasShared reports whether any two services prefer the same slot.
func (t *Table) HasShared() bool { return tree.Of(&t.shared).Len() > 0 }

// Shared returns the slots that several services prefer.
func (t *Table) Shared() []Slot { return tree.Of(&t.shared).Keys() }

// Contenders returns the services without a pin that prefer a slot, or nil if there are fewer than two.
func (t *Table) Contenders(at Slot) []Service {
	if _, shared := tree.Of(&t.shared).Get(at); !shared {
		return nil
	}
	all, _ := tree.Of(&t.claims).Get(at)
	all = slices.DeleteFunc(slices.Clone(all), func(s Service) bool {
		_, pinned := t.Pinned(at.Tenant(), s)
		return pinned
	})
	if len(all) < 2 {
		return nil
	}
	return all
}

func serviceKey(tenant uint32, s Service) string {
	return strconv.FormatUint(uint64(tenant), 16) + "/" + s.Namespace + "/" + s.Name
}

// Pin adds a pin, or replaces that of the same slot.
func (t *Table) Pin(p Pin) {
	t.Unpin(p.Slot)
	tree.Of(&t.pins).Set(p.Slot, p)
	key := serviceKey(p.Slot.Tenant(), p.Service)
	all, _ := tree.Of(&t.pinsByService).Get(key)
	all = append(slices.Clip(all), p)
	slices.SortFunc(all, func(a, b Pin) int { return cmp.Compare(a.Revision, b.Revision) })
	tree.Of(&t.pinsByService).Set(key, all)
}

// Unpin removes the pin of a slot, if there is one.
func (t *Table) Unpin(at Slot) {
	if p, had := tree.Of(&t.pins).Delete(at); had {
		remove(&t.pinsByService, serviceKey(at.Tenant(), p.Service), p)
	}
}

// Pins returns all pins, by slot.
func (t *Table) Pins() []Pin { return tree.Of(&t.pins).Values() }

// Pinned returns the stored address of a service, if it has one.
func (t *Table) Pinned(tenant uint32, s Service) (Address, bool) {
	if tree.Of(&t.pins).Len() > 0 {
		if all, ok := tree.Of(&t.pinsByService).Get(serviceKey(tenant, s)); ok {
			return all[0].Slot.Address(), true
		}
	}
	return 0, false
}

// Free returns an unused slot for the pin of a service that prefers another.
func (t *Table) Free(preferred Slot) (Slot, bool) {
	for n := range Address(pinnedCount) {
		at := SlotOf(preferred.Tenant(), firstPinned+(preferred.Address()+n)%pinnedCount)
		if _, taken := tree.Of(&t.pins).Get(at); !taken {
			return at, true
		}
	}
	return 0, false
}
