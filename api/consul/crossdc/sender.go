package crossdc

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"supercluster/api/consul/endpoint"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// A node can have 64 calls of all kinds open to its leader, through which it reaches other regions.
const (
	// maxRequests and maxQueries bound the calls to one region for ordinary requests and for blocking
	// queries. maxAllQueries bounds the latter for all regions. Further calls wait for their turn.
	maxRequests   = 24
	maxQueries    = 16
	maxAllQueries = 24
	// turnTimeout is how long an ordinary request waits. With the call, it stays below the agent's timeout.
	turnTimeout = 3 * time.Second
)

// Sender sends the requests of this node's clients to other regions.
type Sender struct {
	core    *core.Core
	views   core.Views
	homes   core.Homes
	queries slots
	holds   slots
	tasks   *tasks
	// inRegion returns a caller as it acts in another region.
	inRegion func(*access.Principal, *registry.RegionView) *access.Principal

	// mu guards routes, and all pollers and tickets.
	mu     sync.Mutex
	routes map[[16]byte]*route
}

// route is the state for one other region.
type route struct {
	region            [16]byte
	requests, queries slots
	poller            *poller
}

// NewSender returns a Sender. homes is nil if the region is not federated.
func NewSender(c *core.Core, views core.Views, homes core.Homes, inRegion func(*access.Principal, *registry.RegionView) *access.Principal) *Sender {
	return &Sender{
		core: c, views: views, homes: homes, queries: make(slots, maxAllQueries), holds: make(slots, maxHeldBySender),
		tasks: newTasks(), routes: map[[16]byte]*route{}, inRegion: inRegion,
	}
}

// Run waits until ctx ends, and then stops the polls.
func (s *Sender) Run(ctx context.Context) error { return s.tasks.run(ctx) }

// outgoing is a request on its way.
type outgoing struct {
	*Sender
	r      *endpoint.Request
	to     *registry.RegionView
	route  *route
	tenant uint32
}

// Forward has the region r.Datacenter serve an admitted request.
func (s *Sender) Forward(ctx context.Context, e *endpoint.Endpoint, r *endpoint.Request) (endpoint.Response, error) {
	v := s.views.View()
	to, known := v.RegionNamed(r.Datacenter)
	if !known || s.homes == nil {
		why := "it is not a peer of this region; /v1/catalog/datacenters lists the peers"
		if err := v.CheckRegionName(r.Datacenter); err != nil {
			why = status.Public(err).Text()
		}
		return endpoint.Response{}, noPath(r.Datacenter, fault.Invalid, why)
	}
	if err := admit(e, r); err != nil {
		return endpoint.Response{}, err
	}
	tenant, exists := v.Policy().TenantID(r.Namespace.Tenant)
	if !exists || tenant == rbac.RegionID {
		return endpoint.Response{}, fault.New(fault.NotFound, "tenant %q does not exist", r.Namespace.Tenant)
	}
	o := &outgoing{Sender: s, r: r, to: to, route: s.routeTo(to.ID), tenant: tenant}
	send := o.once
	if !o.writes() && r.Index > 0 {
		send = o.block
	}
	res, err := send(ctx)
	if err != nil {
		return endpoint.Response{}, o.explain(err)
	}
	return o.relay(res)
}

// admit requires the permission of the endpoint somewhere in the namespace, and charges the tenant.
// Only the other region knows which keys and instances a request affects, so it applies the rest.
func admit(e *endpoint.Endpoint, r *endpoint.Request) error {
	some := access.Request{Kind: e.Row.Kind, Tenant: r.Namespace.Tenant, Namespace: r.Namespace.Namespace, Match: access.MatchAny}
	verbs := []access.Verb{e.Row.OrVerb}
	if e.Row.Kind == nil { // a transaction
		verbs = access.Verbs()
	}
	for _, some.Verb = range append(verbs, e.Row.Verb) {
		if r.Caller.Current().Allows(some) {
			break
		}
	}
	return r.Caller.Decide(some)
}

func (s *Sender) routeTo(region [16]byte) *route {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.routes[region] == nil {
		s.routes[region] = &route{region: region, requests: make(slots, maxRequests), queries: make(slots, maxQueries), poller: newPoller("")}
	}
	return s.routes[region]
}

func (o *outgoing) writes() bool { return o.r.HTTP.Method != http.MethodGet }

// once sends a request that does not block.
func (o *outgoing) once(ctx context.Context) (*response, error) {
	turn, cancel := context.WithTimeout(ctx, turnTimeout)
	defer cancel()
	if !o.route.requests.take(turn) {
		return nil, fault.New(fault.Busy, "this server already has %d requests open to datacenter %q; nothing was changed", maxRequests, o.to.Name).
			WithRetryAfter(time.Second)
	}
	defer o.route.requests.release()
	return o.call(ctx, o.r.Caller.Current(), nil)
}

