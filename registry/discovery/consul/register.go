package consul

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/consulname"
	"supercluster/registry/discovery"
	"supercluster/registry/discovery/httpsource"
)

const (
	// nodeAddress is never used, because each service has its own.
	nodeAddress = "supercluster.invalid"
	checkPrefix = "service:"
	// Consul's limits for Meta.
	maxMeta, maxMetaKey, maxMetaValue = 64, 128, 512
	maxNodeLabel                      = 40
)

// registrar keeps our instances on a node of Consul's catalog that has no agent.
type registrar struct {
	owner, node string
}

type registration struct {
	service definition
	status  string
}

func newRegistrar(owner string) registrar {
	label, sum := consulname.Service(owner), sha256.Sum256([]byte(owner))
	return registrar{owner: owner, node: fmt.Sprintf("supercluster-%s-%x", label[:min(len(label), maxNodeLabel)], sum[:4])}
}

// Register implements discovery.Registrar. It writes what differs from Consul's current state, and removes the node with
// its last instance.
func (p *provider) Register(ctx context.Context, instances []discovery.Endpoint) error {
	wanted, serving := map[string]registration{}, servingPriorities(instances)
	for i := range instances {
		// A copy that another provider has registered through our Consul API must not travel on.
		if in := &instances[i]; in.Metadata[wire.OriginKey] == "" && in.Port != 0 && in.Service != serverService && in.Service != consulname.NodeService {
			r := p.registrationOf(in)
			if lowest, ok := serving[in.Service]; ok && in.Priority > lowest { // Consul has no backups
				r.status = wire.Critical
			}
			wanted[r.service.ID] = r
		}
	}
	c, err := p.connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return p.reconcile(ctx, c, wanted)
}

// servingPriorities returns the lowest priority among the healthy instances of each service.
func servingPriorities(instances []discovery.Endpoint) map[string]uint32 {
	serving := map[string]uint32{}
	for i := range instances {
		in := &instances[i]
		if lowest, ok := serving[in.Service]; !in.Draining && in.Health != pb.Health_HEALTH_CRITICAL && (!ok || in.Priority < lowest) {
			serving[in.Service] = in.Priority
		}
	}
	return serving
}

func (r *registrar) reconcile(ctx context.Context, c *client, wanted map[string]registration) error {
	have, err := r.read(ctx, c)
	if err != nil {
		return err
	}
	if len(wanted) == 0 && have != nil {
		return c.put(ctx, "catalog/deregister", wire.Deregistration{Node: r.node})
	}
	// The group has no context, so that one rejected instance does not hold up the others.
	var writes errgroup.Group
	writes.SetLimit(concurrency)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	refused := refusals{reasons: map[string]error{}}
	write := func(service string, isNew bool, path string, body any) {
		writes.Go(func() error {
			err := refused.denial(service)
			if err == nil {
				err = c.put(ctx, path, body)
			}
			switch {
			case err == nil:
				return nil
			case fault.Is(err, fault.Denied), fault.Is(err, fault.Invalid):
				refused.add(service, isNew, err)
				return nil
			case fault.Is(err, fault.Deadline):
				stop()
			}
			return fmt.Errorf("service %s: %w", service, err)
		})
	}
	for id, want := range wanted {
		if old, exists := have[id]; !want.equal(old) {
			write(want.service.Service, !exists, "catalog/register", r.body(want))
		}
	}
	for id, old := range have {
		if _, ok := wanted[id]; !ok {
			write(old.service.Service, false, "catalog/deregister", wire.Deregistration{Node: r.node, ServiceID: id})
		}
	}
	if err := writes.Wait(); err != nil || len(refused.reasons) == 0 {
		return err
	}
	return &discovery.RefusedError{Reasons: refused.reasons, Missing: refused.missing}
}

// refusals collects the writes that Consul has refused. It is safe for concurrent use.
type refusals struct {
	mu      sync.Mutex
	reasons map[string]error // by service
	missing int
}

