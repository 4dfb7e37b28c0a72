package record

import (
	"encoding/binary"
	"slices"
	"strings"
)

// Row numbers in SpaceRegions.
const (
	regionByID     = 1
	regionByAlias  = 2
	regionLink     = 3
	regionSelector = 4
)

// Region is the row of another region.
type Region struct {
	ID      [16]byte
	Removed bool // not a peer any more: nothing is imported from it
}

// AppendRegionIDKey appends the key of the row that finds a region's alias by its id.
func AppendRegionIDKey(dst []byte, id [16]byte) []byte {
	return append(append(dst, SpaceRegions, regionByID), id[:]...)
}

// AppendAlias appends the value of that row.
func AppendAlias(dst []byte, alias uint32) []byte {
	return binary.AppendUvarint(append(dst, rowFormat), uint64(alias))
}

// DecodeAlias reads the value of that row, and of a tenant link.
func DecodeAlias(b []byte) (alias uint32, err error) {
	c, err := rowCursor(b, "alias")
	if err != nil {
		return 0, err
	}
	alias = c.uint32()
	return alias, c.endOf("alias", len(b))
}

// AppendRegionKey appends the key of the row of a region.
func AppendRegionKey(dst []byte, alias uint32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, SpaceRegions, regionByAlias), alias)
}

// AppendRegion appends the value of a region's row.
func AppendRegion(dst []byte, r *Region) []byte {
	return append(append(append(dst, rowFormat), r.ID[:]...), flag(r.Removed, 1))
}

// DecodeRegion reads the value of a region's row.
func DecodeRegion(b []byte) (r Region, err error) {
	c, err := rowCursor(b, "region")
	if err != nil {
		return Region{}, err
	}
	r = Region{ID: c.id(), Removed: c.uint8() != 0}
	return r, c.endOf("region", len(b))
}

// AppendLinkKey appends the key of the row that links a tenant of another region to one of this region. Its value is
// the tenant's number, in the form of an alias.
func AppendLinkKey(dst []byte, alias uint32, tenant [16]byte) []byte {
	return append(binary.BigEndian.AppendUint32(append(dst, SpaceRegions, regionLink), alias), tenant[:]...)
}

// AppendImportSelectorKey appends the key of the import selector of a region: which of its records are shown here.
func AppendImportSelectorKey(dst []byte, alias uint32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, SpaceRegions, regionSelector), alias)
}

// AppendSelectorRow appends the value of that row.
func AppendSelectorRow(dst []byte, s Selector) []byte {
	return appendSelector(append(dst, rowFormat), s)
}

// DecodeSelectorRow reads the value of that row.
func DecodeSelectorRow(b []byte) (Selector, error) {
	c, err := rowCursor(b, "selector")
	if err != nil {
		return nil, err
	}
	s := c.selector()
	return s, c.endOf("selector", len(b))
}

// Place assigns the placed records of a namespace with a name prefix to a home. The first placement of a namespace
// has an empty prefix and declares it federated.
type Place struct {
	Tenant    uint32
	Namespace uint32
	UID       [16]byte // of the tenant
	Name      string   // of the namespace
	Prefix    string
	Home      [16]byte
	Removed   bool
	Value     []byte // value of the record that describes the placement
	Writer    Writer
	Trace     Trace
	// From is the former home whose records the new one adopts; zero if records stay behind.
	From [16]byte
	// State is not zero for a step of a move or a takeover. Such a step is applied only if the record of
	// the placement that covers Prefix is at Revision.
	State    PlacementState
	Revision uint64
}

func appendPlace(dst []byte, b *Place) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(b.Tenant)), uint64(b.Namespace))
	dst = appendString(appendString(append(dst, b.UID[:]...), b.Name), b.Prefix)
	dst = append(append(dst, b.Home[:]...), flag(b.Removed, 1))
	dst = appendWriter(appendBytes(dst, b.Value), &b.Writer)
	dst = appendOptionalTrace(dst, &b.Trace)
	if b.From != [16]byte{} || b.State != 0 {
		dst = append(dst, b.From[:]...)
	}
	if b.State != 0 {
		dst = binary.AppendUvarint(append(dst, byte(b.State)), b.Revision)
	}
	return dst
}

