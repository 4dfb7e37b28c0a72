package registry

import (
	"encoding/hex"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

// A placement names the region that is the home of some placed records: those of a namespace whose names begin with a prefix.

// everyName is what the placement of a whole namespace is called, whose prefix is empty. No name begins with it.
const everyName = "/"

const maxPlacementPrefix = 1024

// placementsAt gives the key of the placement of a whole namespace. Other regions read these records, so the tenant stands there by the id
// that all regions know.
func placementsAt(v *View, in NamespaceKey) (record.Key, error) {
	k, err := v.Resolve("", in.Tenant, in.Namespace)
	if err != nil {
		return record.Key{}, err
	}
	uid, err := v.tenantUID(k.Tenant)
	return record.Key{
		Shard: record.ShardSystem, Kind: record.KindPlacement, Scope: record.ScopeRegion, Name: hex.EncodeToString(uid[:]) + "/" + k.Namespace + "/",
	}, err
}

// tenantUID gives the id that all regions know a tenant by.
func (v *View) tenantUID(tenant string) (uid [16]byte, err error) {
	stored, _ := v.Tenant(tenant)
	b, err := hex.DecodeString(stored.GetUid())
	if err != nil || len(b) != len(uid) {
		return uid, fault.New(fault.Unsupported, "tenant %q has no cross-region id", tenant)
	}
	return [16]byte(b), nil
}

// PlacementOp gives what a placement names to its home, or takes it back: what then decides is the next shorter prefix.
func PlacementOp(v *View, in *pb.Placement, removed bool, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	message := "placement"
	if removed {
		message = ""
	}
	k, err := v.Resolve(message, in.GetTenant(), in.GetNamespace())
	if err != nil {
		return record.Op{}, err
	}
	prefix := strings.TrimPrefix(in.GetPrefix(), everyName)
	if err := valid.Text(valid.Nested(message, "prefix"), prefix, maxPlacementPrefix); err != nil {
		return record.Op{}, err
	}
	uid, err := v.tenantUID(k.Tenant)
	if err != nil {
		return record.Op{}, err
	}
	tenant, namespace, _ := v.NamespaceIDs(k.Tenant, k.Namespace)
	op := &record.Place{
		Tenant: tenant, Namespace: namespace, UID: uid, Name: k.Namespace, Prefix: prefix, Removed: removed, Writer: w.Writer, Trace: w.Trace,
	}
	if !removed {
		home, err := v.homeNamed(in.GetHome())
		if err != nil {
			return record.Op{}, err
		}
		op.Home = home
		op.Value, err = encode(&pb.Placement{Tenant: k.Tenant, Namespace: k.Namespace, Prefix: prefix, Home: hex.EncodeToString(home[:])})
		if err != nil {
			return record.Op{}, err
		}
	}
	return record.Op{Type: record.OpPlace, RequestID: w.RequestID, Seen: w.Seen, Place: op}, nil
}

// homeNamed finds the region that a placement names.
func (v *View) homeNamed(name string) ([16]byte, error) {
	const field = "placement.home"
	if name == "" {
		return [16]byte{}, fault.Field(field, "is missing: specify the home region")
	}
	if id, err := hex.DecodeString(name); err == nil && len(id) == 16 {
		return [16]byte(id), nil // Apply knows it, or refuses it
	}
	if err := v.CheckRegionName(name); err != nil {
		return [16]byte{}, err
	}
	r, ok := v.HomeNamed(name)
	if !ok {
		e := fault.New(fault.NotFound, "there is no region %q", name).WithHint("`supercluster region peer ls` lists the regions")
		e.Field = field
		return [16]byte{}, e
	}
	return r.ID, nil
}

func placementPrefix(field, name string) error {
	if name == "" {
		return fault.Field(field, "is empty").WithHint("use %s for the placement of a whole namespace", everyName)
	}
	return valid.Text(field, name, maxPlacementPrefix)
}

func placementName(m *pb.Placement) string {
	return NamespaceOf(m.GetTenant(), m.GetNamespace()).Namespace + "/" + strings.TrimPrefix(m.GetPrefix(), everyName)
}

func validPlacement(m *pb.Placement) error {
	_, err := normalPlacement(proto.Clone(m))
	return inPlace("placement", m, err)
}

func normalPlacement(m proto.Message) (proto.Message, error) {
	out := m.(*pb.Placement)
	out.Prefix, out.Epoch, out.Meta = strings.TrimPrefix(out.GetPrefix(), everyName), 0, nil
	if out.GetHome() == "" {
		return nil, fault.Field("placement.home", "is missing: specify the home region")
	}
	return out, valid.Text("placement.prefix", out.GetPrefix(), maxPlacementPrefix)
}

func putPlacement(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
	if c.ExpectRevision != 0 || c.CreateOnly {
		return record.Op{}, nil, unconditional(record.KindPlacement)
	}
	op, err := PlacementOp(v, m.(*pb.Placement), false, w)
	return op, nil, err
}

func removePlacement(v *View, ref Ref, w Write) (record.Op, error) {
	return PlacementOp(v, &pb.Placement{Tenant: ref.Tenant, Namespace: ref.Namespace, Prefix: ref.Name}, true, w)
}

// showPlacement names the home as this region calls it.
func showPlacement(v *View, in NamespaceKey, r *record.Record) proto.Message {
	m := new(pb.Placement)
	_ = proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(r.Value, m) // what cannot be read is shown by its names
	m.Tenant, m.Namespace, m.Epoch = in.Tenant, in.Namespace, 0
	if parts := strings.SplitN(r.Key.Name, "/", 3); len(parts) == 3 {
		m.Prefix = parts[2]
	}
	if v == nil {
		return m
	}
	if home, ok := v.HomeNamed(m.GetHome()); ok {
		m.Home = home.Name
	} else if own, ok := v.Tenant(DefaultTenant); ok && own.GetUid() == m.GetHome() { // it has the id of its region
		m.Home = v.region
	}
	return m
}
