package nginx

import (
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
	"supercluster/registry/policy"
)

// noFile matches the first argument of `try_files /nonexistent @name`, which is written to jump to a location.
var noFile = lazy.Regexp(`(?i)^(?:/dev/null|/?_*(?:non-?existent|does_?not_?exist|dummy|nofile|null).*|_|)$`)

var indexName = lazy.Regexp(`^\w[\w.-]{0,254}$`)

func (r *request) tryFiles(n *node) {
	r.use(n)
	files, err := r.candidates(n)
	if err != nil {
		r.cannot(n, err)
		return
	}
	status, isStatus := parseStatus(strings.TrimPrefix(n.last(), "="))
	isStatus = isStatus && strings.HasPrefix(n.last(), "=")
	index, isBelow := strings.CutPrefix(n.last(), "$uri/")
	switch {
	case isBelow && indexName().MatchString(index) && !scriptName().MatchString(index) && r.tried == nil && r.path.name() == "path" &&
		files != nil && files.GetFile()+files.GetFallback() == "" && len(files.GetIndex()) < 8:
		// NGINX would append the name again and again to the path of a missing file.
		n.Differs("A missing file receives status 404, not 500, and a directory without a final slash is redirected.")
		r.checkIndex(n, index)
		if !slices.Contains(files.GetIndex(), index) {
			files.Index = append(files.Index, index)
		}
		r.finish(&pb.Route{Files: files})
	case files == nil && isStatus:
		r.fail(status)
	case files == nil:
		r.jump(n, n.last())
	case isStatus && status == 404 && files.GetFallback() == "":
		r.orNotFound(files)
	case r.tried != nil && files.GetFile() == "":
		r.cannot(n, errors.New("a route looks for a file in only one place"))
	case r.tried != nil || files.GetFallback() != "" || r.role == forErrorPage: // a fallback is assumed to exist
		r.finish(&pb.Route{Files: files})
	default:
		r.tried = &attempt{files: files, by: n, block: r.block}
		if isStatus {
			r.fail(status)
		} else {
			r.jump(n, n.last())
		}
	}
}

// fallsBackToSame reports whether try_files beside proxy_pass sends the same URI to the same address, whether or not a file exists.
func (r *request) fallsBackToSame(try, pass *node) bool {
	named := r.levelOf(r.server).named[try.last()]
	if named == nil || named == r.block || slices.ContainsFunc(try.args[:len(try.args)-1],
		func(a string) bool { return a != "$uri" && a != "$uri/" }) {
		return false
	}
	other := r.levelOf(named)
	return len(other.script) == 0 && named.own("try_files") == nil && other.handler.arg(0) == pass.arg(0) && other.handler.name == pass.name
}

// candidates returns the files that try_files looks for, or nil if there are none.
func (r *request) candidates(n *node) (*pb.Files, error) {
	var files *pb.Files
	var base value
	var index, suffixes []string
	hasIndex := false
	for _, candidate := range n.args[:len(n.args)-1] {
		if noFile().MatchString(candidate) {
			continue
		}
		if suffix, ok := strings.CutPrefix(candidate, "$uri"); ok && files.GetFile()+files.GetFallback() == "" && r.takesSuffixes(n, append(suffixes, suffix)) {
			if suffixes = append(suffixes, suffix); files == nil || hasIndex || len(index) > 0 {
				n.Differs("If several exist, the gateway prefers the requested file, then the one with %s, then the directory.", suffix)
			}
			continue
		}
		v := r.expand(n, candidate)
		_, isConstant := v.constant()
		suffix, isBelow := strings.CutPrefix(candidate, "$uri/")
		if isBelow && !strings.ContainsAny(suffix, "/$") {
			if v, hasIndex = r.path, hasIndex || suffix == ""; suffix != "" && !scriptName().MatchString(suffix) {
				index = append(index, suffix)
			}
		}
		if base != nil && slices.Equal(v, base) || r.tried != nil && files.GetFile() != "" {
			continue
		}
		if scriptName().MatchString(candidate) && r.hasScripts() {
			n.Manual("A script is left out, because the gateway would send it as a plain file. Route these requests to the application.")
			continue
		}
		next, err := r.filesAt(v)
		switch name := strings.TrimPrefix(next.GetRoot()+next.GetFile(), files.GetRoot()); {
		case files == nil && err == nil:
			files, base = next, v
		case err == nil && isConstant && files.GetFile()+files.GetFallback() == "" && next.GetRoot() == files.GetRoot():
			files.Fallback = name
		case isConstant && files.GetFallback() != "":
			n.Differs("%s is assumed to exist, so the files after it are not tried.", files.GetFallback())
		case files == nil && len(n.args) == 2:
			return nil, err
		default:
			n.Manual("A route looks for the requested path, 4 suffixes, an index and one fallback, so the other files are left out. Add routes for them.")
		}
	}
	if len(suffixes) > 0 {
		r.addSuffixes(n, files, base, suffixes)
	}
	if files != nil {
		r.describeFiles(files, hasIndex)
		if !hasIndex && len(index) == 0 && files.GetFile() == "" && !strings.HasPrefix(n.last(), "@") && r.matchesDirectories() {
			n.Differs("A request for a directory receives its index.html, if there is one.")
		}
		if files.GetFile() == "" && len(index)+len(files.GetIndex()) <= 8 {
			files.Index = slices.Compact(append(index, files.GetIndex()...))
		}
	}
	return files, nil
}

