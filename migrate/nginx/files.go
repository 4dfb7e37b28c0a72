package nginx

import (
	"cmp"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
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
				uri = rest
			} else if _, isConstant := uri.constant(); !isConstant {
				return nil, errors.New("the prefix of the location cannot be removed from the rewritten path")
			}
		}
	}
	return r.filesIn(directory, uri)
}

func (r *request) filesIn(directory, uri value) (*pb.Files, error) {
	full, files := join(directory, uri), &pb.Files{}
	root, _ := directory.head()
	if name, isConstant := full.constant(); isConstant {
		if strings.HasSuffix(name, "/") {
			name += cmp.Or(append(r.indexes(nil), "index.html")...)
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

// indexes returns the index files that are safe to serve as text. files is nil for a single directory.
func (r *request) indexes(files *pb.Files) []string {
	directory := "/"
	if p := r.when.on("path").match; p != nil {
		directory = p.lead[:strings.LastIndexByte(p.lead, '/')+1]
		if p.prefix && !strings.HasSuffix(p.lead, "/") {
			directory = p.lead + "/"
		}
	}
	var names []string
	for _, n := range r.block.inherited("index") {
		n.Converted()
		for _, name := range n.args {
			target := *r
			target.path = text(cmp.Or(directory, "/") + name)
			found, _, _ := target.locate(r.server)
			switch {
			case !r.spend(10) || slices.Contains(names, name):
			case strings.ContainsAny(name, "$/") || len(names) == 8:
				n.Manual("Only 8 plain file names can be indexes. Use `fallback` in the route for the others.")
			case scriptName.MatchString(name) && r.hasScripts(), found != nil && found.node != r.block && found.contains(restricts):
				n.Manual("%s is left out, because the gateway would send it as a plain file. Route requests for directories to the application.", name)
			default:
				if found != nil && found.node != r.block.within("location") && files != nil {
					r.compareLocations(n, found.node)
				}
				names = append(names, name)
			}
		}
	}
	return names
}

var scriptName = regexp.MustCompile(`(?i)\.(?:php\d?|phtml|py|pl|cgi|fcgi|lua|rb|jsp|aspx?|shtml)$`)

// hasScripts reports whether the server runs files as programs anywhere.
func (r *request) hasScripts() bool {
	r.spend(len(r.server.children))
	return r.server.contains(runsCode)
}

// compareLocations reports the settings of another location that NGINX would apply to a file.
func (r *request) compareLocations(n, other *node) {
	for _, name := range []string{"add_header", "expires"} {
		if r.block.holder(name) != other.holder(name) {
			n.Differs("The response has the headers of this location, not those of the location at %s.", other.Position)
		}
	}
	if n.name == "index" && (rootOf(other).arg(0) != rootOf(r.block).arg(0) || r.levelOf(other).handler != nil) {
		n.Manual("NGINX passes the index file to the location at %s, but the gateway reads it from this root. Add routes for the directories.", other.Position)
	}
}

// describeFiles adds the index files and the content types.
func (r *request) describeFiles(files *pb.Files, hasIndex bool) {
	if files.GetFile() == "" && hasIndex {
		if files.Index = r.indexes(files); len(files.GetIndex()) == 0 {
			files.Index = []string{"index.html"}
		}
	}
	r.result.Default("For static files, the redirect from /dir to /dir/ has a relative Location, and a directory without an index gets the fallback file.")
	if n := r.block.setting("autoindex"); n.arg(0) == "on" {
		n.Differs("The gateway does not list directories. A directory without an index file receives status 403.")
	}
	if t := r.defaultType(); t != "application/octet-stream" {
		files.DefaultContentType = t
	}
	for _, types := range r.block.inherited("types") {
		if types.Converted(); len(types.children) > 32 || len(types.children) == 0 {
			types.Differs("The gateway uses its built-in types, which include those of the stock mime.types. Add others to `content_types`.")
			continue
		}
		for _, entry := range types.children {
			for _, extension := range entry.args {
				if mediaType.MatchString(entry.name) && extensionName.MatchString(extension) {
					put(&files.ContentTypes, strings.ToLower(extension), entry.name)
				}
			}
		}
	}
	for extension, t := range textTypes {
		if t = cmp.Or(files.GetContentTypes()[extension], t); r.withCharset(t) != t {
			put(&files.ContentTypes, extension, r.withCharset(t))
		}
	}
}

var (
	mediaType     = regexp.MustCompile(`^[\w.+-]+/[\w.+-]+$`)
	extensionName = regexp.MustCompile(`^[\w-]+$`)
	// textTypes are the types to which NGINX adds the charset.
	textTypes = map[string]string{
		"html": "text/html", "htm": "text/html", "txt": "text/plain", "xml": "text/xml", "js": "application/javascript", "rss": "application/rss+xml",
	}
)

func (r *request) withCharset(contentType string) string {
	charset := r.block.setting("charset").arg(0)
	for _, t := range textTypes {
		if t == contentType && charset != "off" && extensionName.MatchString(charset) {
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
		extension := strings.TrimPrefix(path.Ext(p.lead), ".")
		if types := r.block.inherited("types"); len(types) == 0 || len(types[0].children) > 0 {
			t = cmp.Or(textTypes[extension], map[string]string{"json": "application/json", "css": "text/css"}[extension], t)
		}
	}
	if t = r.withCharset(t); t == "text/plain" {
		return ""
	}
	return t
}
