package nginx

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
)

// prefixDirectory is assumed for the relative paths of documents.
const prefixDirectory = "/usr/share/nginx"

// An attempt is a search for a file, after which the request goes on to a fallback.
type attempt struct {
	files *pb.Files
	by    *node
	block *node
}

// rootOf returns the root or alias directive that applies in a block, or nil.
func rootOf(block *node) *node {
	if h := block.holder("root", "alias"); h != nil {
		return cmp.Or(h.own("alias"), h.own("root"))
	}
	return nil
}

// filesAt maps a URI to the file system.
func (r *request) filesAt(uri value) (*pb.Files, error) {
	n, directory := rootOf(r.block), text("html")
	if n != nil {
		r.use(n)
		directory = r.expand(n, n.arg(0))
	}
	if head, _ := directory.head(); head != "" && head[0] != '/' {
		directory = join(text(prefixDirectory+"/"), directory)
		r.result.Default("A relative or missing `root` is taken to be in %s.", prefixDirectory)
	}
	if n != nil && n.name == "alias" && n.parent.name == "location" {
		switch modifier, prefix := locationPath(n.parent); modifier {
		case "=", "~", "~*":
			uri = nil
		default:
			if rest, ok := r.trim(uri, prefix); ok {
				return r.filesAtAlias(n, directory, rest)
			} else if _, isConstant := uri.constant(); !isConstant {
				return nil, errors.New("the prefix of the location cannot be removed from the rewritten path")
			}
		}
	}
	return r.filesIn(directory, uri)
}

// fileName matches the names that are taken to be files, not directories.
var fileName = lazy.Regexp(`(?i)\.(?:html?|txt|json|ya?ml|xml|ico|png|jpe?g|gif|svg|pdf|js|css|webmanifest)$`)

// filesAtAlias maps the rest of a path after the prefix of its location. The root is the alias itself, not a
// parent of it, so that the proxy need not be allowed to read more.
func (r *request) filesAtAlias(n *node, alias, rest value) (*pb.Files, error) {
	name, isConstant := alias.constant()
	if !isConstant || len(rest) != 1 || !rest[0].isTail() || rest[0].of.lead == "/" {
		return r.filesIn(alias, rest)
	}
	switch prefix := rest[0].of.lead; {
	case !fileName().MatchString(name):
		if !strings.HasSuffix(name, "/") && !strings.HasSuffix(prefix, "/") {
			r.result.Default("An `alias` without a final slash is taken to be a directory, and serves no files beside it whose names start the same.")
		}
		// With a final slash, the prefix itself names the directory, and is redirected.
		return &pb.Files{Root: path.Clean(name), StripPrefix: strings.TrimSuffix(prefix, "/") + "/"}, nil
	case strings.HasSuffix(name, prefix) && name != prefix:
		return r.filesIn(alias, rest)
	}
	n.Differs("The alias is taken to be a file, which longer paths in the location receive too.")
	return r.filesIn(alias, nil)
}

func (r *request) filesIn(directory, uri value) (*pb.Files, error) {
	full, files := join(directory, uri), &pb.Files{}
	root, _ := directory.head()
	if name, isConstant := full.constant(); isConstant {
		if strings.HasSuffix(name, "/") {
			name += r.indexes()[0]
		}
		if name, root = path.Clean(name), path.Clean(root); !strings.HasPrefix(name, root+"/") {
			root = path.Dir(name)
		}
		files.Root, files.File = root, path.Clean("/"+strings.TrimPrefix(name, root))
		return files, nil
	}
	added, removed, ok := full.splice()
	if i := slices.IndexFunc(full, func(p part) bool { return p.kind == unknownPart || p.kind == variablePart && !p.is("path") }); i >= 0 {
		return nil, full[i].unusable()
	}
	if !ok || !strings.HasPrefix(added, "/") {
		return nil, errors.New("the file name is not a directory followed by the end of the path")
	}
	files.Root, files.StripPrefix = path.Clean(added), removed
	return files, nil
}

