package session

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"
	"uuid"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/kv"
	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

// Consul's limits and defaults.
const (
	minTTL           = 10 * time.Second
	maxTTL           = 24 * time.Hour
	defaultLockDelay = 15 * time.Second
	// A lock delay below secondsBelow nanoseconds is a number of seconds.
	secondsBelow = 1000

	behaviorRelease = "release"
	behaviorDelete  = "delete"
)

// request is the body of a creation. A list that is missing stays nil.
type request struct {
	Name, Node, Behavior, TTL string
	LockDelay                 *wire.Duration
	Checks, NodeChecks        []string
	ServiceChecks             []ServiceCheck
	Namespace, Partition      string
}

// invalid returns an error with status 500, which clients expect for an invalid session.
func invalid(format string, args ...any) error {
	return endpoint.Errorf(http.StatusInternalServerError, format, args...)
}

func (s *Sessions) create(ctx context.Context, r *endpoint.Request) (res endpoint.Response, err error) {
	space := kv.Space(s.cfg.Keys, r)
	session, ttl, err := parse(r, r.Node(s.cfg.Node))
	if err == nil && byNode(r, access.VerbCreate) {
		err = allowOnNode(r, access.VerbCreate, session.Node)
	} else if denied := space.AllowSession(); denied != nil {
		err = denied
	}
	if err != nil {
		return res, err
	}
	requires, err := s.resolve(ctx, r, session)
	if err != nil {
		return res, err
	}
	session.ID = uuid.NewV4().String()
	v, instances := s.cfg.Views.View(), s.cfg.Core.Instances
	checks := session.passChecks(v, r.Namespace, 0)
	if _, err := instances.EditOp(ctx, r.Caller, v, checks, nil); err != nil { // only to authorize it
		return res, err
	}
	var holds []string
	for _, c := range checks.Status {
		holds = append(holds, registry.CheckName(c.Key.Service.Name, c.Key.ID, c.Status.GetCheckId()))
	}
	kept := stored{Session: *session, Requires: requires, Holds: holds}
	if space.InGroup() {
		if err := checkForGroup(ttl, len(holds) > 0); err != nil {
			return res, err
		}
		kept.Origin = &origin{Region: regionID(v), Revision: v.At().Data}
	}
	value, err := json.Marshal(kept)
	if err != nil {
		return res, err
	}
	revision, err := space.CreateSession(ctx, &keyspace.Session{
		ID: session.ID, TTL: 2 * ttl, Release: session.Behavior == behaviorRelease, Value: value,
		LockDelay: time.Duration(min(max(session.LockDelay, 0), record.MaxLockDelay)),
	})
	if err == nil && len(checks.Status) > 0 {
		_, err = instances.Edit(ctx, r.Caller, func(v *registry.View) (registry.Edit, error) {
			return session.passChecks(v, r.Namespace, revision), nil
		})
		if tenant, namespace, ok := v.NamespaceIDs(r.Namespace.Tenant, r.Namespace.Namespace); ok && err != nil {
			s.end(context.WithoutCancel(ctx), record.SessionKey(tenant, namespace, session.ID)) // the client never learns its ID
		}
	}
	return endpoint.Response{Value: struct{ ID string }{session.ID}}, err
}

