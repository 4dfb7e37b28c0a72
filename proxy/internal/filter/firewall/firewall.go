// Package firewall applies waf policies in the built-in proxy. A request is forwarded only after it has
// passed, unless its policy allows it on an error. A Set is safe for concurrent use.
package firewall

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/security/sourcelimit"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/waf"
	"supercluster/waf/engine"
	"supercluster/waf/rules"
	"supercluster/xds/envoyconf"
)

// responseFlag is what Envoy logs for a request that the firewall did not let pass.
const responseFlag = "UAEX"

// turn is how long an inspection keeps other tenants waiting. Its own timeout can be far longer than theirs.
const turn = 20 * time.Millisecond

// Set is the firewall of all routes of a proxy.
type Set struct {
	env       filter.Env
	reloads   <-chan map[string]*rules.Set
	inspector *waf.Inspector
	events    *events
	memory    *budget
	durations *prometheus.HistogramVec
}

// New returns a Set. No rules are compiled until a route has a policy.
func New(env filter.Env, c Config) *Set {
	events := newEvents(env, c.Event)
	return &Set{
		env: env, reloads: c.Reloads, events: events, memory: newBudget(sharedMemory),
		inspector: waf.NewInspector(waf.Config{Files: c.RuleSets, AtOnce: c.AtOnce, Turn: turn, Log: env.Log, Event: events.take}),
		durations: promauto.With(env.Metrics).NewHistogramVec(prometheus.HistogramOpts{
			Name: "supercluster_proxy_waf_duration_seconds", Help: "Time that requests waited for the firewall.", Buckets: waf.DurationBuckets(),
		}, []string{"tenant", "result"}),
	}
}

// Run reports events and reloads rule sets until ctx ends.
func (s *Set) Run(ctx context.Context) error {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	reporting.Go(func() { s.events.run(ctx) })
	for {
		select {
		case sets := <-s.reloads:
			if sets != nil {
				s.inspector.SetRuleSets(sets)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// Inspect is the filter.Builder for waf policies.
func (s *Set) Inspect(p *pb.BuiltinPolicies, scope *filter.Scope) (filter.Filter, error) {
	w := p.GetWaf()
	if w == nil {
		return nil, nil
	}
	policy, err := waf.NewPolicy(w)
	if err != nil {
		return nil, err
	}
	scope.OnRelease(s.inspector.Hold(policy))
	f := &route{
		set: s, policy: policy, maxBody: rules.BodyLimit(w.GetRules()), timeout: w.GetTimeout().AsDuration(),
		allowOnError: w.GetAllowOnError(), grpc: p.GetGrpc(), detects: w.GetRules().GetMode() == pb.WafMode_WAF_MODE_DETECT,
	}
	return f.serve, nil
}

var (
	errRefused  = errors.New("a rule of the firewall rejected the request with this status")
	errNoMemory = errors.New("the memory for bodies is in use")
	errPanic    = errors.New("a rule panicked")
)

// route is the firewall of one route.
type route struct {
	set                *Set
	policy             waf.Policy
	maxBody            int
	timeout            time.Duration
	allowOnError, grpc bool
	detects            bool
}

type outcome struct {
	result waf.Result
	status int
	err    error
}

func (f *route) serve(r *message.Request, next filter.Next) *message.Response {
	in, body := requestOf(r), buffer{memory: f.set.memory, tenant: f.policy.Tenant, client: sourcelimit.Source(r.Client.Addr())}
	defer body.release()
	// A gRPC stream may have no end. For other services, the content type must not exempt a body.
	if in.Call = f.grpc && strings.HasPrefix(r.Header.Get("content-type"), "application/grpc"); !in.Call {
		var err error
		if in.Body, err = body.read(r, f.maxBody); err != nil {
			return r.Aborted(err)
		}
		if r.Length == message.UnknownLength && r.Body != nil && r.Upgrade == "" { // rules require a length, even of an empty stream
			in.Headers = append(in.Headers, [2]string{"content-length", strconv.Itoa(len(in.Body))})
		}
	}
	out, began := outcome{result: waf.Busy, err: errNoMemory}, time.Now()
	if !body.exhausted {
		out = f.inspect(r.Context(), in)
	}
	if cause := context.Cause(r.Context()); cause != nil {
		return r.Aborted(cause)
	}
	f.set.durations.WithLabelValues(f.policy.Tenant, string(out.result)).Observe(time.Since(began).Seconds())
	switch {
	case out.result == waf.Refused:
		if out.status < http.StatusOK || out.status > 599 { // a rule set can state any number
			out.status = http.StatusForbidden
		}
		return r.FailBecause(errRefused, responseFlag, out.status, in.BlockedText())
	case body.exhausted && !f.detects: // whatever on_error says: idle uploads must not turn the firewall off
	case out.result == waf.Passed || f.allowOnError:
		return next(r)
	}
	err := fmt.Errorf("waf policy %s cannot inspect the request (%s): %w", f.policy.String(), out.result, out.err)
	return r.FailBecause(err, responseFlag, http.StatusServiceUnavailable, "")
}

// inspect returns within the timeout. The rules run on another goroutine, because a single expression
// cannot be interrupted. That goroutine counts towards Config.AtOnce until it ends.
func (f *route) inspect(ctx context.Context, in *waf.Request) outcome {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	done := make(chan outcome, 1)
	go func() {
		out := outcome{result: waf.Failed, err: errPanic}
		defer func() {
			if recover() != nil { // the value could contain parts of the request
				f.set.env.Log.Error("waf: a rule panicked", "policy", f.policy.String(), "stack", string(debug.Stack()))
			}
			done <- out
		}()
		out.result, out.status, out.err = f.set.inspector.Inspect(ctx, f.policy, in)
	}()
	select {
	case out := <-done:
		return out
	case <-ctx.Done():
		return outcome{result: waf.Failed, err: fmt.Errorf("no result within %v", f.timeout)}
	}
}

// requestOf copies the head of a request, and restores the headers that the proxy keeps in other fields.
func requestOf(r *message.Request) *waf.Request {
	headers := make([][2]string, 0, len(r.Header)+message.SpareFields)
	for _, h := range r.Header {
		headers = append(headers, [2]string{h.Name, h.Value})
	}
	if r.Length != message.UnknownLength {
		headers = append(headers, [2]string{"content-length", strconv.FormatInt(r.Length, 10)})
	}
	if offer := r.Offered(); offer != "" {
		headers = append(headers, [2]string{"connection", "upgrade"}, [2]string{"upgrade", offer})
	}
	return &waf.Request{ID: r.Header.Get(envoyconf.RequestID), Request: engine.Request{
		Client: r.Client.Addr().String(), Method: r.Method, URI: r.Target, Protocol: r.Protocol, Host: r.Authority, Headers: headers,
	}}
}
