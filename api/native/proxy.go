package native

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/proxylist"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/registry/access"
	"supercluster/xds/resources"
)

// proxyService shows the xDS clients of the region and says what their bootstraps name.
type proxyService struct {
	pb.UnimplementedProxyServiceServer
	api *API
}

func (p proxyService) ListProxies(ctx context.Context, req *pb.ListProxiesRequest) (*pb.ListProxiesResponse, error) {
	visible, err := visibleIn(ctx, access.VerbList, access.KindProxy, "", "")
	if err != nil {
		return nil, err
	}
	page, err := pageOf(req.GetPageSize(), req.GetPageToken(), "proxies")
	if err != nil {
		return nil, err
	}
	listed := func(yield func(*pb.Proxy) bool) {
		for x := range p.api.proxies(listTimeout).From(ctx, page.last) {
			if visible.one(x.GetTenant(), x.GetNamespace(), x.GetId()) && !yield(x) {
				return
			}
		}
	}
	proxies, next := collect(page, 0, listed, proxylist.Order, func(p *pb.Proxy) *pb.Proxy { return p })
	return &pb.ListProxiesResponse{Proxies: proxies, NextPageToken: next}, nil
}

func (p proxyService) GetProxy(ctx context.Context, req *pb.GetProxyRequest) (*pb.GetProxyResponse, error) {
	visible, err := visibleIn(ctx, access.VerbGet, access.KindProxy, "", "")
	if err != nil {
		return nil, err
	}
	resp := &pb.GetProxyResponse{}
	for _, proxy := range p.api.proxies(listTimeout).Named(ctx, req.GetId()) {
		if visible.one(proxy.GetTenant(), proxy.GetNamespace(), proxy.GetId()) {
			resp.Proxies = append(resp.Proxies, proxy)
		}
	}
	if len(resp.Proxies) == 0 {
		e := fault.New(fault.NotFound, "no connected proxy has the ID %q", req.GetId()).
			WithHint("list the connected proxies: supercluster proxy ls")
		e.Field = "id"
		return nil, e
	}
	return resp, nil
}

func (p proxyService) MakeBootstrap(ctx context.Context, _ *pb.MakeBootstrapRequest) (*pb.MakeBootstrapResponse, error) {
	c := core.CallFrom(ctx)
	if err := c.Decide(access.Request{Verb: access.VerbDiscover, Kind: access.KindBootstrap, Match: access.MatchAny}); err != nil {
		return nil, err
	}
	resp := &pb.MakeBootstrapResponse{Region: p.api.cfg.RegionName, Tls: p.api.cfg.TLS, Role: c.Principal.Role.String(), Guests: true}
	for _, n := range p.api.cfg.Region.Nodes() {
		if n.GRPC != "" {
			resp.Servers = append(resp.Servers, n.GRPC)
		}
	}
	if len(resp.Servers) == 0 {
		return nil, fault.New(fault.Unavailable, "no node of the region has advertised its address yet").WithRetryAfter(time.Second)
	}
	resp.Transparent = true
	if v := p.api.cfg.Views.View(); v != nil {
		resp.SidecarStatsInterval = durationpb.New(resources.SidecarStatsInterval(v.AllServices()))
	}
	if problem := p.api.cfg.MeshProblem; problem != nil {
		err := problem(ctx)
		resp.Mesh = err == nil
		if e, ok := fault.As(err); ok {
			resp.MeshProblem, resp.MeshProblemReason = e.Text(), string(e.Reason)
		}
	}
	return resp, nil
}

// HandleProxies returns this node's proxies to another node of the region.
func (api *API) HandleProxies(_ context.Context, _ string, question []byte) ([]byte, error) {
	if string(question) == outdatedQuestion {
		return proto.Marshal(&pb.ListProxiesResponse{Proxies: api.outdatedProxies()})
	}
	return api.proxies(api.peerTimeout()).Answer(question)
}

// listTimeout bounds the wait for a node's part of a list of proxies. It allows for a node that is busy with their reconnection.
const listTimeout = 3 * time.Second

// proxies gives access to the proxies of every node that responds within a time.
func (api *API) proxies(timeout time.Duration) proxylist.Region {
	return proxylist.Region{Node: api.cfg.Node, Local: api.cfg.Proxies, Ask: func(ctx context.Context, question []byte, take func(string, []byte) error) {
		api.askPeersWithin(ctx, timeout, noderpc.Proxies, question, take)
	}}
}

// EachProxy visits the proxies of every node, and returns the members that did not list all of theirs. It authorizes nobody.
func (api *API) EachProxy(ctx context.Context, visit func(*pb.Proxy)) (silent []string) {
	all := api.proxies(listTimeout)
	all.Ask = func(ctx context.Context, question []byte, take func(string, []byte) error) {
		silent = append(silent, api.askMembers(ctx, listTimeout, noderpc.Proxies, question, take)...)
	}
	for p := range all.From(ctx, "") {
		visit(p)
	}
	slices.Sort(silent)
	return slices.Compact(silent)
}

// allProxies lists the proxies of every node that responds, in the same order on every node.
func (p proxyService) allProxies(ctx context.Context) []*pb.Proxy {
	return slices.Collect(p.api.proxies(p.api.peerTimeout()).From(ctx, ""))
}
