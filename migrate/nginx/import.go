package nginx

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// The limits of an import.
const (
	maxBytes      = 16 << 20
	maxDirectives = 100_000 // counted each time that a file is included
	maxDepth      = 32
	maxRoutes     = 10_000
	maxWork       = 20_000_000 // steps of requests and automata
)

// A converter holds the state of one import.
type converter struct {
	*source
	result *conversion.Result
	// err is set when a limit is exceeded, which ends the import.
	err  error
	work int
	at   conversion.Position // of the server that is being converted

	// defined holds the names of the variables that the configuration defines, and assigned those of
	// `set` and auth_request_set, which are empty until the directive runs.
	defined, assigned map[string]bool
	// passwordFiles holds the arguments of auth_basic_user_file.
	passwordFiles map[string]bool
	// keepsProto is set if listeners must pass on the client's X-Forwarded-Proto header.
	keepsProto bool

	listeners []*listener
	sites     []*site
	routes    int
	services  map[string]*pb.Service // by their settings; nil if it is not valid
	consumers map[string]*user       // by user name
	// backends are the documents of services and consumers.
	backends []*conversion.Document

	// admin is the name of the service for the proxy's admin interface.
	admin string

	accessLogs  map[*node]*pb.AccessLog
	patterns    map[patternKey]compiled
	checked     map[string]error
	overlaps    map[string]answer
	levels      map[*node]*level
	tables      map[*node]*table
	addresses   map[*node]*addressRules
	users       map[string]*userFile
	authorities map[string]string // CA certificates, by file
	named       map[definitionKey]*node
	reached     map[*node]bool // locations that requests get to
	served      map[*node]bool // upstreams that have a service
}

// Import converts an NGINX configuration file and the files that it includes. The file can be a
// complete configuration, or a fragment from inside an `http`, `stream` or `server` block.
func Import(file string, o conversion.Options) (*conversion.Result, error) {
	return importFrom(&source{Options: o, main: file})
}

func importFrom(src *source) (*conversion.Result, error) {
	c := &converter{
		source: src, at: conversion.Position{File: src.main, Line: 1},
		result:  &conversion.Result{Source: conversion.NGINX, Builtin: src.Builtin},
		defined: map[string]bool{}, services: map[string]*pb.Service{}, consumers: map[string]*user{}, patterns: map[patternKey]compiled{},
		overlaps: map[string]answer{}, levels: map[*node]*level{}, tables: map[*node]*table{}, addresses: map[*node]*addressRules{},
		users: map[string]*userFile{}, named: map[definitionKey]*node{}, reached: map[*node]bool{}, assigned: map[string]bool{},
		passwordFiles: map[string]bool{}, served: map[*node]bool{}, authorities: map[string]string{}, checked: map[string]error{},
		accessLogs: map[*node]*pb.AccessLog{},
	}
	root, err := load(c.source, c.result)
	if err != nil {
		return nil, err
	}
	root = complete(root)
	c.define(root)
	c.survey(root)
	for _, http := range root.byName["http"] {
		c.http(http)
	}
	for _, stream := range root.byName["stream"] {
		c.stream(stream)
	}
	if c.err == nil {
		c.unusedUpstreams(root)
		c.write()
	}
	if c.err != nil {
		return nil, c.err
	}
	c.attributeToIncludes(root)
	c.judgeRest(root, nil)
	c.requireServer(root)
	c.result.ReadOriginalHeaders()
	c.result.ListAbsent(src.Root)
	c.result.AdaptNotes()
	return c.result, nil
}

// requireServer turns the includes without files into manual steps if they may hold all servers.
func (c *converter) requireServer(root *node) {
	for _, scope := range root.children {
		for _, n := range scope.byName["include"] {
			if len(c.listeners) == 0 && isGlob(n.arg(0)) {
				c.unreadable(n, conversion.IncludedFile, n.arg(0),
					"No server was found, and no file matches the pattern. Import again with --root, or import the output of `nginx -T`.")
			}
		}
	}
}