// serveFiles ends a request that no other module handles.
func (r *request) serveFiles() {
	try := r.block.own("try_files")
	if rootOf(r.block) == nil && try == nil && r.block.own("index") == nil && r.block.own("autoindex") == nil {
		r.result.Default("Where no `root` applies, the gateway responds with status 404 instead of looking in the default directory of NGINX.")
		r.fail(404)
		return
	}
	if ssi := r.block.setting("ssi"); ssi.arg(0) == "on" {
		r.cannot(ssi, errors.New("the gateway does not process server-side includes"))
		return
	}
	if try != nil {
		r.tryFiles(try)
		return
	}
	files, err := r.filesAt(r.path)
	if err != nil {
		r.cannot(cmp.Or(rootOf(r.block), r.cause()), err)
		return
	}
	r.describeFiles(files, true)
	r.orNotFound(files)
}

// orNotFound serves files, or what error_page makes of status 404.
func (r *request) orNotFound(files *pb.Files) {
	page := r.errorPage(404)
	if page == nil || r.tried != nil || !page.has("=") && !page.has("=200") && !strings.HasPrefix(page.last(), "@") || isURL(page.last()) ||
		r.levelOf(r.server).named[page.last()] != nil && !page.has("=") && !page.has("=200") {
		r.finish(&pb.Route{Files: files})
		return
	}
	r.tried, r.erred = &attempt{files: files, by: page, block: r.block}, true
	r.jump(page, page.last())
}

// indexes returns the index files that are safe to serve as text.
func (r *request) indexes() []string {
	all := r.block.inherited("index")
	if len(all) == 0 {
		all = []*node{{Directive: cmp.Or(rootOf(r.block), r.cause()).Directive, name: "index", args: []string{"index.html"}}}
	}
	var names []string
	for _, n := range all {
		n.Converted()
		for _, name := range n.args {
			switch {
			case !r.spend(10) || slices.Contains(names, name):
			case strings.ContainsAny(name, "$/") || len(names) == 8:
				n.Manual("Only 8 plain file names can be indexes. Use `fallback` in the route for the others.")
			case scriptName().MatchString(name) && r.hasScripts():
				n.Manual("%s is left out, because the gateway would send it as a plain file. Route requests for directories to the application.", name)
			default:
				r.checkIndex(n, name)
				names = append(names, name)
			}
		}
	}
	if len(names) == 0 {
		return []string{"index.html"}
	}
	return names
}

// checkIndex compares the location of a directory with the one that NGINX selects for its index file.
func (r *request) checkIndex(n *node, name string) {
	directory := "/"
	if p := r.when.on("path").match; p != nil {
		if directory = strings.TrimSuffix(p.lead, "/") + "/"; !p.matches(directory) {
			return
		}
	}
	directory = r.rewritten(directory)
	// other returns the location of a path, unless it is this one.
	other := func(path string) *location {
		target := *r
		target.path = text(path)
		if found, _, _ := target.locate(r.server); found != nil && found.node != r.block.within("location") {
			return found
		}
		return nil
	}
	found := other(directory + name)
	if found == nil {
		return
	}
	// A location that takes the directories too leaves this one no request for an index.
	if other(directory) == found && other(directory+"a/") == found && !r.internal {
		return
	}
	if name != r.followedIndex {
		r.loseHeaders(n, found.node, "index files")
	}
	handler := r.levelOf(found.node).handler
	switch {
	case handler != nil && runsCode(handler), slices.ContainsFunc(found.children, func(rule *node) bool {
		return restricts(rule) && !slices.Contains([]string{"internal", "limit_req", "limit_conn"}, rule.name)
	}):
		n.Manual("The location at %s guards %s, but the gateway would read it from this root. Add routes for the directories.", found.Position, name)
		r.close(n)
	case handler != nil || rootOf(found.node).arg(0) != rootOf(r.block).arg(0):
		n.Manual("NGINX passes %s to the location at %s, but the gateway reads it from this root. Add routes for the directories.", name, found.Position)
	}
}

// matchesDirectories reports whether the path of a request can end with a slash.
func (r *request) matchesDirectories() bool {
	p := r.when.on("path").match
	slash, _ := r.compile("/$", false, true)
	return p == nil || p.prefix || r.possible([]*pattern{p, slash}, nil) != no
}

