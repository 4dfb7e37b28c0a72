package registry

import (
	"cmp"
	"encoding/hex"
	"iter"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/xds/vip"
)

// RegionView is a region that the view knows: this one, or a peer. Nothing of it ever changes.
type RegionView struct {
	// Alias is the number that stands for the region in the keys of this store; record.ScopeRegion is this region.
	Alias uint32
	// ID is zero while this region has no record.
	ID [16]byte
	// Name is what answers say: its name, or its id while another region that is known here has the same name. That of this region is
	// the one the view was made with, whatever its record says.
	Name string
	// Region is nil while this region has no record; never changed.
	Region *pb.Region
	Meta
}

// IsLocal reports whether it is this region.
func (r *RegionView) IsLocal() bool { return r.Alias == record.ScopeRegion }

// IsGroup reports whether it is another store that is a group. A group is a home, but no location.
func (r *RegionView) IsGroup() bool { return r.Region.GetGroup() != nil && !r.IsLocal() }

// regions is what the view knows of regions. It is replaced, never changed in place; few records ever touch it.
type regions struct {
	self    *RegionView   // this region while it has no record
	records []*RegionView // by id
	all     []*RegionView // by alias, each once: of two records with one alias the lower id counts
	places  []*RegionView // all without the groups
	named   map[string]*RegionView
	several map[string][]*RegionView // by names that stand for no region, since several have them
	ids     map[[16]byte]*RegionView
}

// onlyRegion is what a view without region records knows.
func onlyRegion(name string) *regions {
	t := &regions{self: &RegionView{Alias: record.ScopeRegion, Name: name}}
	return t.of(nil)
}

// with gives the table with a record put.
func (t *regions) with(r *RegionView) *regions {
	at, found := t.find(r.ID)
	if found {
		all := slices.Clone(t.records)
		all[at] = r
		return t.of(all)
	}
	return t.of(slices.Insert(slices.Clone(t.records), at, r))
}

// without gives the table with a record gone; false: there was none.
func (t *regions) without(id [16]byte) (*regions, bool) {
	at, found := t.find(id)
	if !found {
		return t, false
	}
	return t.of(slices.Delete(slices.Clone(t.records), at, at+1)), true
}

func (t *regions) find(id [16]byte) (int, bool) {
	return slices.BinarySearchFunc(t.records, id, func(r *RegionView, id [16]byte) int {
		return slices.Compare(r.ID[:], id[:])
	})
}

// of makes the table of some records, ordered by id.
func (t *regions) of(records []*RegionView) *regions {
	n := &regions{self: t.self, records: records, ids: make(map[[16]byte]*RegionView, len(records))}
	n.all = append(slices.Clone(records), t.self) // last, so that a record of this region goes before it
	slices.SortStableFunc(n.all, func(a, b *RegionView) int { return cmp.Compare(a.Alias, b.Alias) })
	n.all = slices.CompactFunc(n.all, func(a, b *RegionView) bool { return a.Alias == b.Alias })
	n.named, n.several = namesOf(n.all)
	n.callByID()
	n.places = slices.DeleteFunc(slices.Clone(n.all), (*RegionView).IsGroup)
	for _, r := range n.all {
		if r.Region != nil {
			n.ids[r.ID] = r
		}
	}
	return n
}

// alias finds the region that a number stands for.
func (t *regions) alias(alias uint32) (*RegionView, bool) {
	at, ok := slices.BinarySearchFunc(t.all, alias, func(r *RegionView, alias uint32) int { return cmp.Compare(r.Alias, alias) })
	if !ok {
		return nil, false
	}
	return t.all[at], true
}

// label is what answers call the region of a record: its name, and until its record is there its id.
func (t *regions) label(alias uint32, home [16]byte) string {
	if r, ok := t.alias(alias); ok {
		return r.Name
	}
	if home != ([16]byte{}) {
		return hex.EncodeToString(home[:])
	}
	return "region-" + strconv.FormatUint(uint64(alias), 10)
}

// moved lists the aliases whose name differs between two tables.
func (t *regions) moved(next *regions) []uint32 {
	var out []uint32
	name := func(t *regions, alias uint32) string {
		r, ok := t.alias(alias)
		if !ok {
			return ""
		}
		return r.Name
	}
	for _, r := range slices.Concat(t.all, next.all) {
		if name(t, r.Alias) != name(next, r.Alias) && !slices.Contains(out, r.Alias) {
			out = append(out, r.Alias)
		}
	}
	return out
}

