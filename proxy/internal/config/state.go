package config

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/xds/resources"
)

const (
	// warmPoll is how often warming clusters are checked.
	warmPoll = 5 * time.Millisecond
	// maxReasons bounds the resources that a rejection names. The server sends the others again.
	maxReasons = 64
)

// resourceSet holds resources. In a set of changes, nil stands for a removal.
type resourceSet map[key]*resource

// state applies responses to the targets and produces requests. It outlives streams.
type state struct {
	to  Targets
	log *slog.Logger

	subs       [resources.Secret + 1]*subscription
	references map[key][]key
	answers    []*request
	changes    resourceSet // not yet passed to the saver
	demanded   bool        // requests have asked for hosts since the last call of requests

	// The unanswered responses, or nil. A server sends no other response of the same type meanwhile.
	clusterUpdate  *clusterUpdate
	listenerUpdate *listenerUpdate
	listeners      map[string]*listener

	progress progress

	complete bool
	unopened []string // see Client.WithoutCertificate
	ready    chan struct{}
}

func newState(to Targets, log *slog.Logger) *state {
	s := &state{to: to, log: log, references: map[key][]key{}, changes: resourceSet{}, listeners: map[string]*listener{}, ready: make(chan struct{})}
	s.progress.rejected, s.progress.listeners = map[key]string{}, map[string]*pb.BuiltinListener{}
	for t := range resources.Secret + 1 {
		s.subs[t] = newSubscription(t)
	}
	return s
}

// update is a response that is being applied.
type update struct {
	*response
	typ resources.Type
	// rejected has the name of the resource for each of reasons.
	reasons, rejected []string
	// held are subscriptions that last until the response is answered.
	held []key
}

// receive starts to apply a response. An error means that the server has violated the protocol.
func (s *state) receive(r *response) error {
	t, ok := resources.TypeOf(r.GetTypeUrl())
	if !ok || int(t) >= len(s.subs) || t == resources.Cluster && s.clusterUpdate != nil || t == resources.Listener && s.listenerUpdate != nil {
		return fault.New(fault.Invalid, "the server sent an unexpected response of type %.200q", r.GetTypeUrl())
	}
	s.begin(&update{response: r, typ: t})
	return nil
}

func (s *state) begin(u *update) {
	switch u.typ {
	case resources.Cluster:
		s.stageClusters(u)
	case resources.Listener:
		s.stageListeners(u)
	default:
		s.applyAtOnce(u)
	}
}

// applyAtOnce applies a response with endpoints, routes, hosts or secrets, which wait for nothing.
func (s *state) applyAtOnce(u *update) {
	sub := s.subs[u.typ]
	if u.typ == resources.VirtualHost {
		defer s.answerDemand(u)
		defer s.to.Routes.Stage()()
	}
	for _, r := range u.GetResources() {
		if isAnswer(r) {
			continue
		}
		if !sub.wildcard && sub.users[r.GetName()] == 0 {
			continue // it was sent before the server saw the end of the subscription
		}
		delete(sub.awaited, r.GetName())
		if err := s.put(u.typ, r); err == nil {
			s.keep(u.typ, r)
		} else if s.reject(u, r, err); u.typ == resources.VirtualHost || u.typ == resources.Route {
			// Its routes now return 503. Without a version, the next server replaces or removes it.
			s.keep(u.typ, &resource{Name: r.GetName(), Resource: r.GetResource()})
		}
	}
	for _, name := range u.GetRemovedResources() {
		// The other types stay while they are in use: this server may be unable to decrypt a certificate.
		if delete(sub.awaited, name); u.typ == resources.VirtualHost && sub.have[name] != nil {
			s.to.Routes.RemoveHost(name)
			s.forget(key{u.typ, name})
		}
	}
	s.answer(u)
}

func (s *state) put(t resources.Type, r *resource) error {
	switch {
	case t == resources.Endpoint: // unchanged endpoints may belong to a changed cluster
		return decodeFor(r, &endpointv3.ClusterLoadAssignment{}, s.to.Clusters.PutEndpoints)
	case t == resources.Secret: // an unchanged secret may name changed files
		return decodeFor(r, &tlsv3.Secret{}, s.to.Certs.Put)
	case s.subs[t].has(r):
		return nil
	case t == resources.Route:
		return decodeFor(r, &routev3.RouteConfiguration{}, s.to.Routes.PutRoutes)
	default:
		return decodeFor(r, &routev3.VirtualHost{}, s.to.Routes.PutHost)
	}
}