var scriptName = lazy.Regexp(`(?i)\.(?:php\d?|phtml|py|pl|cgi|fcgi|lua|rb|jsp|aspx?|shtml)$`)

// hasScripts reports whether the server runs files as programs anywhere.
func (r *request) hasScripts() bool {
	r.spend(len(r.server.children))
	return r.server.contains(runsCode)
}

// describeFiles adds the index files and the content types.
func (r *request) describeFiles(files *pb.Files, hasIndex bool) {
	if files.GetFile() == "" && hasIndex && r.matchesDirectories() {
		r.indexHeaders()
		files.Index = r.indexes()
	}
	r.result.Default("For static files, the redirect from /dir to /dir/ has a relative Location, and a directory without an index gets the fallback file.")
	if n := r.block.setting("autoindex"); n.arg(0) == "on" {
		n.Differs("The gateway does not list directories. A directory without an index file receives status 403.")
	}
	if t := r.defaultType(); t != "application/octet-stream" {
		files.DefaultContentType = t
	}
	r.contentTypes(files)
	for extension, t := range textTypes {
		if t = cmp.Or(files.GetContentTypes()[extension], t); r.withCharset(t) != t {
			put(&files.ContentTypes, extension, r.withCharset(t))
		}
	}
	// NGINX takes the type from the extension of the URI, not from that of the file.
	uri, _ := r.when.exactPath()
	if t := commonType(uri); t != "" && files.GetFile() != "" && r.path.name() == "path" && rootOf(r.block) != nil && rootOf(r.block).name == "alias" {
		if extension := strings.TrimPrefix(path.Ext(files.GetFile()), "."); extension == "" {
			files.DefaultContentType = r.withCharset(t)
		} else if "."+extension != path.Ext(uri) && extensionName().MatchString(extension) {
			put(&files.ContentTypes, strings.ToLower(extension), r.withCharset(t))
		}
	}
}

var (
	mediaType     = lazy.Regexp(`^[\w.+-]+/[\w.+-]+$`)
	extensionName = lazy.Regexp(`^[\w-]+$`)
	// textTypes are the types to which NGINX adds the charset.
	textTypes = map[string]string{
		"html": "text/html", "htm": "text/html", "txt": "text/plain", "xml": "text/xml", "js": "application/javascript", "rss": "application/rss+xml",
	}
)

// commonType returns the type of a text file by its name, or "".
func commonType(name string) string {
	extension := strings.TrimPrefix(path.Ext(name), ".")
	return cmp.Or(textTypes[extension], map[string]string{"json": "application/json", "css": "text/css"}[extension])
}

func (r *request) withCharset(contentType string) string {
	charset := r.block.setting("charset").arg(0)
	for _, t := range textTypes {
		if t == contentType && charset != "off" && extensionName().MatchString(charset) {
			return contentType + "; charset=" + charset
		}
	}
	return contentType
}

// isFragment reports whether the import lacks the http block around the server.
func (r *request) isFragment() bool { return r.server.parent.Line == 0 }

func (r *request) defaultType() string {
	if n := r.block.setting("default_type"); strings.Contains(n.arg(0), "/") {
		return n.arg(0)
	}
	if r.isFragment() {
		return "application/octet-stream" // a fragment is meant for the stock nginx.conf
	}
	return "text/plain"
}

// answerType returns the content type of a direct response, or "" for the gateway's default.
func (r *request) answerType(body string) string {
	if body == "" {
		return ""
	}
	t := "text/plain"
	if r.block.holder("default_type") != nil {
		t = r.defaultType()
	} else if r.isFragment() {
		r.result.Default("Without default_type, a direct response has the type text/plain, and a file of an unknown type application/octet-stream.")
	}
	if p := r.when.on("path").match; p != nil {
		if types := r.block.inherited("types"); len(types) == 0 || len(types[0].children) > 0 {
			t = cmp.Or(commonType(p.lead), t)
		}
	}
	if t = r.withCharset(t); t == "text/plain" {
		return ""
	}
	return t
}
