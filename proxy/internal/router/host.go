package router

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/stats"
	"supercluster/xds/ondemand"
	"supercluster/xds/resources"
	"supercluster/xds/routing"
)

// The names under which the servers describe a route.
const (
	editsName        = "supercluster.route"
	policiesName     = "supercluster.policies"
	unloggedMetadata = "supercluster"
	ownerMetadata    = "owner"
)

// maxScanned is the number of entries up to which trying each is faster than the index.
const maxScanned = 8

// host is a compiled virtual host.
type host struct {
	domains []string
	entries []entry
	// inherits is the name of the host that takes the requests which match no entry, or "". It must have the same owner.
	inherits, owner string
	// byStart has the positions of the entries by the text with which their paths start, and lengths the
	// lengths of those texts in ascending order. Both are nil for few entries.
	byStart map[string][]int
	lengths []int
	scope   filter.Scope
	// loading is set if it stands for the hosts that a sidecar has not loaded.
	loading *ondemand.Loading
	counts  []*stats.Requests
	// few holds the entries of a host with one route. Among many hosts, each separate object is a cache miss.
	few [2]entry
}

// entry is a compiled xDS route.
type entry struct {
	routing.Match
	// guard is set if the requests of inheriting hosts skip it.
	guard   bool
	summary summary
	action  action
	info    message.RouteInfo
	// forwarding holds the usual action, for the same reason as host.few.
	forwarding forwarding
}

// action is what an entry does with a request.
type action interface {
	serve(q *message.Request) *message.Response
}

type actionFunc filter.Next

func (f actionFunc) serve(r *message.Request) *message.Response { return f(r) }

// answer is a direct response.
type answer struct {
	status int
	body   string
}

func (a answer) serve(q *message.Request) *message.Response {
	if message.NeedsCause(a.status) {
		q.Because(a.status, a.cause())
	}
	return q.Reply(a.status, a.body)
}

// compiler compiles one host. It keeps the first error, so that the parts need not return theirs.
type compiler struct {
	*Table
	source   *routev3.VirtualHost
	patterns map[string]*regexp.Regexp
	host     *host
	// built has the filters by their encoded policies, which many entries share.
	built  map[string][]filter.Filter
	traits map[string]traits
	err    error
}

func (c *compiler) fail(err error) { c.err = cmp.Or(c.err, err) }

// compile returns a host that is safe to serve even after an error.
func (t *Table) compile(m *routev3.VirtualHost) (h *host, err error) {
	h = &host{domains: m.GetDomains(), scope: filter.Scope{Host: m.GetName()}, loading: ondemand.LoadingOf(m)}
	h.entries = append(h.few[:0], make([]entry, len(m.GetRoutes()))...)
	if err := implemented.Check(withoutRoutes(m)); err != nil {
		h.entries = []entry{{action: unusable{err}}}
		return h, err
	}
	link := m.GetMetadata().GetFilterMetadata()[resources.BuiltinInherits].GetFields()
	h.inherits, h.owner = link["host"].GetStringValue(), link["owner"].GetStringValue()
	c := compiler{Table: t, source: m, patterns: map[string]*regexp.Regexp{}, host: h, built: map[string][]filter.Filter{}}
	c.traits = map[string]traits{}
	for n, r := range m.GetRoutes() {
		e := &h.entries[n]
		if c.entry(e, r); c.err != nil {
			e.action = unusable{c.err}
			err, c.err = cmp.Or(err, fmt.Errorf("route %q: %w", r.GetName(), c.err)), nil
		}
		e.summary = c.summarize(r)
		if r.GetStatPrefix() != "" && r.GetRoute() != nil {
			counts := t.stats.Route(m.GetName(), r.GetStatPrefix())
			e.info.Counts, h.counts = counts, append(h.counts, counts)
		}
	}
	h.index()
	return h, err
}

func withoutRoutes(m *routev3.VirtualHost) *routev3.VirtualHost {
	shallow := &routev3.VirtualHost{}
	shallow.ProtoReflect().SetUnknown(m.ProtoReflect().GetUnknown())
	m.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		shallow.ProtoReflect().Set(field, value)
		return true
	})
	shallow.Routes = nil
	return shallow
}