func decodeFor[M proto.Message](r *resource, m M, use func(M) error) error {
	if err := r.GetResource().UnmarshalTo(m); err != nil {
		return err
	}
	return use(m)
}

func (s *state) keep(t resources.Type, r *resource) {
	s.subs[t].have[r.GetName()], s.changes[key{t, r.GetName()}] = r, r
}

func (s *state) forget(k key) {
	s.refer(k, nil)
	delete(s.subs[k.typ].have, k.name)
	s.changes[k] = nil
}

func (s *state) takeChanges() resourceSet {
	changes := s.changes
	s.changes = resourceSet{}
	return changes
}

// reject notes why a resource is rejected. The server looks for its name among the words of the text.
func (s *state) reject(u *update, r *resource, err error) {
	if len(u.reasons) < maxReasons {
		u.reasons = append(u.reasons, fmt.Sprintf("%s: %.1000s", r.GetName(), err))
		u.rejected = append(u.rejected, r.GetName())
		s.log.Warn("rejected a resource", "type", u.typ.String(), "name", r.GetName(), "error", err)
	}
}

// answer acknowledges or rejects a response.
func (s *state) answer(u *update) {
	r := &request{TypeUrl: u.typ.URL(), ResponseNonce: u.GetNonce()}
	if len(u.reasons) > 0 {
		r.ErrorDetail = status.New(codes.InvalidArgument, strings.ToValidUTF8(strings.Join(u.reasons, "; "), "")).Proto()
	}
	s.answers, s.subs[u.typ].delivered = append(s.answers, r), true
	s.release(u.held)
	s.recordAnswer(u)
}

// requests returns the requests that are due. The order of the types matters to a server that resumes.
func (s *state) requests() (all []*request) {
	for _, sub := range s.subs {
		first := !sub.requested
		r := sub.request()
		if sub.typ == resources.VirtualHost && sub.requested && (first || s.demanded) {
			r = s.withDemand(r, first)
		}
		if r != nil {
			all = append(all, r)
		}
	}
	all, s.answers = append(all, s.answers...), nil
	return all
}

// advance applies what no longer has to wait.
func (s *state) advance() {
	s.advanceClusters()
	s.advanceListeners()
	if !s.complete && s.subs[resources.Cluster].delivered && s.subs[resources.Listener].delivered {
		for name, l := range s.listeners {
			if l.open == nil {
				s.unopened = append(s.unopened, name)
			}
		}
		s.complete = true
		close(s.ready)
	}
}

// nextPoll says when to call advance if no response arrives.
func (s *state) nextPoll() <-chan time.Time {
	if s.clusterUpdate != nil {
		return time.After(warmPoll)
	}
	return time.After(time.Second)
}

// endStream drops the unanswered responses. The next server sends what has not been applied of them.
func (s *state) endStream() {
	if s.clusterUpdate != nil {
		s.release(s.clusterUpdate.held)
	}
	if s.listenerUpdate != nil {
		s.release(s.listenerUpdate.held)
	}
	s.clusterUpdate, s.listenerUpdate, s.answers = nil, nil, nil
	for _, sub := range s.subs {
		sub.requested = false
	}
}

// restore applies a saved configuration as if a server had sent it.
func (s *state) restore(ctx context.Context, saved resourceSet) {
	defer s.endStream()
	for _, sub := range s.subs {
		u := &update{response: &response{}, typ: sub.typ}
		for k, r := range saved {
			// Hosts that a server has omitted were deleted, and could shadow the current ones.
			if k.typ == sub.typ && sub.have[k.name] == nil && (sub.typ != resources.VirtualHost || !sub.delivered) {
				u.Resources = append(u.Resources, r)
			}
		}
		if sub.wildcard || len(sub.users) > 0 {
			s.begin(u)
		}
		clear(sub.awaited)
		s.advance()
	}
	for s.clusterUpdate != nil && lifecycle.Sleep(ctx, warmPoll) {
		s.advance()
	}
}
