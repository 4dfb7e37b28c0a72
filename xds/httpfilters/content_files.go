package httpfilters

import (
	"maps"
	"net/url"
	"strings"
	"unicode/utf8"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	asyncv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/async_files/v3"
	filesv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/file_server/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

const (
	// FileServerName is the name of Envoy's file server.
	FileServerName = "envoy.filters.http.file_server"
	// chosenFile starts the path of a request once the script has chosen its file. No client can send
	// such a path, so the file server ignores all other requests.
	chosenFile  = "file:"
	fileThreads = 4
)

// FileServer returns the filter that streams files. Routes only enable it, since Envoy logs a warning for
// each configuration of it.
func FileServer(paths envoyconf.AllowedPaths) *filesv3.FileServerConfig {
	server := &filesv3.FileServerConfig{ManagerConfig: &asyncv3.AsyncFileManagerConfig{
		Id:          envoyconf.ServerName,
		ManagerType: &asyncv3.AsyncFileManagerConfig_ThreadPool_{ThreadPool: &asyncv3.AsyncFileManagerConfig_ThreadPool{ThreadCount: fileThreads}},
	}}
	for _, dir := range paths.Dirs() {
		prefix := chosenFile + strings.TrimSuffix(dir, "/") + "/"
		server.PathMappings = append(server.PathMappings, &filesv3.FileServerConfig_PathMapping{RequestPathPrefix: prefix, FilePathPrefix: dir})
	}
	return server
}

// fileServerOf enables the file server for a route with files.
func fileServerOf(p ir.Policies) (proto.Message, error) {
	if p.Content.Files == nil {
		return nil, nil
	}
	return &routev3.FilterConfig{Config: &anypb.Any{}}, nil
}

// filesContext returns the settings for content/files.lua.
func filesContext(c *ir.Content) map[string]any {
	f := c.Files
	prefix, _ := url.PathUnescape(f.GetStripPrefix()) // the registry has checked it
	context := map[string]any{
		"strip_prefix": prefix, "file": f.GetFile(), "fallback": f.GetFallback(), "default_type": f.GetDefaultContentType(),
		"forward": c.Forwards, "fallback_guarded": c.Guarded.Fallback, "one_spelling": c.OneSpelling && f.GetFile() == "",
	}
	maps.DeleteFunc(context, func(_ string, v any) bool { return v == "" || v == false })
	context["root"] = strings.TrimSuffix(f.GetRoot(), "/")
	if len(c.Index) > 0 {
		context["index"] = contextList(c.Index)
	}
	if len(c.Guarded.Index) > 0 {
		context["guarded"] = contextSet(guardedIndex(c))
	}
	if len(f.GetSuffixes()) > 0 {
		context["suffixes"] = suffixesContext(c)
	}
	if len(f.GetContentTypes()) > 0 {
		types := map[string]any{}
		envoyconf.EachSorted(f.GetContentTypes(), func(extension, t string) { types[extension] = t })
		context["types"] = types
	}
	return context
}

// suffixesContext lists the suffixes, each with its guardedStarts.
func suffixesContext(c *ir.Content) (list []any) {
	for _, suffix := range c.Files.GetSuffixes() {
		entry := map[string]any{"text": suffix}
		if guarded := guardedStarts(c, suffix); len(guarded) > 0 {
			entry["guarded"] = contextList(guarded)
		}
		list = append(list, entry)
	}
	return list
}

// guardedIndex returns the decoded paths of the guarded index files.
func guardedIndex(c *ir.Content) (paths []string) {
	for _, path := range c.Guarded.Index {
		if decoded, err := url.PathUnescape(path); err == nil {
			paths = append(paths, strings.ToValidUTF8(decoded, ""))
		}
	}
	return paths
}

// guardedStarts returns the decoded starts of the paths that a suffix must not produce.
func guardedStarts(c *ir.Content, suffix string) (starts []string) {
	for _, start := range c.Guarded.Suffixed[suffix] {
		decoded, err := url.PathUnescape(start)
		if err != nil || !utf8.ValidString(decoded) {
			decoded, _, _ = strings.Cut(start, "%")
		}
		starts = append(starts, decoded)
	}
	return starts
}
