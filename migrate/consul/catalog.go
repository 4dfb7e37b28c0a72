package consul

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/registry/consulname"
)

// serverService is the service that the servers of both products offer.
const serverService = "consul"

var errHiddenHere = fault.New(fault.Denied, "an import needs the permission to list all instances of the namespace")

// catalogCopy copies nodes with their services. Its maps do not change once the copy has started.
type catalogCopy struct {
	*importer
	// labels has the name that each native service stands for.
	labels map[string]string
	// holders has the names of the nodes here by their IDs.
	holders map[string]string
	// copied has the IDs of the services in the ledger by node.
	copied map[string][]string
}

func (m *importer) copyCatalog(ctx context.Context) error {
	c := &catalogCopy{importer: m, labels: map[string]string{}, holders: map[string]string{}, copied: map[string][]string{}}
	names, err := c.survey(ctx)
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)
	for _, name := range names {
		group.Go(func() error {
			err := c.copyNode(ctx, name)
			if e, ok := fault.As(err); ok && e.Kind == fault.Conflict {
				m.note(subject{Kind: KindNode, Name: name}, Failed, e.Text())
				return nil
			}
			return err
		})
	}
	err = group.Wait()
	if n := m.report.StaticChecks; n > 0 {
		m.report.warn("nothing runs the imported checks here: %d of them stay passing or warning even if their services fail; "+
			"repeat the import with --prune until `supercluster agent` runs on their nodes", n)
	}
	return err
}