// denial returns the error with which the ACL has denied a service, which applies to all of its instances.
func (r *refusals) denial(service string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.reasons[service]; fault.Is(err, fault.Denied) {
		return err
	}
	return nil
}

func (r *refusals) add(service string, isNew bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reasons[service] = err; isNew {
		r.missing++
	}
}

func (c *client) put(ctx context.Context, path string, body any) error {
	_, err := c.Call(ctx, requestTimeout, httpsource.Request{Method: http.MethodPut, Path: "/v1/" + path, Query: c.scope, Body: body}, nil)
	return err
}

// read returns what the node has, or nil if it does not exist.
func (r *registrar) read(ctx context.Context, c *client) (map[string]registration, error) {
	var node *struct {
		Node     struct{ Meta map[string]string }
		Services map[string]definition
	}
	if _, err := c.read(ctx, "catalog/node/"+r.node, &node); err != nil || node == nil {
		return nil, err
	}
	if node.Node.Meta[wire.OriginKey] != r.owner {
		return nil, fault.New(fault.Conflict, "Consul has a node %s that this provider did not register", r.node).WithHint("deregister that node")
	}
	var checks []check
	if _, err := c.read(ctx, "health/node/"+r.node, &checks); err != nil {
		return nil, err
	}
	statuses := map[string]string{}
	for _, c := range checks {
		statuses[c.CheckID] = c.Status
	}
	have := map[string]registration{}
	for _, s := range node.Services {
		have[s.ID] = registration{service: s, status: statuses[checkPrefix+s.ID]}
	}
	return have, nil
}

func (r *registrar) body(want registration) any {
	return map[string]any{
		"Node": r.node, "Address": nodeAddress, "Service": want.service,
		"NodeMeta": map[string]string{wire.OriginKey: r.owner, "external-source": "supercluster"},
		"Check": map[string]string{
			"CheckID": checkPrefix + want.service.ID, "ServiceID": want.service.ID, "Name": "Health in SuperCluster", "Status": want.status,
		},
	}
}

func (r *registrar) registrationOf(in *discovery.Endpoint) registration {
	weight := max(int(in.Weight+registry.DefaultWeight/2)/registry.DefaultWeight, 1)
	out := registration{status: wire.Passing, service: definition{
		ID: in.Service + "." + in.ID, Service: in.Service, Address: in.Address, Port: int(in.Port), Tags: in.Tags,
		Meta: r.metaOf(in), Weights: wire.Weights{Passing: weight, Warning: weight},
	}}
	switch {
	case in.Draining, in.Health == pb.Health_HEALTH_CRITICAL:
		out.status = wire.Critical
	case in.Health == pb.Health_HEALTH_WARNING:
		out.status = wire.Warning
	}
	return out
}

// metaOf adds the zone and the named ports to the metadata, and omits what Consul would reject.
func (r *registrar) metaOf(in *discovery.Endpoint) map[string]string {
	meta := map[string]string{wire.OriginKey: r.owner}
	add := func(key, value string) {
		key = strings.Map(func(c rune) rune {
			if 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' {
				return c
			}
			return '_'
		}, key)
		fits := key != "" && len(key) <= maxMetaKey && len(value) <= maxMetaValue && len(meta) < maxMeta
		if _, taken := meta[key]; fits && !taken && !strings.HasPrefix(key, "consul-") {
			meta[key] = value
		}
	}
	if in.Zone != "" {
		add(zoneKeys[0], in.Zone)
	}
	for _, name := range slices.Sorted(maps.Keys(in.Ports)) {
		add("port-"+name, strconv.Itoa(int(in.Ports[name])))
	}
	for _, key := range slices.Sorted(maps.Keys(in.Metadata)) {
		add(key, in.Metadata[key])
	}
	return meta
}

func (r registration) equal(other registration) bool {
	a, b := &r.service, &other.service
	return r.status == other.status && a.Service == b.Service && a.Address == b.Address && a.Port == b.Port && a.Weights == b.Weights &&
		slices.Equal(a.Tags, b.Tags) && maps.Equal(a.Meta, b.Meta)
}