// complete adds the blocks that a fragment leaves out.
func complete(root *node) *node {
	isFragment := root.own("http") == nil && root.own("stream") == nil
	if !isFragment && root.own("server") == nil {
		return root
	}
	main, outer, server := implicit("main"), implicit("http"), implicit("server")
	forwardsConnections := func(n *node) bool { return n.own("proxy_pass") != nil && n.own("location") == nil }
	if servers := root.byName["server"]; len(servers) > 0 && !slices.ContainsFunc(servers, func(n *node) bool { return !forwardsConnections(n) }) {
		outer.name = "stream"
	}
	hasServers := slices.ContainsFunc(root.byName["server"], func(n *node) bool { return n.isBlock })
	needsServer := root.own("location") != nil || !hasServers && (root.own("listen") != nil || root.own("root") != nil || root.own("return") != nil)
	for _, n := range root.children {
		_, isPlaced := places()[n.name]
		switch {
		case n.name == "http" || n.name == "stream" || n.name == "events":
			main.adopt(n)
		case needsServer && isPlaced && n.name != "server" && n.name != "upstream":
			server.adopt(n)
		default:
			outer.adopt(n)
		}
	}
	if needsServer {
		outer.adopt(server)
	}
	main.adopt(outer)
	return main
}

// A definitionKey identifies an upstream, a zone, or the map of a variable, within `http` or `stream`.
type definitionKey struct {
	scope      *node
	kind, name string
}

// definition returns the directive that defines a name for a block, or nil.
func (c *converter) definition(block *node, kind, name string) *node {
	for block.parent != nil && block.parent.parent != nil {
		block = block.parent
	}
	return c.named[definitionKey{block, kind, strings.ToLower(name)}]
}

var groupName = lazy.Regexp(`\(\?P?[<'](\w+)[>']`)

// define collects the names that directives define.
func (c *converter) define(root *node) {
	root.contains(func(n *node) bool {
		key := definitionKey{scope: n.parent, kind: n.name}
		switch n.name {
		case "map", "geo", "split_clients":
			key.kind, key.name = "variable", strings.TrimPrefix(n.last(), "$")
			c.defined[strings.ToLower(key.name)] = true
		case "set", "auth_request_set":
			name := strings.ToLower(strings.TrimPrefix(n.arg(0), "$"))
			c.defined[name], c.assigned[name] = true, true
		case "auth_basic_user_file":
			c.passwordFiles[n.arg(0)] = true
		case "upstream", "log_format":
			key.name = n.arg(0)
		case "limit_req_zone", "limit_conn_zone":
			key.name, _, _ = strings.Cut(n.option("zone"), ":")
		}
		if key.name = strings.ToLower(key.name); key.name != "" {
			c.named[key] = n
		}
		text := n.name + " " + strings.Join(n.args, " ")
		if strings.Contains(text, "(?") {
			for _, m := range groupName().FindAllStringSubmatch(text, -1) {
				c.defined[strings.ToLower(m[1])] = true
			}
		}
		c.keepsProto = c.keepsProto || n.name != "log_format" && strings.Contains(strings.ToLower(text), "http_x_forwarded_proto")
		return false
	})
}

// spend accounts for work, and reports whether the import can go on.
func (c *converter) spend(steps int) bool {
	if c.work += steps; c.work > maxWork && c.err == nil {
		c.err = conversion.Invalid(c.at, "the rules take more than %d steps to analyze", maxWork).WithHint("import the servers separately, or remove rules")
	}
	return c.err == nil
}

// allowRoutes reports whether the import can have so many more routes.
func (c *converter) allowRoutes(n int) bool {
	if c.routes+n > maxRoutes && c.err == nil {
		c.err = conversion.Invalid(c.at, "the configuration needs more than %d routes", maxRoutes).WithHint("import the servers separately, or remove conditions")
	}
	return c.err == nil
}

// addBackend adds a document that routes refer to, and reports whether it is valid.
func (c *converter) addBackend(m proto.Message, from ...*node) bool {
	if err := conversion.Check(m); err != nil {
		reject(from[0], err)
		return false
	}
	c.backends = append(c.backends, &conversion.Document{Message: m, From: directives(from)})
	return true
}