// call makes one call for a caller. An error means that the endpoint's own response has not arrived.
func (o *outgoing) call(ctx context.Context, who *access.Principal, b *block) (*response, error) {
	r, query := o.r, maps.Clone(o.r.Query)
	for _, name := range [...]string{"dc", "datacenter", "partition", "ns", "index", "wait", "hash"} {
		delete(query, name)
	}
	message, err := encode(request{
		Verb: r.HTTP.Method, Target: r.HTTP.URL.EscapedPath() + "?" + query.Encode(), CacheControl: r.HTTP.Header.Get("Cache-Control"),
		Partition: r.Namespace.Tenant, Allowed: permissionsOf(o.inRegion(who, o.to), r.Namespace), ConsulToken: who.Credential.Granted, Block: b,
	}, r.Body)
	if err != nil {
		return nil, err
	}
	role := access.RoleOperator // which the grant of a join requires
	if _, lacks := who.Lacks(access.BuiltInRules("operator"), r.Namespace.Tenant, ""); lacks {
		role = access.RoleAnonymous
	}
	answer, err := o.core.Forwards.Send(ctx, o.to, &federation.ForwardedCall{
		Principal: who.Name, Role: access.RoleAnonymous.String(), Groups: rbac.Groups(who.Identity),
		Scope:     &pb.ForwardedScope{Role: role.String(), Namespace: r.Namespace.Namespace, Token: who.Identity.GetShared()},
		RequestID: r.Caller.ID(), Method: MethodRequest, Request: message, Tenant: o.tenant,
	}, o.writes())
	if err != nil {
		return nil, err
	}
	res := &response{}
	if res.body, err = decode(answer, res); err != nil {
		return nil, fault.Wrap(fault.OutcomeUnknown, err, "the response is malformed")
	}
	if res.Parked != "" && (b == nil || b.Wait <= 0) { // the query would be repeated forever
		return nil, fault.New(fault.OutcomeUnknown, "the response is malformed")
	}
	return res, nil
}

// relay converts the response of the other region. The web UI has the same origin as this API, so that
// region can neither redirect a browser nor choose the content type.
func (o *outgoing) relay(res *response) (endpoint.Response, error) {
	switch {
	case res.Status != http.StatusOK && (res.Status < http.StatusBadRequest || res.Status > http.StatusServiceUnavailable):
		return endpoint.Response{}, o.explain(fault.New(fault.OutcomeUnknown, "the response is malformed"))
	case res.Status > http.StatusNotImplemented || res.unavailable():
		// An agent would take the original for a failure of this server, and send the request to another.
		return endpoint.Response{}, noPath(o.to.Name, fault.Unavailable, res.Error)
	case res.Error != "":
		return endpoint.Response{}, &failure{endpoint.Error{Status: res.Status, Text: res.Error}, res.Kind, res.RetryAfter}
	}
	out := endpoint.Response{Status: res.Status, Encoded: res.body, ContentType: res.Header.Get("Content-Type"), Header: http.Header{}}
	for name, values := range res.Header {
		if strings.HasPrefix(name, "X-Consul-") || name == "X-Cache" || name == "Age" {
			out.Header[name] = values
		}
	}
	if out.ContentType != "" && out.ContentType != "application/json" {
		out.ContentType = "text/plain"
		out.Header.Set("Content-Security-Policy", "sandbox")
	}
	return out, nil
}

// unavailable includes every response that an agent would read as the loss of a leader.
func (res *response) unavailable() bool {
	return res.Error != "" && res.Kind == fault.Unavailable ||
		res.Status == http.StatusInternalServerError && (res.Error == "" || strings.HasPrefix(res.Error, "No cluster leader"))
}

// explain converts the error of a call.
func (o *outgoing) explain(err error) error {
	f, name := status.Public(err), o.to.Name
	switch f.Kind {
	case fault.Unsupported:
		if f.Reason == fault.UnknownMethod {
			return noPath(name, f.Kind, "it runs a release that does not accept Consul requests from other regions; upgrade it, or send the request to one of its servers")
		}
		return noPath(name, f.Kind, f.Text())
	case fault.Unavailable: // its hint is about a local copy, which this data does not have
		return noPath(name, f.Kind, f.Message+"; `supercluster federation links` shows the state of the links")
	case fault.OutcomeUnknown, fault.Deadline, fault.Canceled:
		if !o.writes() {
			return noPath(name, fault.Unavailable, "it did not respond")
		}
		text := fmt.Sprintf("Datacenter %q did not respond, and may have applied the request: read the data before you repeat it", name)
		return &failure{consul: endpoint.Error{Status: http.StatusInternalServerError, Text: text}, kind: fault.OutcomeUnknown}
	default:
		return err
	}
}

// failure is an error in Consul's form that keeps its kind for logs, metrics and the audit log.
type failure struct {
	consul     endpoint.Error
	kind       fault.Kind
	retryAfter time.Duration
}

func (f *failure) Error() string { return f.consul.Text }

func (f *failure) Unwrap() []error {
	return []error{&fault.Error{Kind: f.kind, Message: f.consul.Text, RetryAfter: f.retryAfter}, &f.consul}
}

func noPath(region string, kind fault.Kind, why string) error {
	text := fmt.Sprintf("No path to datacenter %q: %s", region, cmp.Or(why, "it is unavailable"))
	return &failure{consul: endpoint.Error{Status: http.StatusInternalServerError, Text: text}, kind: kind}
}
