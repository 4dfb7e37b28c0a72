package resources

import (
	"slices"
	"strconv"

	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

// allowFiles gives the filters of a listener the allowed directories, and adds the file server.
func (d Dialect) allowFiles(m *hcmv3.HttpConnectionManager) error {
	at := slices.IndexFunc(m.GetHttpFilters(), func(f *hcmv3.HttpFilter) bool { return f.GetName() == httpfilters.ContentName })
	if at < 0 || d.Paths == (envoyconf.AllowedPaths{}) {
		return nil
	}
	script, err := envoyconf.Pack(httpfilters.ContentFilter(d.Paths))
	if err != nil {
		return err
	}
	server, err := envoyconf.Pack(httpfilters.FileServer(d.Paths))
	m.HttpFilters[at].ConfigType = &hcmv3.HttpFilter_TypedConfig{TypedConfig: script}
	m.HttpFilters = slices.Insert(m.HttpFilters, len(m.GetHttpFilters())-1, // before the router
		&hcmv3.HttpFilter{Name: httpfilters.FileServerName, Disabled: true, ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: server}})
	return err
}

// withContent returns a host whose policies have their Content, and the features that it lacks in the
// dialect. Routes with files outside the allowed directories return 503.
func (d Dialect) withContent(h ir.Host) (_ ir.Host, missing Features) {
	if d.deniesPages(h.Unmatched) {
		missing |= FeaturePaths
	}
	if !slices.ContainsFunc(h.Routes, usesContent) {
		return h, missing
	}
	var guards []int
	for n, r := range h.Routes {
		if r.Policies.Access != nil {
			guards = append(guards, n)
		}
	}
	routes, escapable := slices.Clone(h.Routes), false
	for n := range routes {
		r := &routes[n]
		escapable = escapable || r.HasEscapablePath()
		c := &ir.Content{Files: r.ServedFiles(), Buffers: d.before(40), KeepAnswer: r.Rule.GetAnswer().GetBody() != ""}
		if c.Files != nil && !d.Paths.Allows(c.Files.GetRoot()) {
			*r, c.Files = r.Refusing("the proxy was not started with --allow-path for the directory of this route"), nil
			missing |= FeaturePaths
		}
		if c.Files != nil {
			c.Forwards, c.Guarded, c.Index = r.Rule.GetService() != "", h.GuardedFiles(n, guards), ir.IndexOf(r.Rule)
			c.OneSpelling = escapable || r.DeniesEscapablePath()
		}
		missing |= d.setContent(&r.Policies, *c, r.Rule, r.Target, r.Protocol)
		r.Backends = slices.Clone(r.Backends)
		for i := range r.Backends {
			b := &r.Backends[i]
			missing |= d.setContent(&b.Policies, *c, r.Rule, b.Target, b.Protocol)
		}
	}
	h.Routes = routes
	return h, missing
}

// setContent sets the Content of the policies for one destination of a route.
func (d Dialect) setContent(p *ir.Policies, c ir.Content, rule *pb.Route, target string, protocol pb.Protocol) (missing Features) {
	if p.Transform.GetCache().GetEnabled() {
		c.CacheScope, c.HostTemplate = cacheScope(rule, target, *p), rule.GetRewrite().GetHostTemplate()
	}
	p.Content = &c
	if d.deniesPages(p.Transform) {
		missing |= FeaturePaths
	}
	if c.Buffers && protocol == pb.Protocol_PROTOCOL_GRPC && p.Transform.GetMaxBodySize() > 0 {
		missing |= FeatureCallSize
	}
	return missing
}

func usesContent(r ir.Route) bool {
	uses := func(t *pb.Transform) bool {
		return t.GetMaxBodySize() > 0 || t.GetCache().GetEnabled() || len(t.GetErrorPages()) > 0
	}
	return r.ServedFiles() != nil || uses(r.Policies.Transform) ||
		slices.ContainsFunc(r.Backends, func(b ir.Backend) bool { return uses(b.Policies.Transform) })
}

func (d Dialect) deniesPages(t *pb.Transform) bool {
	return slices.ContainsFunc(t.GetErrorPages(), func(p *pb.ErrorPage) bool { return p.GetFile() != "" && !d.Paths.Allows(p.GetFile()) })
}

// DeniesFiles reports whether a route or a transform names a file outside the allowed directories.
func (d Dialect) DeniesFiles(record proto.Message) bool {
	switch m := record.(type) {
	case *pb.Route:
		return m.GetFiles() != nil && !d.Paths.Allows(m.GetFiles().GetRoot())
	case *pb.Transform:
		return d.deniesPages(m)
	default:
		return false
	}
}

// cacheScope returns the start of the cache keys for one destination of a route. It changes with
// everything that decides what is stored, so that a changed route starts with an empty cache.
func cacheScope(rule *pb.Route, target string, p ir.Policies) string {
	version := digest([]string{envoyconf.Deterministic(rule), envoyconf.Deterministic(p.Transform), strconv.FormatBool(httpfilters.Authenticates(p))})
	return rule.GetTenant() + " " + rule.GetNamespace() + " " + rule.GetName() + " " + target + " " + VersionText(version) + "\n"
}
