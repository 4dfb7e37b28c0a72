package native

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/applyset"
	"supercluster/api/status"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

func (api *API) applySets() *applyset.Service {
	return &applyset.Service{Core: api.core, Region: api.cfg.Region, Views: api.cfg.Views}
}

func (r resourceService) ApplyResources(ctx context.Context, req *pb.ApplyResourcesRequest) (*pb.ApplyResourcesResponse, error) {
	items, err := registry.ItemsOf(req.GetDocuments())
	if err != nil {
		return nil, err
	}
	res, rolling, err := r.api.core.Writes.Items(ctx, core.CallFrom(ctx).Caller, items, req.GetAtOnce(), req.GetOptions())
	if err != nil {
		return nil, err
	}
	return &pb.ApplyResourcesResponse{Header: core.WriteHeader(res), RollingOut: rolling}, nil
}

func (r resourceService) CheckResources(ctx context.Context, req *pb.CheckResourcesRequest) (*pb.CheckResourcesResponse, error) {
	items, err := registry.ItemsOf(req.GetDocuments())
	if err != nil {
		return nil, err
	}
	for i, x := range items { // errors and warnings reveal stored records
		if err := core.MayRehearse(core.CallFrom(ctx).Caller, x); err != nil {
			return nil, registry.InDocument(i, err)
		}
	}
	if err := r.api.core.Reads.CatchUp(ctx); err != nil {
		return nil, err
	}
	c := &documentCheck{
		api: r.api, items: items, atOnce: req.GetAtOnce(),
		homes: make([]registry.ItemHome, len(items)), results: make([]*pb.DocumentCheck, len(items)),
		denied: make([]error, len(items)), federated: map[registry.NamespaceKey]bool{},
	}
	if err := cmp.Or(c.atHomes(ctx), c.inGroup(ctx, req.GetDocuments())); err != nil {
		return nil, err
	}
	steps := registry.ScheduleItems(items, c.homes)
	if err := c.rehearse(ctx, steps); err != nil {
		return nil, err
	}
	c.warnOfLosses(ctx)
	for i, x := range items {
		// A denial comes last, so that a reader can validate files.
		if c.results[i].GetError() == nil {
			c.results[i].Error = documentError(cmp.Or(core.MayWrite(core.CallFrom(ctx).Caller, r.api.cfg.Views.View(), x), c.denied[i]))
		}
		document.Locate(c.results[i].GetError(), x.Resource().GetConfig())
	}
	return &pb.CheckResourcesResponse{Results: c.results, Steps: steps}, nil
}

// documentCheck is the state of one call of CheckResources. The slices have one entry per item.
type documentCheck struct {
	api    *API
	items  []registry.Item
	atOnce bool
	homes  []registry.ItemHome
	// results holds nil until a region has validated the item.
	results []*pb.DocumentCheck
	// denied holds the error of a home that does not let the caller in.
	denied []error
	// federated has the namespaces that a placement of the request federates.
	federated map[registry.NamespaceKey]bool
}

func documentError(err error) *pb.DocumentError {
	if err == nil {
		return nil
	}
	e := status.Public(err)
	return &pb.DocumentError{
		Kind: e.Kind.String(), Field: e.Field, Message: e.Message, Hint: e.Hint, Reason: string(e.Reason), Details: e.Details,
	}
}

// remoteItems are the indexes of the items of one tenant that another region writes.
type remoteItems struct {
	home    federation.Home
	tenant  string
	indexes []int
}

// remote groups the items whose home is another region. It leaves out namespaces for which the
// request has a placement: their homes are known once that is written.
func (c *documentCheck) remote() ([]*remoteItems, error) {
	moving := map[registry.NamespaceKey]bool{}
	for _, x := range c.items {
		moving[x.NamespaceKey] = moving[x.NamespaceKey] || x.Kind == record.KindPlacement
	}
	var groups []*remoteItems
	for i, x := range c.items {
		home, err := c.api.core.Forwards.HomeOfItem(x)
		if err != nil {
			return nil, err
		}
		if home.Here || moving[x.NamespaceKey] {
			continue
		}
		at := slices.IndexFunc(groups, func(g *remoteItems) bool { return g.home.Region == home.Region && g.tenant == x.Tenant })
		if at < 0 {
			at, groups = len(groups), append(groups, &remoteItems{home: home, tenant: x.Tenant})
		}
		groups[at].indexes = append(groups[at].indexes, i)
	}
	return groups, nil
}

// atHomes has other regions validate the items that they would write.
func (c *documentCheck) atHomes(ctx context.Context) error {
	return core.AfterMove(ctx, func() error { return c.askHomes(ctx) })
}

func (c *documentCheck) askHomes(ctx context.Context) error {
	groups, err := c.remote()
	if err != nil {
		return err
	}
	for _, g := range groups {
		items := make([]registry.Item, len(g.indexes))
		for n, i := range g.indexes {
			items[n] = c.items[i]
		}
		results, err := c.api.core.Forwards.CheckAtHome(ctx, *core.CallFrom(ctx), g.home, items, c.atOnce)
		if fault.KindOf(err).Retryable() || core.IsMoving(err) {
			return err
		}
		for n, i := range g.indexes {
			c.homes[i] = registry.ItemHome{Region: cmp.Or(g.home.Name, "unknown")}
			switch {
			case fault.Is(err, fault.Denied):
				c.denied[i] = err
			case err != nil:
				c.results[i] = &pb.DocumentCheck{Error: documentError(err)}
			default:
				c.results[i] = results[n]
			}
			if shadowed := c.api.core.Forwards.CheckVisible(c.items[i].Ref, g.home); shadowed != nil && err == nil {
				c.results[i] = &pb.DocumentCheck{Error: documentError(shadowed)}
			}
		}
	}
	return nil
}

