package registry

import (
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

const (
	maxRegionAliases   = 16
	maxRegionAddresses = 32
)

// RegionName checks the name of a region: a label that DNS names use for nothing else.
func RegionName(field, s string) error {
	if err := valid.Label(field, s); err != nil {
		return err
	}
	if slices.Contains(reservedRegions[:], s) {
		return fault.Field(field, "%q is reserved for use in DNS names", s).
			WithHint("the reserved words are addr, global, ns and service")
	}
	return nil
}

// reservedRegions are the words that no region has as its name.
var reservedRegions = [...]string{"addr", "global", "ns", "service"}

// RegionRecordKey is the store's key of a region.
func RegionRecordKey(id [16]byte) record.Key {
	return record.Key{
		Shard: record.ShardSystem, Kind: record.KindRegion, Scope: record.ScopeRegion, Name: hex.EncodeToString(id[:]),
	}
}

// RegionValue checks the document of a region and gives the value of its record.
func RegionValue(in *pb.Region) ([]byte, error) {
	if err := normalRegion(in); err != nil {
		return nil, err
	}
	return encode(in)
}

func normalRegion(in *pb.Region) error {
	if err := RegionName("region.name", in.GetName()); err != nil {
		return err
	}
	if n := len(in.GetAliases()); n > maxRegionAliases {
		return fault.Field("region.aliases", "has %d names, the limit is %d", n, maxRegionAliases)
	}
	for i, s := range in.GetAliases() {
		if err := RegionName(valid.Indexed("region.aliases", i), s); err != nil {
			return err
		}
	}
	if n := len(in.GetAddresses()); n > maxRegionAddresses {
		return fault.Field("region.addresses", "has %d addresses, the limit is %d", n, maxRegionAddresses)
	}
	for i, s := range in.GetAddresses() {
		field := valid.Indexed("region.addresses", i)
		if err := valid.Line(field, s, valid.MaxHost); err != nil {
			return err
		}
		if !hasPort(s) {
			return fault.Field(field, "%s must be in the form host:port", valid.Quote(s))
		}
	}
	return nil
}

// regionID reads the id of a region.
func regionID(s string) (id [16]byte, ok bool) {
	raw, err := hex.DecodeString(s)
	if err != nil || len(raw) != len(id) || hex.EncodeToString(raw) != s {
		return id, false
	}
	return [16]byte(raw), true
}

// decodeRegion reads a region. A name that cannot be one, such as a reserved word, gives way to the id.
func decodeRegion(r *record.Record, local string) (*RegionView, bool) {
	p := new(pb.Region)
	id, good := regionID(r.Key.Name)
	alias, ok := numericID(r)
	if !ok || !good || proto.Unmarshal(r.Value, p) != nil {
		return nil, false
	}
	p.Id = r.Key.Name
	v := &RegionView{Alias: alias, ID: id, Name: p.GetName(), Region: p, Meta: metaOf(r)}
	if alias == record.ScopeRegion {
		v.Name = local
	} else if RegionName("", p.GetName()) != nil {
		v.Name = r.Key.Name
	}
	return v, true
}
