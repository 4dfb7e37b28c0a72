package server

import (
	"context"
	"net/http"
	"strings"
	"time"

	"supercluster/api/consul/endpoint"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// blankPoll is how often a read checks whether a region without data has turned out to be new.
const blankPoll = 50 * time.Millisecond

var errRecovering = endpoint.Errorf(http.StatusServiceUnavailable,
	"The region is recovering, and may have older data than the client: see `supercluster federation status`")

// explainLostCredential turns the rejection of a stream's credential into a temporary error while the region may have lost
// that credential. Proxies and authenticators would otherwise drop their consumers.
func (s *Server) explainLostCredential(c *call, err error) error {
	if !c.row.stream || c.row.etcd || !fault.Is(err, fault.Unauthenticated) {
		return err
	}
	if phase, _ := outdated.GateOf(s.cfg.Region).Phase(); !phase.Incomplete() {
		return err
	}
	return fault.New(fault.Unavailable, "this region is recovering, and does not accept the credential").
		WithHint("see `supercluster federation status`; a token that is not shared must be created again")
}

// rejoining reports whether this server lacks records that its region is recovering by itself. Clients reach it meanwhile.
// The listeners open before the first phase is known, so the earliest calls wait for that.
func (s *Server) rejoining(ctx context.Context) bool {
	if !s.cfg.Rejoins {
		return false
	}
	gate := outdated.GateOf(s.cfg.Region)
	if !s.phaseKnown.Load() {
		if outdated.Checked(ctx, gate) == outdated.Checking {
			return true
		}
		s.phaseKnown.Store(true)
	}
	phase, _ := gate.Phase()
	return phase.Incomplete()
}

// lacksLogins reports whether this server may belong to a member of a group that has lost its data, and does not know that yet.
// Clients discard a token that is rejected.
func (s *Server) lacksLogins(ctx context.Context) bool {
	return s.rejoining(ctx) || s.cfg.Rejoins && outdated.GateOf(s.cfg.Region).Blank()
}

var errRejoining = fault.New(fault.Unavailable, "this region is recovering its records from its peers").
	WithHint("try again, or use another region; see `supercluster federation status`").WithRetryAfter(time.Second)

// withheldWhileRejoining returns a temporary error in place of a read that may lack a record, so that the client fails over.
func withheldWhileRejoining(r *row, err error) error {
	kind, _ := r.Kind.(record.Kind)
	listsPlaced := r.Verb == access.VerbList && kind >= record.FirstDataKind && kind.Row().Scope == record.ScopePlaced
	missing := (r.Verb == access.VerbGet || r.Verb == access.VerbList || r.Verb == access.VerbDiscover) && fault.Is(err, fault.NotFound)
	if r.onKeys() || !missing && (!listsPlaced || err != nil) {
		return err
	}
	return errRejoining
}

// listsOwnInstances reports whether a request asks only for instances of this region. A recovering region accepts registrations,
// and a client that changes one must be able to learn that it is new.
func (s *Server) listsOwnInstances(request any) bool {
	list, ok := request.(*pb.ListInstancesRequest)
	return ok && list.GetRegion() == s.cfg.RegionName
}

// readsIntentions reports whether the response to a Consul request depends on the intentions.
func readsIntentions(path, method string) bool {
	return path == "/v1/agent/connect/authorize" ||
		method == http.MethodGet && (strings.HasPrefix(path, "/v1/connect/intentions") || strings.HasPrefix(path, "/v1/config"))
}

// listsServices reports whether clients build their endpoints from a Consul path. The reads with which agents repair
// their own registrations are not among these.
func listsServices(path string) bool {
	return strings.HasPrefix(path, "/v1/query/") ||
		(strings.HasPrefix(path, "/v1/health/") || strings.HasPrefix(path, "/v1/catalog/")) &&
			!strings.Contains(path, "/node") && path != "/v1/catalog/datacenters"
}

// guardRead wraps the handler of a Consul request, so that it returns nothing older than the client has.
func (h *consulHandler) guardRead(
	e *endpoint.Endpoint, r *endpoint.Request, handle func(context.Context) error,
) func(context.Context) error {
	if readsIntentions(e.Path, r.HTTP.Method) && h.s.rejoining(r.HTTP.Context()) { // a missing deny would allow the call
		return func(context.Context) error { return errRecovering }
	}
	gate := outdated.GateOf(h.s.cfg.Region)
	if phase, _ := gate.Phase(); phase == outdated.Current || r.HTTP.Method != http.MethodGet {
		return handle
	}
	services := listsServices(e.Path)
	if !services && e.Path != "/v1/kv/" {
		return handle
	}
	ahead := func(at record.Positions) bool {
		// A restore raises the revision above those that it has lost. Until it has, they are ahead anyway.
		if restore, _ := record.RestoreOf(h.s.cfg.Region); restore.Lost(record.ShardData, r.Index) {
			return true
		}
		if e.LastIndex != nil {
			return r.Index > max(1, e.LastIndex(r, at))
		}
		return r.Index > max(1, at.Data)
	}
	// Keys never heal, so restored ones are final, and their locks must keep working.
	withheld := func(p outdated.Phase) bool {
		return p == outdated.Empty || services && p == outdated.Healing && ahead(gate.StartedAt()) ||
			services && p.Doubtful() && ahead(h.s.cfg.Region.Freshness().Positions)
	}
	return func(ctx context.Context) error {
		for (services || r.Index > 1) && gate.Blank() {
			if !lifecycle.Sleep(ctx, blankPoll) {
				return errRecovering
			}
		}
		phase, _ := gate.Phase()
		if r.Index > 0 && withheld(phase) { // many clients forget their index after an error, so it comes as late as possible
			began := time.Now()
			wait, cancel := context.WithTimeout(ctx, r.Wait)
			defer cancel()
			phase = outdated.Await(wait, gate, withheld)
			r.Wait = max(r.Wait-time.Since(began), time.Millisecond)
		}
		if withheld(phase) {
			return errRecovering
		}
		err := handle(ctx)
		if phase, _ := gate.Phase(); withheld(phase) {
			return errRecovering
		}
		return err
	}
}
