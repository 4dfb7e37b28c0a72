package standalone

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"supercluster/api/core"
	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/native"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/envoyconf"
)

// Explainer answers the two explaining calls of pb.RegistryServiceClient from files, with the handlers of a server.
type Explainer struct{ region *Region }

// NewExplainer reads the files. It accepts what depends on the flags or the machine of a proxy, and only warns of hazards.
func NewExplainer(paths []string, in registry.NamespaceKey, readFile docfile.ReadFile, remark docfile.Remark) (Explainer, error) {
	everywhere, err := envoyconf.ParseAllowedPaths("", []string{"/"})
	if err != nil {
		return Explainer{}, err
	}
	cfg := Config{
		ReadFile: readFile, Remark: remark, Paths: paths, CheckOnly: true, Log: slog.New(slog.DiscardHandler),
		Proxy: Proxy{Namespace: in, Paths: everywhere, unknown: true},
	}
	r, _, err := New(cfg)
	if err == nil && r.current.needsSite(in) {
		r.cfg.Proxy.Gateway, r.cfg.Proxy.Site = SiteGateway, &Site{Email: "operator@example.org"}
		r.current, err = r.compile(r.current.texts, nil, docfile.Discard)
	}
	if err != nil {
		return Explainer{}, err
	}
	for _, warning := range r.current.hazards.warnings() {
		remark("warning: %s", warning)
	}
	return Explainer{r}, nil
}

// needsSite reports whether a policy targets the gateway of --acme, in files that have no gateway.
func (c *configuration) needsSite(in registry.NamespaceKey) bool {
	for range c.view.Gateways(in.Tenant, in.Namespace) {
		return false
	}
	return slices.ContainsFunc(c.guards, func(d docfile.Document) bool {
		t := targetOf(d)
		return t.Kind == pb.TargetKind_TARGET_KIND_GATEWAY && t.Name == SiteGateway
	})
}

// ExplainRoute takes a lone gateway as the default, as the proxy does.
func (e Explainer) ExplainRoute(ctx context.Context, q *pb.ExplainRouteRequest, _ ...grpc.CallOption) (*pb.ExplainRouteResponse, error) {
	r, in := e.region, e.region.cfg.Proxy.Namespace
	if all := slices.Collect(r.current.view.Gateways(in.Tenant, in.Namespace)); len(all) == 1 {
		q.Gateway = cmp.Or(q.GetGateway(), all[0].Message.GetName())
	}
	r.store.replace(r.current, nil)
	return e.handlers().ExplainRoute(asOperator(ctx), q)
}

// Explain first runs the health checks once, because their results decide where requests go.
func (e Explainer) Explain(ctx context.Context, q *pb.ExplainRequest, _ ...grpc.CallOption) (*pb.ExplainResponse, error) {
	var checks errgroup.Group
	checking, stop := context.WithCancel(ctx)
	checks.Go(func() error { return e.region.healthChecks().Run(checking) })
	e.region.publish(ctx, e.region.current)
	stop()
	if err := checks.Wait(); err != nil {
		return nil, err
	}
	return e.handlers().Explain(asOperator(ctx), q)
}

func (e Explainer) handlers() native.Explainer {
	return native.NewExplainer(core.ReadsOf(e.region.store.latest.View(), RegionName, nodeName))
}

func asOperator(ctx context.Context) context.Context {
	return core.WithCall(ctx, &core.Call{Caller: &core.Caller{Principal: access.Principal{Name: "operator", Role: access.RoleDev}}})
}