// localNames returns the configured, current and former names that refer to this region, sorted.
func (t *regions) localNames() []string {
	self, _ := t.alias(record.ScopeRegion)
	names := append([]string{self.Name, self.Region.GetName()}, self.Region.GetAliases()...)
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return t.named[name] != self })
}

// CurrentName returns the name of this region after its last rename. Region returns the configured
// name, which labels records and Envoy localities and so must not change while a server runs.
func (v *View) CurrentName() string {
	self, _ := v.regions.alias(record.ScopeRegion)
	return cmp.Or(self.Region.GetName(), v.region)
}

// IsLocalRegion reports whether a current name, a former name or an ID refers to this region.
func (v *View) IsLocalRegion(name string) bool {
	r, ok := v.RegionNamed(strings.ToLower(name))
	return ok && r.IsLocal()
}

// Regions lists the regions that the view knows: this one, then the peers by alias. It omits groups.
func (v *View) Regions() iter.Seq[*RegionView] { return slices.Values(v.regions.places) }

// HasOtherRegions reports whether the view knows a region besides the local one.
func (v *View) HasOtherRegions() bool {
	for r := range v.Regions() {
		if !r.IsLocal() {
			return true
		}
	}
	return false
}

// RegionNamed finds a region by its id in hex, its name, or one of its aliases, in this order. A name that several regions have stands
// for none of them, but in a region that has it itself for that one. As long as the records of regions stay as they are, every view
// gives the same pointer. It does not find groups; HomeNamed does.
func (v *View) RegionNamed(name string) (*RegionView, bool) {
	if r, ok := v.regions.named[name]; ok && !r.IsGroup() {
		return r, true
	}
	return nil, false
}

// CheckRegionName tells that several regions are called by a name; nil: it is that of one, or of none.
func (v *View) CheckRegionName(name string) error {
	several := v.regions.several[name]
	if several == nil {
		return nil
	}
	ids := make([]string, len(several))
	for i, r := range several {
		ids[i] = r.idText()
	}
	return SeveralRegions("region", name, ids)
}

// RegionAt finds the region that an alias of this store stands for; false: it has no record yet.
func (v *View) RegionAt(alias uint32) (*RegionView, bool) { return v.regions.alias(alias) }

// RegionLabel is what answers call the region with an alias; home is its id, where the caller knows it.
func (v *View) RegionLabel(alias uint32, home [16]byte) string { return v.regions.label(alias, home) }

// HomeOf is what answers call the region that owns a placed record: this one unless it came from elsewhere.
func (v *View) HomeOf(origin *record.Origin) string {
	if origin == nil || origin.Home == ([16]byte{}) {
		return v.region
	}
	if r, ok := v.regions.ids[origin.Home]; ok {
		return r.Name
	}
	return hex.EncodeToString(origin.Home[:])
}

// RegionOf is what answers call the region that owns a record.
func (v *View) RegionOf(r *record.Record) string {
	switch r.Key.Scope {
	case record.ScopePlaced:
		return v.HomeOf(&r.Origin)
	case record.ScopeRegion:
		return v.region
	default:
		return v.regions.label(r.Key.Scope, r.Origin.Home)
	}
}

// originOf gives where an imported record came from, nil for one of this region.
func originOf(r *record.Record) *record.Origin {
	if r.Origin == (record.Origin{}) {
		return nil
	}
	o := r.Origin
	return &o
}

// written is where a record changed last: a revision of the region that owns it, and the incarnation that it is of; 0 where
// that is not known, as of this region's own records, which are of the incarnation that it is in.
type written struct{ incarnation, revision uint64 }

func writtenAt(r *record.Record) written {
	if r.Key.Scope > record.ScopeRegion {
		return written{r.Origin.Incarnation, r.Origin.HomeRevision}
	}
	return written{revision: r.ModifyRevision}
}

// last gives the later of two.
func (w written) last(o written) written {
	if o.incarnation > w.incarnation || o.incarnation == w.incarnation && o.revision > w.revision {
		return o
	}
	return w
}

// notHome says that an instance belongs to another region.
func notHome(service, id, region string) error {
	return fault.New(fault.NotHome, "instance %q of service %q belongs to region %q", id, service, region).
		WithHint("make the change in that region; this region only has a copy")
}

// NotHere tells that an instance which this region does not have is one of another region; nil: nobody has it.
func (v *View) NotHere(k InstanceKey) error {
	sv, ok := v.Service(k.Service)
	if !ok {
		return nil
	}
	for _, i := range sv.Instances[len(sv.Local()):] {
		if i.Key.ID == k.ID {
			return notHome(k.Service.Name, k.ID, i.Instance.GetRegion())
		}
	}
	return nil
}

