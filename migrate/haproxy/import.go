package haproxy

import (
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
)

// maxWork bounds the steps of a conversion, each of which takes well under a microsecond.
const maxWork = 20_000_000

// converter holds the state of one import.
type converter struct {
	config
	result *conversion.Result
	files  *includes
	env    func(name string) (string, bool)

	readVariables, changedAtRuntime map[string]bool
	initialVariables                map[string]*variable
	// tables has the stick tables by name, and checked the results of checking templates.
	tables  map[string]*line
	checked map[string]error
	// trackedClients has the sections that count all requests by client, which src_http_req_rate reads even before the rule.
	trackedClients map[*proxy]*tracking
	// inListeners has the rules that became settings of listeners.
	inListeners map[*line]bool

	// computesBackends is set if a rule builds the name of a backend, so that any backend can be in use.
	computesBackends bool
	// frontendCloses is set if any frontend closes the connections to servers after each response.
	frontendCloses bool
	// requestCase and responseCase are set if any section adjusts the case of header names in that direction.
	requestCase, responseCase bool

	hasBind    bool
	bound      []*listener
	services   map[serviceKey]*service
	discovered map[string]bool
	consumers  map[string]consumer
	routes     []*route
	// filters are the sources of the listeners' settings.
	filters, globalLogs []*line
	logs                []logging
	unlogged            []unlogged
	// admin is the service for the proxy's admin interface, once a route needs it.
	admin    *service
	monitors []monitored

	// current is the line at which the conversion is. It stops with failure when work or written is too high.
	current       *line
	work, written int
	stopped       error
}

// Import converts a configuration file, or the .cfg files of a directory.
func Import(file string, o conversion.Options) (*conversion.Result, error) {
	files, err := configFiles(file)
	if err != nil {
		return nil, err
	}
	r := &reader{result: &conversion.Result{Source: conversion.HAProxy, Builtin: o.Builtin}, outside: o.Env, changed: map[string]*string{}}
	room := maxInput
	for _, name := range files {
		text, err := readText(name, &room)
		if err != nil {
			return nil, conversion.Unreadable(name, err)
		}
		if err := conversion.CheckSource(conversion.HAProxy, name, text); err != nil {
			return nil, err
		}
		if err := r.read(name, text); err != nil {
			return nil, err
		}
	}
	if len(r.lines) == 0 {
		return nil, conversion.Invalid(conversion.Position{File: files[0], Line: 1}, "the configuration has no directives")
	}
	c := &converter{
		config: config{
			global: map[string]*line{}, backends: map[string]*proxy{}, defaults: map[string]*proxy{}, sections: map[string]*section{},
			stored: map[string]storedCertificate{},
		},
		result: r.result, env: r.env, current: r.lines[0],
		files: &includes{
			root: o.Root, directory: filepath.Dir(files[0]), room: maxInput, texts: map[string]string{},
			absent: map[string]*absence{},
		},
		readVariables: map[string]bool{}, changedAtRuntime: map[string]bool{}, initialVariables: map[string]*variable{}, tables: map[string]*line{},
		checked: map[string]error{}, inListeners: map[*line]bool{}, services: map[serviceKey]*service{}, discovered: map[string]bool{},
		consumers: map[string]consumer{}, trackedClients: map[*proxy]*tracking{},
	}
	if err := c.parse(r.lines); err != nil {
		return nil, err
	}
	c.scanRules(r.lines)
	if c.convert(); c.exhausted() {
		return nil, c.stopped
	}
	c.finishVerdicts(r.lines)
	c.listAbsent(r.lines, o.Root)
	c.result.HasSecrets = slices.ContainsFunc(r.lines, (*line).exportsSecret)
	c.result.ListAbsent(o.Root)
	c.result.AdaptNotes()
	return c.result, nil
}

func (c *converter) convert() {
	for _, p := range c.proxies {
		c.hasBind = c.hasBind || len(p.lists["bind"]) > 0
		c.frontendCloses = p.isFrontend() && p.isHTTP() && p.closesConnections() || c.frontendCloses
		c.requestCase = p.isBackend() && c.adjustsCase(p, adjustRequests) || c.requestCase
		c.responseCase = p.isFrontend() && c.adjustsCase(p, adjustResponses) || c.responseCase
		c.tables[p.name] = cmp.Or(p.settings["stick-table"], c.tables[p.name])
	}
	for _, s := range c.sections {
		for _, l := range s.lines {
			if l.word(0) == "table" {
				c.tables[l.word(1)] = l
			}
		}
	}
	for _, p := range c.proxies {
		if p.isFrontend() && !c.exhausted() {
			c.convertFrontend(p)
		}
	}
	for _, p := range c.proxies {
		if !p.used && len(p.servers) > 0 && !p.needsPort() && p.settings["disabled"] == nil && !c.exhausted() {
			c.current = p.servers[0].line
			c.serviceOf(serviceKey{backend: p, http: p.isHTTP() || p.parent == nil && p.settings["mode"] == nil})
			if len(c.bound) > 0 && !p.isFrontend() && !c.computesBackends {
				p.excuse()
			}
		}
	}
	c.checkMonitors()
	c.addPolicies()
	c.addGateway()
	c.result.ReadOriginalHeaders()
	if len(c.result.Documents) > conversion.MaxDocuments && c.stopped == nil {
		c.stopped = conversion.Invalid(c.current.Position, "the import results in more than %d documents", conversion.MaxDocuments).WithHint(hintSplit)
	}
}