// rehearse runs the steps on a draft of the view, and fills in the results that no home has given.
func (c *documentCheck) rehearse(ctx context.Context, steps []*pb.ApplyStep) error {
	draft := registry.NewDraft(c.api.cfg.Views.View(), c.atOnce, c.api.core.Writes.Of(ctx, core.CallFrom(ctx).Caller, nil))
	var accepted []acceptedItem
	for _, step := range steps {
		var together []registry.Item
		for _, i := range step.GetDocuments() {
			together = append(together, c.items[i])
		}
		draft.Release(together)
		for _, i := range step.GetDocuments() {
			if err := ctx.Err(); err != nil {
				return err
			}
			if c.items[i].Kind == record.KindPlacement {
				c.results[i] = &pb.DocumentCheck{Error: documentError(c.placement(ctx, draft, c.items[i]))}
				c.results[i].Warnings = c.api.placementWarnings(ctx, c.items[i].Ref, c.items[i].Resource())
				continue
			}
			op, stored, err := c.put(ctx, draft, i)
			if c.results[i] != nil {
				if x := c.items[i]; c.results[i].GetError() == nil && stored != nil && c.api.warnsForGroup(x.Ref) {
					accepted = append(accepted, acceptedItem{registry.Item{Ref: x.Ref, Message: stored}, registry.RollsOut(op), c.results[i]})
				}
				continue
			}
			if err == nil && c.homes[i].Region == "" {
				err = c.api.core.Writes.Supported(op)
			}
			if c.results[i] = (&pb.DocumentCheck{Error: documentError(err)}); err == nil && stored != nil {
				x := registry.Item{Ref: c.items[i].Ref, Message: stored}
				accepted = append(accepted, acceptedItem{x, registry.RollsOut(op), c.results[i]})
			}
		}
	}
	return c.api.warnOfItems(ctx, draft.View(), accepted)
}

// put adds an item to the draft. It also reviews a role or a binding, so that a file that grants too
// much is rejected before any of it is written.
func (c *documentCheck) put(ctx context.Context, draft *registry.Draft, i uint32) (record.Op, proto.Message, error) {
	if c.items[i].Transactional() {
		return draft.Put(c.items[i])
	}
	if n, ok := c.items[i].Message.(*pb.Namespace); ok {
		if err := c.api.checkSurvival(ctx, n); err != nil {
			return record.Op{}, nil, err
		}
	}
	if s, ok := c.items[i].Message.(*pb.BackupSchedule); ok {
		if err := c.api.checkSchedule(ctx, s); err != nil {
			return record.Op{}, nil, err
		}
	}
	before := draft.View()
	op, stored, err := draft.Put(c.items[i])
	if err == nil && c.denied[i] == nil {
		c.denied[i] = core.Review(core.CallFrom(ctx).Caller, before, op)
	}
	return op, stored, err
}

// warnOfLosses warns of config entries of this region that would lose their format, and of secrets
// that would lose settings.
func (c *documentCheck) warnOfLosses(ctx context.Context) {
	for i, x := range c.items {
		if entry, ok := x.Message.(*pb.Config); ok && c.homes[i].Region == "" && c.results[i].GetError() == nil {
			c.results[i].Warnings = append(c.results[i].Warnings, c.api.configWarnings(ctx, x.Ref, entry.GetFormat(), entry.GetValue())...)
		}
		if secret, ok := x.Message.(*pb.Secret); ok && c.results[i].GetError() == nil {
			c.results[i].Warnings = append(c.results[i].Warnings, c.api.droppedSettings(x.Ref, secret)...)
		}
	}
}

// placement validates a placement, which depends on the federation rather than on the view.
func (c *documentCheck) placement(ctx context.Context, draft *registry.Draft, x registry.Item) error {
	if _, err := draft.View().Resolve("placement", x.Tenant, x.Namespace); err != nil {
		return err
	}
	_, exists := c.api.cfg.Views.View().Namespace(x.Tenant, x.Namespace)
	if _, err := c.api.placing(ctx, x.Ref, x.Resource(), !exists); err != nil { // a new one hides nothing
		return err
	}
	if x.Name == "/" || c.federated[x.NamespaceKey] {
		c.federated[x.NamespaceKey] = true
		return nil
	}
	if exists {
		stored, err := federationService{api: c.api}.ListPlacements(ctx, &pb.ListPlacementsRequest{Tenant: x.Tenant})
		if err != nil || slices.ContainsFunc(stored.GetPlacements(), func(p *pb.Placement) bool { return p.GetNamespace() == x.Namespace }) {
			return err
		}
	}
	return notFederated(fault.New(fault.NotFound, "namespace %q is not federated; federate it first", x.Namespace), x.Ref)
}
