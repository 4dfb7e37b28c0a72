package resources

import (
	"embed"
	"fmt"
	"slices"
	"strings"

	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

// One script chooses static files, caches responses and replaces errors. It is the last filter that sees
// a request, so every policy applies before it, and the first that sees a response, so transforms apply
// to what it produces. Envoy's filters for these tasks do not suffice: its file server has no validators
// and follows symbolic links anywhere, its cache in memory is unbounded, and its custom responses read
// files when the route is loaded.
const (
	contentName = "content"
	// contentMetadata is the namespace of the script's dynamic metadata.
	contentMetadata = "supercluster.content"
)

// noContent stands in for the Content of routes that need none.
var noContent = &ir.Content{}

//go:embed content/*.lua
var contentModules embed.FS

// contentCode is the script without the list of allowed directories.
var contentCode = func() string {
	var b strings.Builder
	for _, name := range []string{"system", "http", "types", "files", "store", "cache", "errors", "main"} {
		code, _ := contentModules.ReadFile("content/" + name + ".lua") // it is embedded
		fmt.Fprintf(&b, "local %s = (function()\n%send)()\n", name, code)
	}
	return b.String()
}()

// contentFilter returns the filter with the script, which reads files only in some directories.
func contentFilter(paths AllowedPaths) *luav3.Lua {
	var quoted []string
	for _, dir := range paths.Dirs() { // none has a control character
		quoted = append(quoted, `"`+strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(dir)+`"`)
	}
	return scriptFilter("local allowed = {" + strings.Join(quoted, ", ") + "}\n" + contentCode)
}

// contentOf returns the settings of a route for the script.
func contentOf(p ir.Policies) (proto.Message, error) {
	context := map[string]any{}
	if p.Content.Files != nil {
		context["files"] = filesContext(p.Content)
	}
	if p.Transform.GetCache().GetEnabled() {
		context["cache"] = cacheContext(p)
	}
	if pages := p.Transform.GetErrorPages(); len(pages) > 0 {
		context["errors"], context["pages"] = errorsContext(pages, p.Content.KeepAnswer)
	}
	if limit := p.Transform.GetMaxBodySize(); limit > 0 && p.Content.Buffers {
		context["max_body_size"] = limit
	}
	if len(context) == 0 {
		return nil, nil
	}
	return scriptContext(context)
}

// allowFiles gives the filters of a listener the allowed directories, and adds the file server.
func (d Dialect) allowFiles(m *hcmv3.HttpConnectionManager) error {
	at := slices.IndexFunc(m.GetHttpFilters(), func(f *hcmv3.HttpFilter) bool { return f.GetName() == contentName })
	if at < 0 || d.Paths == (AllowedPaths{}) {
		return nil
	}
	script, err := pack(contentFilter(d.Paths))
	if err != nil {
		return err
	}
	server, err := pack(fileServer(d.Paths))
	m.HttpFilters[at].ConfigType = &hcmv3.HttpFilter_TypedConfig{TypedConfig: script}
	m.HttpFilters = slices.Insert(m.HttpFilters, len(m.GetHttpFilters())-1, // before the router
		&hcmv3.HttpFilter{Name: fileServerName, Disabled: true, ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: server}})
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
	routes := slices.Clone(h.Routes)
	for n := range routes {
		r := &routes[n]
		c := &ir.Content{Files: r.ServedFiles(), Buffers: d.before(40), KeepAnswer: r.Rule.GetAnswer().GetBody() != ""}
		if c.Files != nil && !d.Paths.Allows(c.Files.GetRoot()) {
			*r, c.Files = r.Refusing("the proxy was not started with --allow-path for the directory of this route"), nil
			missing |= FeaturePaths
		}
		if c.Files != nil {
			c.Forwards, c.Guarded, c.Index = r.Rule.GetService() != "", h.GuardedFiles(n, guards), ir.IndexOf(r.Rule)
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
		c.CacheScope = cacheScope(rule, target, *p)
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

// contextSet returns the table in which a script looks up some values.
func contextSet[T any](values []T) map[string]any {
	set := map[string]any{}
	for _, v := range values {
		set[fmt.Sprint(v)] = true
	}
	return set
}

// contextList returns a list for a filter context.
func contextList(values []string) []any {
	list := make([]any, len(values))
	for n, v := range values {
		list[n] = v
	}
	return list
}
