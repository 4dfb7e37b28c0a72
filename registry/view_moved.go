package registry

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"supercluster/region/record"
)

const movedPrefix = "moved/"

// Moved records where the data of a namespace went when it left the group. It is the value of a setting in each region of the tenant.
type Moved struct {
	// To is the ID of the region that has the data. It is empty in that region.
	To string `json:"to,omitempty"`
	// Released is set once an operator has let this region begin an empty store.
	Released bool `json:"released,omitempty"`
	// Told is set while the region with the data lists this one among its followers.
	Told bool `json:"told,omitempty"`
	// Followers has the IDs of the regions that reject the namespace in favor of this one. Their clients can fail over to it.
	Followers []string `json:"followers,omitempty"`

	// Tenant, Namespace and Revision identify the setting. Revision is 0 if it does not exist.
	Tenant    uint32 `json:"-"`
	Namespace uint32 `json:"-"`
	Revision  uint64 `json:"-"`
}

// Key returns the key of the setting.
func (m Moved) Key() record.Key {
	name := fmt.Sprintf("%s%08x/%08x", movedPrefix, m.Tenant, m.Namespace)
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: name}
}

func compareMoved(a, b Moved) int {
	return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Namespace, b.Namespace))
}

// AllMoved returns the settings of all namespaces. The result must not be modified.
func (v *View) AllMoved() []Moved { return v.moved }

// Moved returns the setting of a namespace.
func (v *View) Moved(tenant, namespace uint32) Moved {
	m := Moved{Tenant: tenant, Namespace: namespace}
	if at, found := slices.BinarySearchFunc(v.moved, m, compareMoved); found {
		return v.moved[at]
	}
	return m
}

// inForce returns the setting of a namespace, unless that is held, for example because it survives its region again.
func (v *View) inForce(in NamespaceKey) Moved {
	if len(v.moved) == 0 || v.Hold(in) != 0 {
		return Moved{}
	}
	tenant, namespace, _ := v.NamespaceIDs(in.Tenant, in.Namespace)
	return v.Moved(tenant, namespace)
}

// MovedTo returns the ID of the region in favor of which this one rejects the data of a namespace, or "".
func (v *View) MovedTo(in NamespaceKey) string {
	if m := v.inForce(in); !m.Released {
		return m.To
	}
	return ""
}

// HasDataFor reports whether the named region rejects the data of a namespace because that has moved here.
func (v *View) HasDataFor(in NamespaceKey, region string) bool {
	r, known := v.RegionNamed(region)
	return known && slices.Contains(v.inForce(in).Followers, hex.EncodeToString(r.ID[:]))
}

// HasOwn reports whether this store has a secret or a certificate, which may be a copy.
func (v *View) HasOwn(kind record.Kind, in NamespaceKey, name string) (found bool) {
	if kind == record.KindSecret {
		_, found = v.Secret(in, name)
	} else {
		_, found = v.Certificate(in, name)
	}
	return found
}

// setMoved applies a setting, or with a nil record its deletion. It returns false for other settings, and for one that is malformed.
func (s *step) setMoved(name string, r *record.Record) bool {
	var m Moved
	ids, ok := strings.CutPrefix(name, movedPrefix)
	if !ok {
		return false
	}
	if _, err := fmt.Sscanf(ids, "%x/%x", &m.Tenant, &m.Namespace); err != nil || r != nil && json.Unmarshal(r.Value, &m) != nil {
		return false
	}
	all := slices.Clone(s.next.moved)
	at, found := slices.BinarySearchFunc(all, m, compareMoved)
	if found {
		all = slices.Delete(all, at, at+1)
	}
	if r != nil {
		m.Revision = r.ModifyRevision
		all = slices.Insert(all, at, m)
	}
	s.next.moved, s.changes.Tenancy = all, true
	return true
}