// parse returns the session that a request describes, without an ID, and its TTL.
func parse(r *endpoint.Request, node string) (s *Session, ttl time.Duration, err error) {
	var in request
	if len(bytes.TrimSpace(r.Body)) > 0 {
		if err := wire.DecodeLenient(r.Body, &in); err != nil {
			return nil, 0, endpoint.Errorf(http.StatusBadRequest, "Request decode failed: %v", err)
		}
	}
	other := func(namespace string) bool { return namespace != "" && namespace != r.Namespace.Namespace }
	if other(in.Namespace) || in.Partition != "" && r.Tenant(in.Partition) != r.Namespace.Tenant ||
		slices.ContainsFunc(in.ServiceChecks, func(c ServiceCheck) bool { return other(c.Namespace) }) {
		return nil, 0, endpoint.Errorf(http.StatusBadRequest, "A session and its checks must be in the namespace and partition of the request: select them with ?ns= and ?partition=")
	}
	s = &Session{
		Name: in.Name, Node: cmp.Or(in.Node, node), LockDelay: int64(defaultLockDelay), Behavior: cmp.Or(in.Behavior, behaviorRelease),
		TTL: in.TTL, NodeChecks: in.NodeChecks, ServiceChecks: in.ServiceChecks, Checks: in.Checks,
	}
	if in.LockDelay != nil {
		if s.LockDelay = int64(*in.LockDelay); s.LockDelay > 0 && s.LockDelay < secondsBelow {
			s.LockDelay *= int64(time.Second)
		}
	}
	switch onlySerf := slices.Equal(in.Checks, []string{wire.SerfCheck}); {
	case in.NodeChecks == nil && in.Checks != nil && len(in.Checks) == 0: // how older clients ask for no checks
		s.NodeChecks = []string{}
	case in.NodeChecks == nil:
		if s.NodeChecks = []string{wire.SerfCheck}; onlySerf {
			s.Checks = nil
		}
	}
	if s.Behavior != behaviorRelease && s.Behavior != behaviorDelete {
		return nil, 0, invalid("Invalid Behavior setting '%s'", s.Behavior)
	}
	if ttl, err = time.ParseDuration(cmp.Or(s.TTL, "0")); err != nil {
		return nil, 0, invalid("Session TTL '%s' invalid: %v", s.TTL, err)
	}
	if ttl != 0 && (ttl < minTTL || ttl > maxTTL) {
		return nil, 0, invalid("Invalid Session TTL '%d', must be between [%v=%v]", ttl, minTTL, maxTTL)
	}
	return s, ttl, nil
}

// resolve finds the node and the checks of a session. If they are not healthy in this node's view, it looks again in
// one that has every acknowledged write.
func (s *Sessions) resolve(ctx context.Context, r *endpoint.Request, session *Session) (requirements, error) {
	if requires, err := s.find(s.cfg.Views.View(), r, session); err == nil {
		return requires, nil
	}
	if err := s.cfg.Core.Reads.CatchUp(ctx); err != nil {
		return requirements{}, err
	}
	return s.find(s.cfg.Views.View(), r, session)
}

func (s *Sessions) find(v *registry.View, r *endpoint.Request, session *Session) (requires requirements, err error) {
	nodes := []string{consulname.Node(session.Node)}
	servers := s.cfg.Servers()
	if i := slices.IndexFunc(servers, func(s wire.Server) bool { return strings.EqualFold(s.Name, session.Node) }); i >= 0 {
		requires.Server = servers[i].Name
		for _, other := range slices.Delete(slices.Clone(servers), i, i+1) { // a load balancer may have sent the registration there
			nodes = append(nodes, consulname.Node(other.Name))
		}
	} else if _, ok := v.CatalogNode(r.Namespace, record.ScopeRegion, nodes[0]); ok {
		requires.Node = registry.InstanceName(consulname.NodeService, nodes[0])
	} else {
		return requires, invalid("Missing node registration")
	}
	ids := slices.Concat(session.Checks, session.NodeChecks)
	for _, c := range session.ServiceChecks {
		ids = append(ids, c.ID)
	}
	for _, id := range ids {
		if id == wire.SerfCheck && requires.Server != "" {
			continue
		}
		in, i := findCheck(v, r, nodes, id)
		if in == nil {
			return requires, invalid("Missing check '%s' registration", id)
		}
		if critical(in.Status[i]) && !session.holds(in, in.Checks[i]) {
			return requires, invalid("Check '%s' is in critical state", id)
		}
		requires.Checks = append(requires.Checks, registry.CheckName(in.Key.Service.Name, in.Key.ID, in.Checks[i].GetId()))
	}
	return requires, nil
}

func critical(s *pb.CheckStatus) bool {
	return s.GetHealth() != pb.Health_HEALTH_PASSING && s.GetHealth() != pb.Health_HEALTH_WARNING
}

// findCheck returns the first instance on some nodes that has a check, and the index of the check.
func findCheck(v *registry.View, r *endpoint.Request, nodes []string, id string) (*registry.InstanceView, int) {
	native := consulname.Check(id)
	matches := func(c *pb.Check) bool { return c.GetId() == native }
	for _, node := range nodes {
		in, ok := v.CatalogNode(r.Namespace, record.ScopeRegion, node)
		if !ok || !slices.ContainsFunc(in.Checks, matches) {
			in, ok = v.InstanceByCheck(r.Namespace, record.ScopeRegion, node, id)
		}
		if ok {
			return in, slices.IndexFunc(in.Checks, matches)
		}
	}
	return nil, 0
}
