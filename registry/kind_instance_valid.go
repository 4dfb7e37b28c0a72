package registry

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/consulname"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

// normalInstance checks an instance and fills in what it leaves out. Checks come out ordered by id.
func normalInstance(in *pb.Instance, k NamespaceKey) (*pb.Instance, error) {
	return normalInstanceFrom(nil, in, k)
}

// normalInstanceFrom is normalInstance for an instance with an origin, which may be nil.
func normalInstanceFrom(origin *pb.InstanceOrigin, in *pb.Instance, k NamespaceKey) (*pb.Instance, error) {
	out := proto.CloneOf(in)
	out.Tenant, out.Namespace = k.Tenant, k.Namespace
	// What only answers have.
	out.Handover = nil
	out.Meta, out.Health, out.CheckStatus, out.Region, out.DrainUntil = nil, pb.Health_HEALTH_UNSPECIFIED, nil, "", nil
	out.Source, out.Origin = nil, origin
	if err := valid.UnreservedLabel("instance.service", in.GetService()); err != nil {
		return nil, err
	}
	if err := cmp.Or(normalAddress(out), policy.CheckBackup(out), normalIdentity(out)); err != nil {
		return nil, err
	}
	if out.Id == "" {
		out.Id = defaultID(out)
	}
	if err := valid.InstanceID("instance.id", out.Id); err != nil {
		return nil, err
	}
	if err := normalPlace(out); err != nil {
		return nil, err
	}
	if err := checkConsulNames(out); err != nil {
		return nil, err
	}
	// Answers include the maintenance check, and clients may register what they have read.
	checks, err := normalChecks("instance.checks", slices.DeleteFunc(out.GetChecks(), isMaintenance))
	if err != nil {
		return nil, err
	}
	out.Checks = checks
	if err := checkConsulChecks(checks); err != nil || out.GetDeregisterAfter() == nil {
		return out, err
	}
	const field = "instance.deregister_after"
	if len(checks) == 0 {
		return nil, fault.Field(field, "requires a check, because an instance without checks never becomes critical")
	}
	return out, valid.Duration(field, &out.DeregisterAfter, 0, minDeregisterAfter, maxDeregisterAfter)
}

// normalAddress checks address and ports.
func normalAddress(out *pb.Instance) error {
	if valid.IsSocket(out.GetAddress()) {
		return policy.CheckSocket(out)
	}
	address, err := valid.AddressOrHost("instance.address", out.GetAddress())
	if err != nil {
		return err
	}
	out.Address = address
	if (out.GetSidecarPort() != 0 || out.GetProxyless()) && valid.IsResolvable(address) {
		return fault.Field("instance.address", "%s is a host name, but an instance with `sidecar_port` or `proxyless` needs an IP address", valid.Quote(address))
	}
	if out.GetPort() == 0 && mayLackPort(out) {
		if out.GetSidecarPort() != 0 && !hasOnlyNamedPorts(out) || out.GetProxyless() {
			return fault.Field("instance.port", "is required with `sidecar_port` and `proxyless`")
		}
	} else if err := valid.Port("instance.port", out.GetPort()); err != nil {
		return err
	}
	if n := len(out.GetPorts()); n > maxPorts {
		return fault.Field("instance.ports", "has %d ports, the limit is %d", n, maxPorts)
	}
	for _, name := range sortedKeys(out.GetPorts()) {
		if err := valid.Label("instance.ports", name); err != nil {
			return err
		}
		if err := valid.Port("instance.ports["+name+"]", out.GetPorts()[name]); err != nil {
			return err
		}
	}
	if err := policy.CheckMeshGateway(out); err != nil {
		return err
	}
	return policy.CheckSidecar(out)
}

// checkSocketProbes rejects the probes that cannot reach an instance at a Unix socket.
func checkSocketProbes(in *pb.Instance, w Write) error {
	if !valid.IsSocket(in.GetAddress()) {
		return nil
	}
	for i, c := range in.GetChecks() {
		switch field := valid.Indexed("instance.checks", i); {
		case !Probes(c.GetType()):
		case !w.ProbesSockets:
			return fault.Field(field, "the servers cannot probe a Unix socket").WithHint("use a ttl check, or `proxy_check` in a resilience policy")
		case (c.GetAddress() == "") != (c.GetPort() == 0):
			return fault.Field(field, "a Unix socket has no port").WithHint("specify both `address` and `port`, or neither to probe the socket")
		case c.GetAddress() == "" && c.GetType() == pb.CheckType_CHECK_TYPE_UDP:
			return fault.Field(field, "a Unix socket cannot receive UDP").WithHint("use a tcp check")
		}
	}
	return nil
}

