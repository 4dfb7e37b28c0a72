package register

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"supercluster/api/consul/agentapi"
	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

const uuidLength = 36

var (
	uuidFormat = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)
	accepted   = endpoint.Response{Encoded: []byte("true")}
)

func (g *Registrar) catalogEndpoints() []endpoint.Endpoint {
	deregister := rpc.Row("CatalogDeregister", access.VerbDelete, access.KindInstance, core.ClassWrite, rpc.Small, slog.LevelInfo)
	deregister.OrVerb = access.VerbPut // which removes a check
	return []endpoint.Endpoint{
		{
			Verb: http.MethodPut, Path: "/v1/catalog/register", Handle: g.register, Forwarding: endpoint.ByHandler,
			Row: rpc.Row("CatalogRegister", access.VerbPut, access.KindInstance, core.ClassWrite, rpc.Medium, slog.LevelInfo),
		},
		{Verb: http.MethodPut, Path: "/v1/catalog/deregister", Handle: g.deregister, Forwarding: endpoint.ByHandler, Row: deregister},
	}
}

// elsewhere reports whether a write is for another region, and sets r.Datacenter. The datacenter in the body
// takes precedence over `dc`. In a forwarded request, it is the origin's name for this region.
func (g *Registrar) elsewhere(r *endpoint.Request, inBody string) bool {
	switch {
	case inBody == "" || r.Origin != nil:
	case strings.EqualFold(inBody, g.cfg.Datacenter) || g.cfg.Views.View().IsLocalRegion(inBody):
		r.Datacenter = ""
	default:
		r.Datacenter = strings.ToLower(inBody)
	}
	return r.Datacenter != ""
}

func validateNode(n *wire.Node) error {
	if n.Node == "" {
		return rejected("Must provide node")
	}
	if n.ID != "" && len(n.ID) != uuidLength {
		return rejected("Bad node ID: uuid string is wrong length")
	}
	if n.ID != "" && !uuidFormat.MatchString(n.ID) {
		return rejected("Bad node ID: uuid is improperly formatted")
	}
	return nil
}

// normalizeService validates a service of the catalog and fills in its defaults.
func normalizeService(node string, s *wire.Service) error {
	if err := s.Proxy.Normalize(); err != nil {
		return malformedOp{endpoint.Errorf(http.StatusBadRequest, "Request decode failed: %v", err)}
	}
	if err := agentapi.ValidateService(s); err != nil {
		return rejected("%v", err)
	}
	switch s.ID = cmp.Or(s.ID, s.Service); {
	case s.Service == "":
		return rejected("Must provide service name (Service.Service) when service ID is provided")
	case agentapi.IsAnyAddress(s.Address):
		return rejected("Invalid service address")
	case s.PeerName != "":
		return errPeerName()
	}
	if err := agentapi.ValidateMeta(s.Meta, s.Kind != ""); err != nil {
		return rejected("failed inserting service: Invalid Service Meta for node %s and serviceID %s: %v", node, s.ID, err)
	}
	if agentapi.ValidateWeights(s.Weights) != nil { // the Go client sends zeros for the default
		s.Weights = nil
	}
	return nil
}

// normalizeCheck validates a check of the catalog and fills in its defaults.
func normalizeCheck(node string, c *wire.Check) error {
	switch c.CheckID = cmp.Or(c.CheckID, c.Name); {
	case c.CheckID == "":
		return rejected("failed inserting check: it has neither a CheckID nor a Name")
	case c.Node != "" && !strings.EqualFold(c.Node, node):
		return rejected("Node '%s' for check '%s' doesn't match register request node '%s'", c.Node, c.CheckID, node)
	case c.Status != "" && !agentapi.IsStatus(c.Status):
		return rejected("failed inserting check %q: the status must be passing, warning or critical", c.CheckID)
	}
	if c.CheckID != wire.SerfCheck {
		c.Type = cmp.Or(c.Type, convert.CheckType(&c.Definition))
	}
	return nil
}

// normalizeRegistration validates a registration, and returns the node.
func (g *Registrar) normalizeRegistration(r *endpoint.Request, reg *wire.Registration) (*wire.Node, error) {
	node := &wire.Node{ID: reg.ID, Node: reg.Node, Address: reg.Address, TaggedAddresses: reg.TaggedAddresses, Meta: reg.NodeMeta, Locality: reg.Locality}
	if err := validateNode(node); err != nil {
		return nil, err
	}
	if reg.Address == "" && !reg.SkipNodeUpdate {
		return nil, rejected("Must provide address if SkipNodeUpdate is not set")
	}
	partition, namespace, mixed := reg.Partition, "", false
	use := func(p, ns string) {
		partition, namespace = cmp.Or(partition, p), cmp.Or(namespace, ns)
		mixed = mixed || p != "" && p != partition || ns != "" && ns != namespace
	}
	if reg.Service != nil {
		if err := normalizeService(reg.Node, reg.Service); err != nil {
			return nil, err
		}
		use(reg.Service.Partition, reg.Service.Namespace)
	}
	for _, c := range reg.Checks {
		if err := normalizeCheck(reg.Node, c); err != nil {
			return nil, err
		}
		use(c.Partition, c.Namespace)
	}
	if mixed {
		return nil, endpoint.Errorf(http.StatusBadRequest, "A registration cannot span several partitions or namespaces")
	}
	agentapi.UseNamespace(r, r.Tenant(partition), namespace)
	return node, nil
}

