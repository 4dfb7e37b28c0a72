package registry

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// putRegionOp writes a region under its local alias.
func putRegionOp(in *pb.Region, alias uint32) (record.Op, error) {
	id, _ := regionID(in.GetId())
	value, err := RegionValue(in)
	op := put(RegionRecordKey(id), value)
	op.Attributes.Flags = uint64(alias)
	return Write{}.txn(0, record.ShardSystem, nil, []record.TxnOp{op}, nil), err
}

// putNodeOp writes the addresses of a server.
func putNodeOp(in *pb.Node) (record.Op, error) {
	key := record.Key{Shard: record.ShardSystem, Kind: record.KindNode, Scope: record.ScopeRegion, Name: in.GetName()}
	value, err := encode(in)
	return Write{}.txn(0, record.ShardSystem, nil, []record.TxnOp{put(key, value)}, nil), err
}