func (c *cursor) placeOp() *Place {
	b := &Place{
		Tenant: c.uint32(), Namespace: c.uint32(), UID: c.id(), Name: c.string(), Prefix: c.string(), Home: c.id(),
		Removed: c.uint8() != 0, Value: c.bytes(), Writer: c.writer(), Trace: c.optionalTrace(),
	}
	if len(c.b) > 0 {
		if b.From = c.id(); len(c.b) > 0 || b.From == [16]byte{} {
			b.State, b.Revision = PlacementState(c.uint8()), c.uint64()
			c.bad = c.bad || !b.State.Has(PlacementTracked)
		}
	}
	return b
}

// Placement assigns the placed records of a namespace with a name prefix to a home.
type Placement struct {
	Prefix string
	Home   uint32 // alias
	Epoch  uint64 // increases with each change of the home
	From   uint32 // alias of the former home if its records were adopted, else 0
	State  PlacementState
}

// FederatedNamespace is a namespace whose records may leave the region: its name between regions, and the homes of
// its placed records.
type FederatedNamespace struct {
	Tenant     [16]byte
	Namespace  string
	Placements []Placement // sorted by prefix; the first has the empty prefix
}

// Home returns the placement of a name: the one with the longest prefix.
func (s *FederatedNamespace) Home(name string) Placement {
	for i := len(s.Placements) - 1; i >= 0; i-- {
		if strings.HasPrefix(name, s.Placements[i].Prefix) {
			return s.Placements[i] // longer prefixes of a name sort after shorter ones
		}
	}
	return Placement{}
}

// AppendFederatedKey appends the key of a federated namespace.
func AppendFederatedKey(dst []byte, tenant, namespace uint32) []byte {
	dst = binary.BigEndian.AppendUint32(append(dst, SpaceFederated), tenant)
	return binary.BigEndian.AppendUint32(dst, namespace)
}

// DecodeFederatedKey reads the key of a federated namespace.
func DecodeFederatedKey(b []byte) (tenant, namespace uint32, err error) {
	if len(b) != 9 || b[0] != SpaceFederated {
		return 0, 0, errCorrupt("not a federated namespace key")
	}
	return binary.BigEndian.Uint32(b[1:]), binary.BigEndian.Uint32(b[5:]), nil
}

// In these formats of a federated namespace, each placement also has its former home, or that and its state.
const (
	adoptedFormat = 2
	trackedFormat = 3
)

// AppendFederated appends the value of a federated namespace's row.
func AppendFederated(dst []byte, s *FederatedNamespace) []byte {
	format := byte(rowFormat)
	if slices.ContainsFunc(s.Placements, func(p Placement) bool { return p.From != 0 }) {
		format = adoptedFormat
	}
	if slices.ContainsFunc(s.Placements, func(p Placement) bool { return p.State != 0 }) {
		format = trackedFormat
	}
	dst = appendString(append(append(dst, format), s.Tenant[:]...), s.Namespace)
	dst = binary.AppendUvarint(dst, uint64(len(s.Placements)))
	for i := range s.Placements {
		p := &s.Placements[i]
		dst = binary.AppendUvarint(appendString(dst, p.Prefix), uint64(p.Home))
		dst = binary.AppendUvarint(dst, p.Epoch)
		if format >= adoptedFormat {
			dst = binary.AppendUvarint(dst, uint64(p.From))
		}
		if format == trackedFormat {
			dst = append(dst, byte(p.State))
		}
	}
	return dst
}

// DecodeFederated reads the value of a federated namespace's row.
func DecodeFederated(b []byte) (s FederatedNamespace, err error) {
	var c cursor
	adopted := len(b) > 0 && (b[0] == adoptedFormat || b[0] == trackedFormat)
	if adopted {
		c.b = b[1:]
	} else if c, err = rowCursor(b, "federated namespace"); err != nil {
		return FederatedNamespace{}, err
	}
	s.Tenant, s.Namespace = c.id(), c.string()
	if n := c.count(3); n > 0 {
		s.Placements = make([]Placement, n)
	}
	for i := range s.Placements {
		s.Placements[i] = Placement{Prefix: c.string(), Home: c.uint32(), Epoch: c.uint64()}
		if adopted {
			s.Placements[i].From = c.uint32()
		}
		if b[0] == trackedFormat {
			s.Placements[i].State = PlacementState(c.uint8())
		}
	}
	return s, c.endOf("federated namespace", len(b))
}