// A name is given by each region to itself, so two that did not hear of each other may have one. No region decides for the others which
// of the two is meant: the name stands for neither, everywhere but in the two, until one of them is renamed.

// SeveralRegions is the error that a name in a field stands for no region, since those with some ids have it.
func SeveralRegions(field, name string, ids []string) *fault.Error {
	ids = slices.Sorted(slices.Values(ids))
	return fault.Field(field, "%q is the name of several regions: %s", name, strings.Join(ids, " and ")).
		WithHint("specify the region by its id, or run `supercluster region rename NAME` in one of the regions to resolve the conflict")
}

// nameRanks give what a region may be called by. What an earlier one gives to any region is not taken by a later one: an old name never
// goes before a present one. The names of this region are its own whatever others are called.
var nameRanks = [...]func(r *RegionView) []string{
	func(r *RegionView) []string {
		if r.Region == nil {
			return nil
		}
		return []string{r.idText()}
	},
	func(r *RegionView) []string {
		if !r.IsLocal() {
			return nil
		}
		return append(validNames(r.Region.GetName()), r.Name)
	},
	func(r *RegionView) []string { return []string{r.Name} },
	func(r *RegionView) []string { return validNames(r.Region.GetAliases()...) },
}

// validNames leaves out names that no region can have, such as reserved words.
func validNames(names ...string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(s string) bool { return RegionName("", s) != nil })
}

// namesOf says which region each name stands for, and which names stand for none since several regions have them.
func namesOf(all []*RegionView) (named map[string]*RegionView, several map[string][]*RegionView) {
	named, several = map[string]*RegionView{}, map[string][]*RegionView{}
	for _, rank := range nameRanks {
		claims := map[string][]*RegionView{}
		for _, r := range all {
			for _, s := range rank(r) {
				if !slices.Contains(claims[s], r) {
					claims[s] = append(claims[s], r)
				}
			}
		}
		for s, who := range claims {
			switch {
			case named[s] != nil || several[s] != nil:
			case len(who) == 1:
				named[s] = who[0]
			default:
				several[s] = who
			}
		}
	}
	return named, several
}

// callByID has each region whose name does not stand for it called by its id.
func (t *regions) callByID() {
	for i, r := range t.all {
		if r.Region == nil || t.named[r.Name] == r {
			continue
		}
		byID := *r
		byID.Name = r.idText()
		t.all[i] = &byID
		for s, named := range t.named {
			if named == r {
				t.named[s] = &byID
			}
		}
	}
}

func (r *RegionView) idText() string { return hex.EncodeToString(r.ID[:]) }

// DrainKey is the key of the record with the drains that this region applies to its callers.
var DrainKey = record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: "drain/state"}

// shownSettings is how the view shows the drains, the holds, the pinned virtual addresses and the settings of access control.
var shownSettings = Shown{
	scopes{record.ScopeRegion, record.ScopeRegion},
	func(s *step, r *record.Record) bool {
		if pin, ok := vip.DecodePin(r); ok {
			s.changeAddresses(pin.Slot.Tenant()).Pin(pin)
			return true
		}
		if s.setHold(r.Key.Name, r.Attributes.Flags) || s.setMoved(r.Key.Name, r) {
			return true
		}
		if r.Key != DrainKey {
			return inPolicy.set(s, r)
		}
		s.next.drains, s.next.drainRevision, s.changes.Drains = &pb.DrainState{}, r.ModifyRevision, true
		return proto.Unmarshal(r.Value, s.next.drains) == nil
	},
	func(s *step, k record.Key, revision uint64) {
		s.setHold(k.Name, 0)
		s.setMoved(k.Name, nil)
		if at, ok := vip.PinnedSlot(k.Name); ok {
			s.changeAddresses(at.Tenant()).Unpin(at)
		}
		if inPolicy.remove(s, k, revision); k == DrainKey {
			s.next.drains, s.changes.Drains = nil, true
		}
	},
}

// DrainsOf returns the drains of a view, the newest first. They must not be modified.
func DrainsOf(v *View) []*pb.Drain { return v.drains.GetDrains() }

// DrainRevision returns the system revision of the last change of the drains, or 0 if there has never been a drain.
func DrainRevision(v *View) uint64 { return v.drainRevision }

// WithDrains returns a view that has other drains, for a preview.
func WithDrains(v *View, drains []*pb.Drain) *View {
	next := *v
	next.drains = &pb.DrainState{Drains: drains}
	return &next
}