// survey fills in the maps, and returns the lowercase names of the nodes that Consul has or had.
func (c *catalogCopy) survey(ctx context.Context) (names []string, err error) {
	for _, side := range []*API{c.target, c.source} { // a name that is in use here keeps its service
		var nodes []wire.Node
		var services map[string][]string
		hidesNodes, err := side.get(ctx, "catalog/nodes", &nodes)
		if err != nil {
			return nil, err
		}
		hidesServices, err := side.get(ctx, "catalog/services", &services)
		if err != nil {
			return nil, err
		}
		if side == c.target && (hidesNodes || hidesServices) {
			return nil, errHiddenHere
		}
		c.hidden(PartServices, hidesNodes || hidesServices)
		for _, name := range slices.Sorted(maps.Keys(services)) {
			if label := consulname.Service(name); c.labels[label] == "" {
				c.labels[label] = name
			}
		}
		for _, n := range nodes {
			if side == c.source {
				names = append(names, strings.ToLower(n.Node))
			} else if n.ID != "" {
				c.holders[strings.ToLower(n.ID)] = n.Node
			}
		}
	}
	for _, s := range slices.Concat(c.ledger.subjects(KindNode), c.ledger.subjects(KindService)) {
		if names = append(names, s.Name); s.Kind == KindService {
			c.copied[s.Name] = append(c.copied[s.Name], s.Part)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func (c *catalogCopy) copyNode(ctx context.Context, name string) error {
	there, filtered, err := c.source.readNode(ctx, name)
	if err != nil {
		return err
	}
	c.hidden(PartServices, filtered)
	there.dropLiveness()
	here, _, err := c.target.readNode(ctx, name)
	if err != nil || there.Node == nil && !c.seesAll(PartServices) {
		return err
	}
	s := subject{Kind: KindNode, Name: name}
	if result, reason := c.obstacle(there, here); result != "" {
		if there.Node != nil {
			c.note(s, result, reason)
			c.skipServices(name, there)
		}
		return nil
	}
	if there.Node == nil {
		return c.removeNode(ctx, name, there, here)
	}
	result, err := c.copyItem(ctx, s, there, here)
	if err != nil {
		return err
	}
	// Without the checks of their node, the services could be healthier than they are.
	if result == Failed || result == Kept && here.Node == nil {
		c.skipServices(name, there)
		return nil
	}
	_, err = c.copyServices(ctx, name, there, here)
	return err
}

// obstacle returns a result for a node that must be left alone.
func (c *catalogCopy) obstacle(there, here *node) (result, reason string) {
	switch {
	case here.isManaged() && here.Services[serverService] != nil && c.lacksServices(there, here):
		return Failed, "a SuperCluster server has its name, so its services are not copied; rename the node in Consul, or register them with that server"
	case here.isManaged():
		return Skipped, "it belongs to an agent or a server here"
	case there.Node == nil:
		return "", ""
	case there.Node.Meta[wire.OriginKey] != "":
		return Skipped, "a discovery provider of SuperCluster has registered it"
	case here.Node == nil && len(there.Services) == 1 && there.Services[serverService] != nil:
		return Skipped, "it is a Consul server without other services"
	}
	// The write would rename that node, and delete its services.
	if holder := c.holders[strings.ToLower(there.Node.ID)]; holder != "" && !strings.EqualFold(holder, there.Node.Node) {
		if result = Skipped; c.lacksServices(there, here) {
			result = Failed
		}
		return result, fmt.Sprintf("the node %s has its ID here; remove that node, and repeat the import", holder)
	}
	return "", ""
}

// lacksServices reports whether a service that an import would not skip is missing from the node here.
func (c *catalogCopy) lacksServices(there, here *node) bool {
	for id, s := range there.Services {
		if result, _ := c.unfit(s); result != Skipped && here.Services[id] == nil {
			return true
		}
	}
	return false
}

func (c *catalogCopy) skipServices(name string, there *node) {
	for id, s := range there.Services {
		if s.Service != serverService {
			c.note(subject{KindService, name, id}, Skipped, "its node is not copied")
		}
	}
}

// removeNode handles a node that Consul no longer has. Deleting it would also delete the services that are left on it.
func (c *catalogCopy) removeNode(ctx context.Context, name string, there, here *node) error {
	deleted, err := c.copyServices(ctx, name, there, here)
	if err != nil {
		return err
	}
	s := subject{Kind: KindNode, Name: name}
	if c.Prune && deleted < len(here.Services) {
		c.resolve(state{subject: s, version: here.version("")})
		c.note(s, Kept, "it was removed from Consul, but has other services here")
		return nil
	}
	_, err = c.copyItem(ctx, s, there, here)
	return err
}

func (c *catalogCopy) copyServices(ctx context.Context, name string, there, here *node) (deleted int, err error) {
	ids := slices.Collect(maps.Keys(there.Services))
	if c.seesAll(PartServices) {
		ids = append(ids, c.copied[name]...)
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		s := subject{KindService, name, id}
		if result, reason := c.unfit(there.Services[id]); result == Skipped && slices.Contains(c.copied[name], id) {
			delete(there.Services, id) // it has replaced the service that was copied
		} else if result != "" {
			c.note(s, result, reason)
			continue
		}
		result, err := c.copyItem(ctx, s, there, here)
		if err != nil {
			return deleted, err
		}
		if result == Deleted {
			deleted++
		}
	}
	return deleted, nil
}

// unfit returns a result for a service that cannot be copied.
func (c *catalogCopy) unfit(s *wire.Service) (result, reason string) {
	switch {
	case s == nil:
		return "", ""
	case s.Service == serverService:
		return Skipped, "it stands for a Consul server"
	case s.Kind != "":
		return Skipped, fmt.Sprintf("it is a %s of Consul's mesh; use `supercluster proxy` instead", s.Kind)
	}
	label := consulname.Service(s.Service)
	if owner := c.labels[label]; owner != "" && !strings.EqualFold(owner, s.Service) {
		return Failed, fmt.Sprintf("the names %q and %q both become the service %s; rename one of them", s.Service, owner, label)
	}
	return "", ""
}

// copyItem writes a node or a service together with its checks, and returns the result.
func (c *catalogCopy) copyItem(ctx context.Context, s subject, there, here *node) (string, error) {
	want, have := there.version(s.Part), here.version(s.Part)
	now := state{
		subject: s, inConsul: want != "", version: have, equal: want == have,
		serving: here.serves(s.Part), failing: want != "" && !there.serves(s.Part),
	}
	result, copied := "", c.resolve(now)
	if copied != "" && copied != have && want != "" && have != "" && !now.equal && !c.Overwrite && !c.VerifyOnly {
		if failure, err := c.followHealth(ctx, s, there, here); err != nil {
			return "", err
		} else if failure != "" {
			c.note(s, Failed, failure)
			return Failed, nil
		}
		if now.serving = here.serves(s.Part); here.version(s.Part) == want {
			result = Updated
			c.done(s, result, want)
		}
	}
	if result == "" {
		if result = c.decide(now); isWrite(result) {
			if failure, err := c.write(ctx, s, there, here); err != nil {
				return "", err
			} else if failure != "" {
				c.note(s, Failed, failure)
				return Failed, nil
			}
			c.done(s, result, want)
			here = there
		}
	}
	if c.recorded(s) == want {
		c.rememberChecks(s, there)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, check := range here.checks[s.Part] {
		if check.Status != wire.Critical {
			c.report.StaticChecks++
		}
	}
	return result, nil
}

func (c *catalogCopy) write(ctx context.Context, s subject, there, here *node) (failure string, err error) {
	ops := here.operations(there, s.Name, s.Part)
	// A dry run has not made the writes that precede this one.
	switch {
	case c.writes():
	case s.Kind == KindService && here.Node == nil:
		ops = slices.Insert(ops, 0, here.operations(there, s.Name, "")[0])
	case s.Kind == KindNode && there.Node == nil && len(here.Services) > 0:
		return "", nil
	}
	return c.commit(ctx, ops)
}

// commit returns the reason if the server rejects a transaction.
func (c *catalogCopy) commit(ctx context.Context, ops []operation) (failure string, err error) {
	result, err := c.submit(ctx, ops)
	if reason := rejection(err); reason != "" {
		return reason, nil
	}
	if err != nil || len(result.Errors) == 0 {
		return "", err
	}
	return explainFailure(result.Errors[0].What), nil
}
