package registry

import (
	"net/netip"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
	"supercluster/upgrade/normalize"
)

// Decoding is lenient where an older or newer version may have written something else than this one would, and
// strict where the view could not hold it: names that do not parse, addresses and ports that are none.

// storable reports whether a name can stand in the view's keys and in answers.
func storable(name string) bool {
	return name != "" && valid.Line("", name, valid.MaxConfigName) == nil
}

// numericID reads the id that Apply gave a tenant or namespace.
func numericID(r *record.Record) (uint32, bool) {
	id := r.Attributes.Flags
	return uint32(id), id > 0 && id <= 1<<32-1
}

func decodeTenant(r *record.Record, region string) (*pb.Tenant, bool) {
	t := new(pb.Tenant)
	id, ok := numericID(r)
	if !ok || !storable(r.Key.Name) || proto.Unmarshal(r.Value, t) != nil {
		return nil, false
	}
	t.Name, t.Id, t.Meta = r.Key.Name, id, metaOf(r).Answer(region)
	return t, true
}

func decodeNamespace(r *record.Record, region string) (*pb.Namespace, bool) {
	n := new(pb.Namespace)
	id, ok := numericID(r)
	if !ok || r.Key.Tenant == 0 || !storable(r.Key.Name) || proto.Unmarshal(r.Value, n) != nil {
		return nil, false
	}
	n.Name, n.Id, n.Meta = r.Key.Name, id, metaOf(r).Answer(region)
	return n, true
}

func decodeNode(r *record.Record) (*pb.Node, bool) {
	n := new(pb.Node)
	if !storable(r.Key.Name) || proto.Unmarshal(r.Value, n) != nil {
		return nil, false
	}
	n.Name = r.Key.Name
	return n, true
}

func decodeService(r *record.Record, in NamespaceKey) (*pb.Service, bool) {
	s := new(pb.Service)
	if !storable(r.Key.Name) || strings.Contains(r.Key.Name, "/") || proto.Unmarshal(r.Value, s) != nil {
		return nil, false
	}
	s.Tenant, s.Namespace, s.Name, s.Meta, s.Source = in.Tenant, in.Namespace, r.Key.Name, nil, nil
	defaultTLS(s) // an old record can lack the defaults
	return s, true
}

// encodeInstance returns the value of an instance's own record. It changes in while it runs.
func encodeInstance(in *pb.Instance) ([]byte, error) {
	checks := in.GetChecks()
	defer func() { in.Checks = checks }()
	in.Checks = nil
	return encode(in)
}

// decodeInstance reads an instance, without checks and without the name of its region.
func decodeInstance(r *record.Record, in NamespaceKey) (*InstanceView, bool) {
	service, id, ok := SplitInstanceName(r.Key.Name)
	p := new(pb.Instance)
	if !ok || !storable(r.Key.Name) || proto.Unmarshal(r.Value, p) != nil {
		return nil, false
	}
	normalize.Message(p)
	addr, err := netip.ParseAddr(p.GetAddress())
	if err != nil && !valid.IsResolvable(p.GetAddress()) && !isSocket(p) || !instanceFits(p) {
		return nil, false
	}
	p.Tenant, p.Namespace, p.Service, p.Id = in.Tenant, in.Namespace, service, id
	p.Checks, p.Meta, p.CheckStatus, p.Health, p.DrainUntil = nil, nil, nil, pb.Health_HEALTH_UNSPECIFIED, nil
	p.Source = nil
	if p.Weight == 0 {
		p.Weight = DefaultWeight
	}
	i := &InstanceView{
		Key: in.Service(service).InstanceIn(r.Key.Scope, id), Instance: p, Addr: addr.Unmap(), Meta: metaOf(r),
		ids: namespaceIDs{r.Key.Tenant, r.Key.Namespace}, writtenAt: writtenAt(r),
	}
	if !i.Key.IsLocal() {
		i.Origin = originOf(r)
	}
	if p.Draining && r.Attributes.Flags != 0 && r.Attributes.Flags <= maxMilli {
		i.DrainUntil, i.DrainRevision = time.UnixMilli(int64(r.Attributes.Flags)), r.Attributes.LockIndex
	}
	return i, true
}

// isSocket reports whether an instance is a valid Unix socket.
func isSocket(p *pb.Instance) bool {
	return valid.IsSocket(p.GetAddress()) && policy.CheckSocket(p) == nil
}

// maxMilli is the year 9999 in Unix milliseconds.
const maxMilli = 253_402_300_799_999

// instanceFits reports whether numbers and labels of an instance fit into the view.
func instanceFits(p *pb.Instance) bool {
	if p.GetPort() == 0 && !mayLackPort(p) && !isSocket(p) || p.GetPort() > 65535 || p.GetWeight() > maxWeight {
		return false
	}
	if strings.ContainsRune(p.GetZone(), 0) || strings.ContainsRune(p.GetNode(), 0) || strings.ContainsRune(p.GetAddress(), 0) {
		return false
	}
	for _, name := range sortedKeys(p.GetPorts()) {
		if n := p.GetPorts()[name]; n == 0 || n > 65535 {
			return false
		}
	}
	seen := make(map[string]struct{}, len(p.GetTags()))
	for _, tag := range p.GetTags() {
		if _, twice := seen[tag]; twice || tag == "" || strings.ContainsRune(tag, 0) {
			return false
		}
		seen[tag] = struct{}{}
	}
	return true
}

// splitCheck reads the name of a check or a status.
func splitCheck(r *record.Record) (service, id, check string, ok bool) {
	service, id, check, ok = SplitCheckName(r.Key.Name)
	return service, id, check, ok && storable(r.Key.Name)
}

func decodeCheck(r *record.Record, id string) (*pb.Check, bool) {
	c := new(pb.Check)
	if proto.Unmarshal(r.Value, c) != nil {
		return nil, false
	}
	c.Id = id
	return c, true
}

func decodeStatus(r *record.Record, id string) (*pb.CheckStatus, bool) {
	s := new(pb.CheckStatus)
	if proto.Unmarshal(r.Value, s) != nil {
		return nil, false
	}
	s.CheckId = id
	return s, true
}

// Host returns the address if it is a host name, and otherwise "".
func (i *InstanceView) Host() string {
	if i.Addr.IsValid() || i.Socket() != "" {
		return ""
	}
	return i.Instance.GetAddress()
}

// Socket returns the path if the address is a Unix socket, and otherwise "".
func (i *InstanceView) Socket() string {
	if path, ok := strings.CutPrefix(i.Instance.GetAddress(), valid.SocketPrefix); ok {
		return path
	}
	return ""
}