// mayLackPort reports whether an instance is from the Consul API or a discovery provider, where ports are optional.
func mayLackPort(in *pb.Instance) bool {
	return in.GetConsul() != nil || in.GetConsulNode() != nil || in.GetOrigin() != nil || hasOnlyNamedPorts(in)
}

// hasOnlyNamedPorts reports whether an instance is a Kubernetes pod that lacks the default port of its Service, but has others.
func hasOnlyNamedPorts(in *pb.Instance) bool {
	return in.GetPort() == 0 && len(in.GetPorts()) > 0 && in.GetMetadata()[ControllerMetadata] != ""
}

// normalPlace checks zone, weight and labels.
func normalPlace(out *pb.Instance) error {
	if err := valid.Zone("instance.zone", out.GetZone()); err != nil {
		return err
	}
	if out.Weight > maxWeight {
		return fault.Field("instance.weight", "%d exceeds the maximum of %d", out.GetWeight(), maxWeight)
	}
	if out.Weight == 0 {
		out.Weight = DefaultWeight
	}
	sorted, err := valid.Tags("instance.tags", out.GetTags())
	if err != nil {
		return err
	}
	out.Tags = sorted
	return valid.Metadata("instance.metadata", out.GetMetadata())
}

// defaultID is `<address>-<port>` without the colons of IPv6, which URLs and file names do not like.
func defaultID(in *pb.Instance) string {
	if valid.IsSocket(in.GetAddress()) {
		sum := sha256.Sum256([]byte(in.GetAddress()))
		return "unix-" + hex.EncodeToString(sum[:8])
	}
	host := strings.TrimLeft(strings.ReplaceAll(in.GetAddress(), ":", "-"), "-")
	if len(host) > valid.MaxInstanceID-len("-65535") {
		sum := sha256.Sum256([]byte(host))
		host = host[:valid.MaxLabel] + "-" + hex.EncodeToString(sum[:8])
	}
	return host + "-" + strconv.FormatUint(uint64(in.GetPort()), 10)
}

// checkConsulNames checks that the names for the Consul API map to the native ones. Permissions use the
// native names, so a writer could otherwise pose as another service or node.
func checkConsulNames(in *pb.Instance) error {
	if in.GetConsulNode() != nil {
		return checkCatalogNode(in)
	}
	if node := in.GetNode(); node != "" && consulname.Node(node) != node {
		return fault.Field("instance.node", "%s is not the ID of a catalog node", valid.Quote(node)).WithHint("use %q", consulname.Node(node))
	}
	c := in.GetConsul()
	switch {
	case c == nil:
		return nil
	case in.GetNode() == "":
		return fault.Field("instance.node", "is required with `consul`")
	case c.GetId() == "":
		return fault.Field("instance.consul.id", "is empty")
	}
	return cmp.Or(
		checkMapping("instance.consul.name", ConsulName(in), consulname.Service(ConsulName(in)), in.GetService()),
		checkMapping("instance.consul.id", c.GetId(), consulname.Instance(c.GetId(), in.GetNode()), in.GetId()),
		checkFields("instance.consul.fields", c.GetFields()))
}

// ConsulName returns the name that an instance gives its service in the Consul API.
func ConsulName(in *pb.Instance) string { return cmp.Or(in.GetConsul().GetName(), in.GetService()) }

func checkCatalogNode(in *pb.Instance) error {
	const field = "instance.consul_node"
	n := in.GetConsulNode()
	switch {
	case in.GetService() != consulname.NodeService:
		return fault.Field(field, "is only valid for the service %q", consulname.NodeService)
	case n.GetName() == "":
		return fault.Field(field+".name", "is empty")
	case in.GetNode() != "" || in.GetConsul() != nil || in.GetPort() != 0 || len(in.GetPorts()) > 0:
		return fault.Field(field, "cannot be combined with `node`, `consul`, `port` or `ports`")
	}
	return cmp.Or(
		checkMapping(field+".name", n.GetName(), consulname.Node(n.GetName()), in.GetId()),
		checkFields(field+".fields", n.GetFields()))
}

