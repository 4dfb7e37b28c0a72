package nginx

import (
	"cmp"
	"slices"
	"strings"
)

// NGINX selects a location again for an index or fallback file, and sends the headers of that location. A route has
// one set of headers, so the requests that get such a file are told apart by their paths.

// ownHeaders returns the directives for response headers that apply in a block and not in another.
func ownHeaders(block, other *node) []*node {
	var all []*node
	for _, name := range []string{"add_header", "expires", "more_set_headers", "more_clear_headers"} {
		if block.holder(name) != other.holder(name) {
			all = append(all, block.inherited(name)...)
		}
	}
	return all
}

func (r *request) hasOtherHeaders(other *node) bool {
	return len(ownHeaders(other, r.block))+len(ownHeaders(r.block, other)) > 0
}

// loseHeaders reports that some responses lack the headers of another location.
func (r *request) loseHeaders(n, other *node, responses string) {
	if r.hasOtherHeaders(other) && other != n.parent {
		n.Differs("The gateway sends %s without the headers of the location at %s.", responses, other.Position)
	}
	for _, header := range ownHeaders(other, r.block) {
		header.Differs("It does not apply to %s (see %s).", responses, n.Position)
	}
}

// rewritten returns the directory that the rewrites of the request have made of an original one, as far as it is known.
func (r *request) rewritten(directory string) string {
	added, removed, isSplice := r.path.splice()
	if rest, ok := strings.CutPrefix(directory, removed); ok && isSplice {
		added += rest
	}
	return cmp.Or(added[:strings.LastIndexByte(added, '/')+1], directory)
}

// firstIndex returns the name of the index file that is assumed to exist.
func (r *request) firstIndex() string {
	for _, n := range r.block.inherited("index") {
		if i := slices.IndexFunc(n.args, func(name string) bool { return !scriptName().MatchString(name) }); i >= 0 {
			return n.args[i]
		}
	}
	return "index.html"
}

// indexHeaders gives a directory its own branch if its index file has a location with other headers.
func (r *request) indexHeaders() {
	if r.role != fromClient || r.path.name() != "path" {
		return
	}
	name, top := r.firstIndex(), "/"
	if p := r.when.on("path").match; p != nil {
		top = strings.TrimSuffix(p.lead, "/") + "/"
	}
	directories, exact := []string{top}, r.levelOf(r.server).exact.list
	r.spend(len(exact) / 16)
	for _, l := range exact {
		if directory, ok := strings.CutSuffix(l.pattern.lead, "/"+name); ok && strings.HasPrefix(directory, top) {
			directories = append(directories, directory+"/")
		}
	}
	const anyDirectory = "any-directory/"
	var patterns []*pattern
	var locations []*node
	for _, directory := range append(directories, top+anyDirectory) {
		target := *r
		target.path = text(directory + name)
		found, _, _ := target.locate(r.server)
		if found == nil || found.node == r.block.within("location") || r.levelOf(found.node).handler != nil || !r.hasOtherHeaders(found.node) {
			continue
		}
		p, err := r.literal(directory, true, true)
		if directory == top+anyDirectory {
			p, err = r.compile("/$", false, true)
		}
		if err == nil {
			patterns, locations = append(patterns, p), append(locations, found.node)
		}
	}
	r.followedIndex = name
	index, decided := r.first(len(patterns), func(i int, w condition) []branch { return r.forkPattern(w, "path", patterns[i], false) })
	if !decided {
		r.loseHeaders(r.cause(), locations[index], "index files")
	} else if index >= 0 {
		r.headersFrom = locations[index]
	}
}

// fallbackHeaders applies the headers of the fallback's location to the paths without an extension, which are those
// of the pages of a single-page application.
func (r *request) fallbackHeaders(n, fallback *node) {
	if r.headersFrom != nil || r.role != fromClient {
		return
	}
	wanted, result := ownHeaders(fallback, r.block), undecided
	if len(wanted) > 0 && len(ownHeaders(fallback, r.server)) > 0 {
		pages, _ := r.compile(`/[^/.]*$`, false, true)
		result = r.test(func(w condition) []branch { return r.forkPattern(w, "path", pages, false) })
	}
	if result == undecided {
		r.loseHeaders(n, fallback, "the fallback file")
		return
	}
	if result == yes {
		r.headersFrom = fallback
	}
	n.Differs("Paths without an extension get the headers of the location at %s, even if they name a file. Other paths get those of this location, even with the fallback.", fallback.Position)
	for _, header := range wanted {
		header.Differs("When the file is the fallback of %s, this applies only to paths without an extension: to /a/b, but not to /a/b.c.", n.Position)
	}
}