// excuse turns the manual steps of a backend that no frontend uses into differences.
func (p *proxy) excuse() {
	for _, l := range p.own {
		if notes := l.Notes; l.Verdict == conversion.Manual {
			l.Verdict, l.Notes = "", nil
			l.Differs("No frontend uses the backend. Before you route requests to its service, note: %s",
				reworded{strings.Join(notes, " "), errors.Join(l.Causes()...)})
		}
	}
}

func (c *converter) addGateway() {
	var accepted []*listener
	var from []*line
	for _, l := range c.bound {
		if err := conversion.Check(c.gatewayOf(appended(accepted, l)...)); err != nil {
			l.line.Manual("The gateway rejects the listener: %s. Add it by hand.", fault.TextOf(err))
			continue
		}
		accepted, from = append(accepted, l), append(from, l.line)
	}
	if len(accepted) == 0 {
		return
	}
	c.result.Add(c.gatewayOf(accepted...), directivesOf(append(from, c.filters...)...)...)
	c.addAccessLog(accepted)
}

// add adds a document. If the gateway rejects it, its first line becomes a manual step.
func (c *converter) add(m proto.Message, from ...*line) bool {
	sources := directivesOf(from...)
	if err := conversion.Check(m); err != nil {
		append(sources, c.current.Directive)[0].Manual("The gateway rejects the result: %s. Correct the line and import again.",
			fault.TextOf(err))
		return false
	}
	c.result.Add(m, sources...)
	return true
}

const hintSplit = "import its frontends separately, or shorten its lists"

func (c *converter) spend(work int) {
	if c.work += work; c.work > maxWork && c.stopped == nil {
		c.stopped = conversion.Invalid(c.current.Position, "the configuration needs more than the limit of %d steps to convert", maxWork).WithHint(hintSplit)
	}
}

func (c *converter) exhausted() bool { return c.stopped != nil }

func (c *converter) tooManyRoutes() {
	if c.stopped == nil {
		c.stopped = conversion.Invalid(c.current.Position, "the configuration needs more than the limit of %d routes", maxRoutes).WithHint(hintSplit)
	}
}

// finishVerdicts judges the lines on which no document depends.
func (c *converter) finishVerdicts(lines []*line) {
	for _, p := range c.proxies {
		c.finishProxy(p)
	}
	kind := ""
	for _, l := range lines {
		if startsSection(l) {
			kind = l.word(0)
		}
		switch {
		case l.Verdict != "":
		case kind == "resolvers":
			l.Differs("Host names are resolved by the resolvers of the proxy's host, or by a discovery resource for SRV records and other ports than 53.")
		case kind == "crt-store":
			l.NotNeeded("No listener or server uses the certificate.")
		case kind == "peers":
			l.NotNeeded("The proxies share no tables: they hash for affinity, and count rates separately.")
		case slices.Contains([]string{"mailers", "ring", "traces", "log-profile", "fcgi-app"}, kind):
			l.NotNeeded("The directives that use this section have their own verdicts.")
		case slices.Contains([]string{"program", "log-forward", "healthcheck"}, kind):
			l.Manual("The gateway has no equivalent of this section. Run or configure it separately.")
		case l.word(0) == "stats" && !c.result.Builtin:
			l.NotNeeded(noteStatistics)
		case l.word(0) == "acl":
			l.NotNeeded("No converted rule uses the ACL.")
		case l.word(0) == "defaults":
			l.Converted()
		default:
			l.NotNeeded("It has no effect: no request reaches it, a later line overrides it, or it does not apply in this mode.")
		}
		switch {
		case len(l.unset) == 0:
			if l.unquoted && l.Verdict != conversion.NotNeeded {
				l.Differs("A variable outside double quotes was expanded, as envsubst would. HAProxy does so only in addresses.")
			}
		case errors.Is(errors.Join(l.Causes()...), unsetError(l.unset[0])):
		case l.Verdict != conversion.NotNeeded && !slices.Contains([]string{"log", "maxconn", "timeout", "nameserver"}, l.word(0)):
			l.Manual("%s.", sentence(unsetError(l.unset[0])))
		}
		offerACME(l)
		l.hideSecrets()
	}
}

func (c *converter) finishProxy(p *proxy) {
	for _, l := range []*line{p.head, p.settings["mode"]} {
		if l != nil && p.used && (l != p.head || l.Verdict == "") {
			l.Converted()
		}
	}
	if len(c.bound) > 0 || !p.isBackend() {
		return
	}
	for _, l := range p.own {
		if key := keyOf(l); l.Verdict == "" && slices.Contains(repeatable, key) && !slices.Contains([]string{"acl", "stats", "log", "http-check", "tcp-check"}, key) {
			l.Manual("The line applies to the routes of a frontend. Import the backend together with its frontend.")
		}
	}
}
