package waf

import (
	"context"
	"encoding/base64"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/fairqueue"
	"supercluster/waf/engine"
	"supercluster/waf/rules"
)

// Inspector is the part of the firewall that Server and the built-in proxy share. It compiles policies,
// divides the cores among tenants and emits events.
type Inspector struct {
	cfg       Config
	engines   engines
	places    *fairqueue.Places
	loadError rate.Sometimes
}

// NewInspector returns an Inspector that has not compiled any rules yet. Its caller records the metrics.
func NewInspector(cfg Config) *Inspector {
	if cfg.AtOnce <= 0 {
		cfg.AtOnce = runtime.GOMAXPROCS(0)
	}
	if cfg.Waiting <= 0 {
		cfg.Waiting = 100 * cfg.AtOnce
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	places := fairqueue.New(cfg.AtOnce, cfg.Waiting)
	places.Turn = cfg.Turn
	return &Inspector{
		cfg: cfg, engines: engines{files: cfg.Files, all: map[string]*made{}, held: map[string]map[string]int{}},
		places: places, loadError: rate.Sometimes{First: 10, Interval: time.Second},
	}
}

// SetRuleSets replaces the rule sets. Requests in flight finish with the previous ones.
func (i *Inspector) SetRuleSets(files map[string]*rules.Set) { i.engines.setFiles(files) }

// Policy is the rules for a request, and where its events are listed.
type Policy struct {
	Tenant, Namespace, Name string
	encoded                 string
}

// NewPolicy returns the Policy of a route of the built-in proxy.
func NewPolicy(p *pb.BuiltinWaf) (Policy, error) {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(p.GetRules())
	return Policy{p.GetTenant(), p.GetNamespace(), p.GetName(), base64.RawURLEncoding.EncodeToString(encoded)}, err
}

func (p Policy) String() string { return p.Tenant + "/" + p.Namespace + "/" + p.Name }

// Hold compiles a policy ahead of its first request, unless its tenant has too many. The compiled rules are
// freed when all holders have called release.
func (i *Inspector) Hold(p Policy) (release func()) {
	if i.engines.hold(p) {
		_, _ = i.engineOf(p) // each request gets the error again
	}
	return func() { i.engines.release(p) }
}

func (i *Inspector) engineOf(p Policy) (*engine.Engine, error) {
	e, err := i.engines.of(p.encoded)
	if err != nil {
		i.loadError.Do(func() { i.cfg.Log.Error("waf: cannot load a policy", "policy", p.String(), "error", err) })
		return nil, fault.Wrap(fault.Unavailable, err, "cannot load policy %s", p)
	}
	return e, nil
}

// Request is a request as a proxy has it: Host may have a port, and is not among the Headers.
type Request struct {
	engine.Request
	// ID is the value of x-request-id.
	ID string
	// Call is set for a call to a gRPC service, whose body is not inspected.
	Call bool
}

// BlockedText returns the body of the response that rejects the request.
func (r *Request) BlockedText() string { return "The request was blocked. Request ID: " + r.ID + ".\n" }

// normalize gives the request the form that rules expect.
func (r *Request) normalize() {
	r.Headers = slices.DeleteFunc(r.Headers, func(h [2]string) bool {
		describesBody := h[0] == "content-type" || h[0] == "content-length" // rules would reject these without the body
		return strings.HasPrefix(h[0], ":") || strings.HasPrefix(h[0], "x-envoy-") || r.Call && describesBody
	})
	r.Headers = append(r.Headers, [2]string{"host", r.Host})
	if host, _, err := net.SplitHostPort(r.Host); err == nil {
		r.Host = host
	}
	if len(r.Body) > 0 && !slices.ContainsFunc(r.Headers, func(h [2]string) bool { return h[0] == "content-length" }) {
		r.Headers = append(r.Headers, [2]string{"content-length", strconv.Itoa(len(r.Body))}) // it arrived in chunks
	}
}

// Result is the outcome of an inspection, as metrics name it.
type Result string

// With Failed and Busy, the policy's on_error decides about the request.
const (
	Passed  Result = "passed"
	Refused Result = "refused"
	Failed  Result = "failed" // it could not be inspected
	Busy    Result = "busy"   // too many requests were waiting
)

// DurationBuckets returns the bounds of the histograms of inspections, in seconds.
func DurationBuckets() []float64 {
	return []float64{.0005, .001, .002, .005, .01, .02, .05, .1, .2, .5, 1}
}

// Inspect waits for the tenant's turn and inspects a request, whose host and headers it modifies. The status
// is that of the response to a refused request.
func (i *Inspector) Inspect(ctx context.Context, p Policy, r *Request) (result Result, status int, err error) {
	r.normalize()
	result = Busy
	err = i.places.With(ctx, p.Tenant, func() error {
		result = Failed
		e, err := i.engineOf(p)
		if err != nil {
			return err
		}
		v, err := e.Judge(ctx, &r.Request)
		if err != nil {
			return fault.Wrap(fault.Internal, err, "cannot inspect the request")
		}
		i.emit(p, r, v)
		if result = Passed; v.Refused {
			result, status = Refused, v.Status
		}
		return nil
	})
	return result, status, err
}

// emit reports a request that is refused, or would be in blocking mode.
func (i *Inspector) emit(p Policy, r *Request, v engine.Verdict) {
	if i.cfg.Event == nil || !v.Refused && !v.Suspect {
		return
	}
	path, _, _ := strings.Cut(r.URI, "?")
	i.cfg.Event(Event{
		Time: time.Now(), Tenant: p.Tenant, Namespace: p.Namespace, Policy: p.Name, Refused: v.Refused, Status: v.Status,
		Client: r.Client, Method: r.Method, Host: r.Host, Path: path, RequestID: r.ID, Matches: v.Matches,
	})
}