// checkConsulChecks is checkConsulNames for checks that have their IDs.
func checkConsulChecks(checks []*pb.Check) error {
	for _, check := range checks {
		c := check.GetConsul()
		if c == nil {
			continue
		}
		field := "instance.checks[" + check.GetId() + "].consul"
		if c.GetId() == "" {
			return fault.Field(field+".id", "is empty")
		}
		if err := cmp.Or(checkMapping(field+".id", c.GetId(), consulname.Check(c.GetId()), check.GetId()), checkFields(field+".fields", c.GetFields())); err != nil {
			return err
		}
	}
	return nil
}

func checkMapping(field, name, mapped, native string) error {
	if mapped != native {
		return fault.Field(field, "%s maps to %q, not to %q", valid.Quote(name), mapped, native)
	}
	return nil
}

func checkFields(field, text string) error {
	if text != "" && (text[0] != '{' || !json.Valid([]byte(text))) {
		return fault.Field(field, "is not a JSON object")
	}
	return nil
}

// checkIDOnNode rejects a registration whose ID another service has on the same node, unless that instance is leaving.
func (v *View) checkIDOnNode(r *registration, leaving func(InstanceKey) bool) error {
	if r.now.GetNode() == "" || r.was != nil && r.was.Instance.GetNode() == r.now.GetNode() {
		return nil
	}
	other, ok := v.InstanceByID(r.key.Service.In(), record.ScopeRegion, r.key.ID)
	if !ok || other.Key == r.key || leaving != nil && leaving(other.Key) {
		return nil
	}
	return fault.New(fault.Exists, "another service already has the ID %q on node %q", r.key.ID, r.now.GetNode()).
		WithHint("deregister that instance, or use another ID")
}

// guardService rejects a registration that does not fit the other instances of its service, and adds the comparison that
// keeps this true until the transaction applies: the instance that it was judged by still exists, or the service is still empty.
func (v *View) guardService(r *registration, t *record.Txn) error {
	named := r.now.GetConsul() != nil
	if !named && r.key.Service.Name != consulname.NodeService {
		return nil
	}
	var local []*InstanceView
	if s, ok := v.Service(r.key.Service); ok {
		local = s.Local()
	}
	if !named && r.now.GetConsulNode() == nil { // it must work below LevelHardened, which has no comparison of a range
		if len(local) == 0 {
			return nil
		}
		return checkSameService(r.now, cmp.Or(r.was, local[0]).Instance)
	}
	if len(local) == 0 {
		first := r.ids.key(record.KindInstance, r.key.Service.Name+"/")
		empty, read := unchanged(first, 0), peek(first)
		empty.Ranged, empty.To = true, record.PrefixEnd(first.Name)
		read.Range.To = empty.To
		t.Compare, t.Else = append(t.Compare, empty), append(t.Else, read)
		return nil
	}
	witness := cmp.Or(r.was, local[0])
	if named && witness.Instance.GetConsul() == nil {
		witness = local[max(0, slices.IndexFunc(local, func(i *InstanceView) bool { return i.Instance.GetConsul() != nil }))]
	}
	if err := checkSameService(r.now, witness.Instance); err != nil {
		return err
	}
	key := r.ids.instance(witness.Key)
	t.Compare, t.Else = append(t.Compare, created(key, witness.CreateRevision)), append(t.Else, peek(key))
	return nil
}

// checkSameService rejects an instance that cannot be in one service with an existing one: only one of them is a
// catalog node, or its Consul name is another one that maps to the same label.
func checkSameService(in, existing *pb.Instance) error {
	switch node, amongNodes := in.GetConsulNode() != nil, existing.GetConsulNode() != nil; {
	case node && !amongNodes:
		return fault.New(fault.Exists, "cannot register a catalog node: the namespace has an ordinary service named %q", consulname.NodeService).
			WithHint("give that service another name, or use another namespace for the Consul catalog")
	case !node && amongNodes:
		return fault.New(fault.Exists, "the service %q holds the nodes of the Consul catalog in this namespace", consulname.NodeService).
			WithHint("use another service name")
	case in.GetConsul() != nil && !sameConsulName(existing, in):
		return nameCollision(in, existing)
	}
	return nil
}

func sameConsulName(a, b *pb.Instance) bool { return strings.EqualFold(ConsulName(a), ConsulName(b)) }

func nameCollision(in, existing *pb.Instance) error {
	return fault.New(fault.Exists, "the service name %s collides with %s: both map to %q", valid.Quote(ConsulName(in)), valid.Quote(ConsulName(existing)), in.GetService()).
		WithHint("use the existing name, or one that differs in a letter or digit")
}