func (g *Registrar) register(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	reg, err := decodeRegistration(r)
	if err != nil {
		return endpoint.Response{}, err
	}
	node, err := g.normalizeRegistration(r, reg)
	if err != nil {
		return endpoint.Response{}, err
	}
	if g.elsewhere(r, reg.Datacenter) {
		return forward(ctx, r)
	}
	var serviceID, name string
	if reg.Service != nil {
		serviceID, name = reg.Service.ID, reg.Service.Service
	} else if len(reg.Checks) > 0 {
		serviceID = reg.Checks[0].ServiceID
	}
	err = g.inTurn(ctx, r.Namespace, reg.Node, serviceID, name, func() error {
		return g.edit(ctx, r, func(d *draft) error { return d.register(node, reg) })
	})
	if err == nil {
		err = g.renewSerfCheck(ctx, r, reg)
	}
	return accepted, err
}

func (d *draft) register(node *wire.Node, reg *wire.Registration) error {
	if _, exists := d.nodeAddress(reg.Node); !exists || !reg.SkipNodeUpdate {
		if err := d.setNode(node); err != nil {
			return err
		}
	}
	if reg.Service != nil {
		if _, err := d.setService(reg.Node, reg.Service); err != nil {
			return err
		}
	} else if len(reg.Checks) == 0 {
		return d.allowNode(access.VerbPut, reg.Node)
	}
	for _, c := range reg.Checks {
		if err := d.setCatalogCheck(reg.Node, c); err != nil {
			return err
		}
	}
	return nil
}

// renewSerfCheck restarts the TTL of a serfHealth check that a registration includes.
func (g *Registrar) renewSerfCheck(ctx context.Context, r *endpoint.Request, reg *wire.Registration) error {
	at := slices.IndexFunc(reg.Checks, func(c *wire.Check) bool { return c.CheckID == wire.SerfCheck && c.ServiceID == "" })
	if at < 0 {
		return nil
	}
	c, d := reg.Checks[at], g.draft(g.cfg.Views.View(), r)
	node, id := d.node(reg.Node), consulname.Check(wire.SerfCheck)
	if node.check(id).GetType() != pb.CheckType_CHECK_TYPE_TTL {
		return nil
	}
	return g.cfg.Core.Instances.Report(ctx, r.Caller, node.key, id, convert.Health(c.Status), c.Output)
}

func (g *Registrar) deregister(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	req, err := decodeDeregistration(r)
	if err != nil {
		return endpoint.Response{}, err
	}
	if err := validateNode(&wire.Node{Node: req.Node}); err != nil {
		return endpoint.Response{}, err
	}
	agentapi.UseNamespace(r, r.Tenant(req.Partition), req.Namespace)
	if g.elsewhere(r, req.Datacenter) {
		return forward(ctx, r)
	}
	verb := access.VerbDelete
	if req.ServiceID == "" && req.CheckID != "" {
		verb = access.VerbPut
	}
	g.extendToServices(r, verb, req.Node)
	return accepted, g.edit(ctx, r, func(d *draft) error { return d.deregister(req) })
}

// extendToServices lets a Consul token that may write a node remove the services on it or their checks, as Consul does.
func (g *Registrar) extendToServices(r *endpoint.Request, verb access.Verb, node string) {
	if !r.HasConsulToken() || !mayDeleteNode(r, node) {
		return
	}
	removal := func(kind access.Thing, name string) access.NameRange {
		return access.NameRange{Kind: kind, Verbs: []access.Verb{verb}, From: name, To: name + "\x00"}
	}
	var services []access.NameRange
	for in := range g.cfg.Views.View().NodeInstances(r.Namespace, record.ScopeRegion, consulname.Node(node)) {
		services = append(services, removal(access.KindInstance, about(verb, in.Key).Name),
			removal(access.KindConsulACL, consulacl.ServiceNames+convert.ServiceName(in.Instance)))
	}
	r.Caller.Principal = r.Extended(services...)
}

// deregister deletes a service, a check or a node. As in Consul, one that does not exist is an error only for
// a caller who may not delete the node.
func (d *draft) deregister(req *wire.Deregistration) error {
	what, id := "service", req.ServiceID
	switch {
	case req.ServiceID != "":
		if e := d.service(req.Node, req.ServiceID); e != nil {
			return d.deleteService(e)
		}
	case req.CheckID != "":
		if e := d.owner(req.Node, req.CheckID); e != nil {
			return d.deleteCheck(req.Node, e, req.CheckID)
		}
		what, id = "check", req.CheckID
	default:
		return cmp.Or(d.deleteNode(req.Node), d.rejectNative(req.Node, ""))
	}
	if !mayDeleteNode(d.request, req.Node) {
		return stale{rejected("Unknown %s ID '%s'", what, id)}
	}
	return d.rejectNative(req.Node, req.ServiceID)
}

// rejectNative returns an error for a node, or a service on it, that only stands for native instances.
func (d *draft) rejectNative(name, serviceID string) error {
	for range d.view.NodeInstances(d.ns, record.ScopeRegion, consulname.Node(name)) {
		return nil
	}
	node, ok := d.reader.Node(name)
	if !ok || node.Record != nil || node.Server != nil {
		return nil
	}
	if !slices.ContainsFunc(d.reader.NodeServices(node), func(s *wire.Service) bool { return serviceID == "" || s.ID == serviceID }) {
		return nil
	}
	return endpoint.Errorf(http.StatusBadRequest, "The instances on node %q were registered with the native API: remove them with `supercluster service deregister`", name)
}