// takesSuffixes reports whether a route can try these suffixes. It always tries the path itself, so NGINX must too.
func (r *request) takesSuffixes(n *node, suffixes []string) bool {
	if policy.CheckSuffixes("", suffixes) != nil || !slices.Contains(n.args[:len(n.args)-1], "$uri") {
		return false
	}
	files, err := r.filesAt(r.path)
	return err == nil && files.GetFile() == ""
}

// addSuffixes adds suffixes to the files that were found for base.
func (r *request) addSuffixes(n *node, files *pb.Files, base value, suffixes []string) {
	if files == nil || !slices.Equal(base, r.path) {
		n.Manual("A route appends suffixes only to the first path that it looks for, so they are left out. Add routes for these files.")
		return
	}
	files.Suffixes = suffixes
	r.result.Default("A suffix in try_files does not lead to a file whose own URL another route may protect or refuse. NGINX serves such a file.")
	r.spend(len(r.server.children))
	if r.server.contains(func(l *node) bool {
		return l.name == "location" && slices.ContainsFunc(l.children, restricts) &&
			slices.ContainsFunc(suffixes, func(s string) bool { return strings.Contains(l.last(), s[1:]) })
	}) {
		n.Differs("A file with a suffix counts as missing if another location may protect its own URL. For a regular expression, these are all that start with its literal text.")
	}
}

// afterFiles combines the files that were tried with the action for the requests that find none.
func (r *request) afterFiles(fallback *pb.Route) *pb.Route {
	t, files := r.tried, proto.CloneOf(r.tried.files)
	reached := r.block
	if fallback.GetService() != "" {
		if t.block.holder("add_header") != r.block.holder("add_header") || t.block.holder("expires") != r.block.holder("expires") {
			t.by.Differs("Files get the same response headers as the service, not those of this location.")
		}
		r.loseHeaders(t.by, t.block, "the files that are tried before a service")
		if r.headersFrom != nil { // the path may be one of the service
			r.loseHeaders(t.by, r.headersFrom, "index files")
			r.headersFrom = nil
		}
		t.by.Differs("All methods except GET and HEAD go to the service, even if a file exists.")
		fallback.Files = files
		return fallback
	}
	r.block, r.tried, r.comment = t.block, nil, ""
	if t.by.name == "if" {
		r.describeFiles(files, true)
	}
	name, isBelow := strings.CutPrefix(fallback.GetFiles().GetRoot()+fallback.GetFiles().GetFile(), files.GetRoot()+"/")
	switch status := fallback.GetAnswer().GetStatus(); {
	case fallback.GetFiles().GetFile() != "" && files.GetFile() == "/"+name:
	case fallback.GetFiles().GetFile() != "" && isBelow && files.GetFile() == "":
		files.Fallback = "/" + name
		r.fallbackHeaders(t.by, reached)
	case status == 404:
	case status >= 400 && status != notConverted:
		t.by.Differs("A request for a missing file receives status 404, not %d.", status)
	case t.by.name == "try_files" && r.role == fromClient && fallback.GetFiles().GetFile() != "":
		t.by.Differs("The fallback is outside the root, so it is sent as an error page: without validators and " +
			"ranges, and only up to 250 KiB.")
		r.loseHeaders(t.by, reached, "the fallback file")
		file := fallback.GetFiles().GetRoot() + fallback.GetFiles().GetFile()
		r.missingFile = &pb.ErrorPage{Statuses: []uint32{404}, Status: 200, File: file, ContentType: r.pageType(file)}
	case t.by.name == "try_files" && r.role == fromClient && fallback.GetRedirect().GetUrl() != "":
		r.loseHeaders(t.by, reached, "the redirect")
		r.missingFile = &pb.ErrorPage{
			Statuses: []uint32{404}, Status: fallback.GetRedirect().GetStatus(),
			Redirect: fallback.GetRedirect().GetUrl(),
		}
	default:
		t.by.Manual("The fallback is neither a file below the same root nor a service, so a request for a missing file receives status 404. Add `service` or `fallback` to the route.")
	}
	return &pb.Route{Files: files}
}