func (c *compiler) entry(e *entry, r *routev3.Route) {
	metadata := r.GetMetadata().GetFilterMetadata()
	owner := metadata[ownerMetadata].GetFields()
	e.info = message.RouteInfo{
		Name: r.GetName(), Tenant: owner["tenant"].GetStringValue(), Namespace: owner["namespace"].GetStringValue(), Unlogged: metadata[unloggedMetadata] != nil,
	}
	_, e.guard = metadata[resources.BuiltinGuard]
	unknown := implemented.Check(r)
	e.Match = c.match(r.GetMatch())
	if c.err != nil || unknown != nil && implemented.Check(r.GetMatch()) != nil {
		e.Match = routing.Match{} // any request could be meant, and must not reach a later route
	}
	c.fail(unknown)
	edits := &pb.BuiltinRoute{}
	if config := r.GetTypedPerFilterConfig()[editsName]; config != nil {
		c.fail(config.UnmarshalTo(edits))
		c.fail(implemented.Check(edits))
	}
	e.info.TracePercent = edits.TracePercent
	filters := slices.Concat(c.filters(r.GetTypedPerFilterConfig(), editsName), c.responseHeaders(r))
	switch direct := r.GetDirectResponse(); {
	case r.GetRoute() != nil:
		e.action = &e.forwarding
		c.forwarding(&e.forwarding, r.GetRoute(), edits, e.Start, filters)
	case r.GetRedirect() != nil:
		e.action = behind(filters, c.redirect(r.GetRedirect(), edits, e.Start))
	case direct.GetStatus() >= http.StatusOK:
		e.action = behind(filters, answer{int(direct.GetStatus()), direct.GetBody().GetInlineString()})
	default:
		c.fail(errors.New("it has no action"))
	}
}

// responseHeaders returns the filter for the headers that a route sets and its host removes, if there are any.
func (c *compiler) responseHeaders(r *routev3.Route) []filter.Filter {
	var set message.Header
	for _, h := range r.GetResponseHeadersToAdd() {
		if h.GetAppendAction() != corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD {
			c.fail(errors.New("the built-in proxy can only replace response headers"))
		}
		set.Add(strings.ToLower(h.GetHeader().GetKey()), h.GetHeader().GetValue())
	}
	removed := c.source.GetResponseHeadersToRemove()
	if len(set)+len(removed) == 0 {
		return nil
	}
	return []filter.Filter{func(q *message.Request, next filter.Next) *message.Response {
		res := next(q)
		for _, name := range removed {
			res.Header.Del(name)
		}
		for _, f := range set {
			if !q.IsGRPC() {
				res.Header.Set(f.Name, f.Value)
			}
		}
		return res
	}}
}

func (h *host) release() {
	h.scope.Release()
	for _, counts := range h.counts {
		counts.Release()
	}
}

func (h *host) index() {
	if len(h.entries) <= maxScanned {
		return
	}
	h.byStart = map[string][]int{}
	for n := range h.entries {
		start := h.entries[n].Start
		h.byStart[start] = append(h.byStart[start], n)
		if at, found := slices.BinarySearch(h.lengths, len(start)); !found {
			h.lengths = slices.Insert(h.lengths, at, len(start))
		}
	}
}

func (e *entry) takes(q *message.Request, inherited bool) bool {
	return (!inherited || !e.guard) && e.Matches(q.Method, q.Path, q)
}

// find returns the first entry that matches, or nil. inherited is set for the request of a more specific host.
func (h *host) find(q *message.Request, inherited bool) *entry {
	if h.byStart == nil {
		for n := range h.entries {
			if h.entries[n].takes(q, inherited) {
				return &h.entries[n]
			}
		}
		return nil
	}
	var found *entry
	first := len(h.entries)
	for _, length := range slices.Backward(h.lengths) {
		if length > len(q.Path) {
			continue
		}
		for _, n := range h.byStart[q.Path[:length]] {
			if n > first {
				break
			}
			if h.entries[n].takes(q, inherited) {
				first, found = n, &h.entries[n]
			}
		}
	}
	return found
}
