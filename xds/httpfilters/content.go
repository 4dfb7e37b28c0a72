package httpfilters

import (
	"embed"
	"fmt"
	"strings"

	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	"google.golang.org/protobuf/proto"

	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// One script chooses static files, caches responses and replaces errors. It is the last filter that sees
// a request, so every policy applies before it, and the first that sees a response, so transforms apply
// to what it produces. Envoy's filters for these tasks do not suffice: its file server has no validators
// and follows symbolic links anywhere, its cache in memory is unbounded, and its custom responses read
// files when the route is loaded.
const (
	// ContentName is the name of the filter with the script.
	ContentName = "content"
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

// ContentFilter returns the filter with the script, which reads files only in some directories.
func ContentFilter(paths envoyconf.AllowedPaths) *luav3.Lua {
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
	if status := limitStatus(p); status != 0 {
		context["limit_status"] = fmt.Sprint(status)
	}
	if len(context) == 0 {
		return nil, nil
	}
	return scriptContext(context)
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
