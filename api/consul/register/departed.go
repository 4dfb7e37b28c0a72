package register

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

const (
	// reapInterval is the longest time between two searches for dead nodes.
	reapInterval = time.Minute
	// reapGrace is how long a new leader waits, so that agents can return after an outage of the servers.
	reapGrace   = 10 * time.Minute
	reapTimeout = 30 * time.Second
)

// errReturned abandons the removal of a node whose agent is back.
var errReturned = errors.New("the node is no longer dead")

func (g *Registrar) forceLeaveEndpoint() endpoint.Endpoint {
	return endpoint.Endpoint{
		Verb: http.MethodPut, Path: "/v1/agent/force-leave/", Handle: g.forceLeave,
		Row: rpc.Row("AgentForceLeave", access.VerbDelete, access.KindInstance, core.ClassWrite, rpc.Small, slog.LevelInfo),
	}
}

// forceLeave removes the node of a failed agent. As in Consul, it has no effect on a member that is alive.
func (g *Registrar) forceLeave(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	if r.Query.Has("wan") {
		return endpoint.Response{}, endpoint.Errorf(http.StatusBadRequest, "The parameter ?wan is not supported: regions are managed with `supercluster federation`")
	}
	if err := r.RequireRule(access.VerbPut, consulacl.NameOperator); err != nil {
		return endpoint.Response{}, err
	}
	g.extendToServices(r, access.VerbDelete, r.Rest)
	return endpoint.Response{}, g.edit(ctx, r, func(d *draft) error {
		node, serf := d.node(r.Rest), consulname.Check(wire.SerfCheck)
		if err := d.allowNode(access.VerbDelete, r.Rest); err != nil {
			return err
		}
		switch {
		case d.server(r.Rest) != nil:
			if slices.ContainsFunc(g.cfg.Servers(), func(s wire.Server) bool { return strings.EqualFold(s.Name, r.Rest) && !s.Alive }) {
				return endpoint.Errorf(http.StatusNotImplemented, "Unsupported endpoint: %s is a server; remove it with `supercluster members remove`", r.Rest)
			}
		case node.check(serf) == nil:
			return stale{rejected("agent: No node found with name '%s'", r.Rest)}
		case convert.Status(node.status(serf).GetHealth()) == wire.Critical:
			return d.deleteNode(r.Rest)
		}
		return nil
	})
}

// Reaper removes the nodes whose agents have been dead for Timeout, with their services.
type Reaper struct {
	Registrar *Registrar
	Timeout   time.Duration
	// Leads reports whether this server is the leader, and returns a channel that is closed when that changes.
	Leads func() (bool, <-chan struct{})
	Log   *slog.Logger
}

// death is one failure of the agent of a node.
type death struct {
	ns    registry.NamespaceKey
	node  string
	since int64
}

// deaths has the time at which this process first saw each death. Its monotonic clock measures how long they last,
// so neither a jump of the time of day nor the old times after a restore or an upgrade remove a node early.
type deaths map[death]time.Time

// observe replaces the deaths with the current ones, and returns those that have lasted for a timeout.
func (d *deaths) observe(current []death, now time.Time, timeout time.Duration) (due []death) {
	next := make(deaths, len(current))
	for _, c := range current {
		if next[c] = cmp.Or((*d)[c], now); now.Sub(next[c]) >= timeout {
			due = append(due, c)
		}
	}
	*d = next
	return due
}

// Run removes nodes while this server is the leader, until ctx ends. A follower measures too, so that an election
// does not start the timeout again.
func (p Reaper) Run(ctx context.Context) error {
	var seen deaths
	for followed := time.Now(); lifecycle.Sleep(ctx, min(p.Timeout, reapInterval)); {
		due := seen.observe(deathsIn(p.Registrar.cfg.Views.View()), time.Now(), p.Timeout)
		if leads, _ := p.Leads(); !leads {
			followed = time.Now()
		} else if time.Since(followed) >= min(p.Timeout, reapGrace) {
			p.reap(ctx, due)
		}
	}
	return nil
}

func deathsIn(v *registry.View) (all []death) {
	for tenant := range v.Tenants() {
		for namespace := range v.Namespaces(tenant.GetName()) {
			ns := registry.NamespaceOf(tenant.GetName(), namespace.GetName())
			nodes, ok := v.Service(ns.Service(consulname.NodeService))
			if !ok {
				continue
			}
			for _, node := range nodes.Instances {
				if d, dead := deathOf(ns, node); dead {
					all = append(all, d)
				}
			}
		}
	}
	return all
}

func (p Reaper) reap(ctx context.Context, due []death) {
	for _, d := range due {
		switch err := p.remove(ctx, d); {
		case err == nil:
			p.Log.Info("removed a node whose agent is dead", "tenant", d.ns.Tenant, "namespace", d.ns.Namespace, "name", d.node, "after", p.Timeout)
		case ctx.Err() != nil:
			return
		case !errors.Is(err, errReturned):
			p.Log.Warn("cannot remove a node whose agent is dead", "tenant", d.ns.Tenant, "namespace", d.ns.Namespace, "name", d.node, "error", err)
		}
	}
}

func (p Reaper) remove(ctx context.Context, seen death) error {
	ctx, cancel := context.WithTimeout(ctx, reapTimeout)
	defer cancel()
	caller := &core.Caller{Principal: access.Principal{Name: "dead node removal", Role: access.RoleOperator}, Began: time.Now()}
	return p.Registrar.edit(ctx, &endpoint.Request{Caller: caller, Namespace: seen.ns}, func(d *draft) error {
		if now, dead := deathOf(seen.ns, d.node(seen.node).was); !dead || now != seen {
			return errReturned
		}
		return d.deleteNode(seen.node)
	})
}

// deathOf reports whether the heartbeats of a node of this region, which may be nil, have ended.
func deathOf(ns registry.NamespaceKey, node *registry.InstanceView) (death, bool) {
	if node == nil || !node.IsNode() || !node.Key.IsLocal() {
		return death{}, false
	}
	at := indexOf(node.Checks, consulname.Check(wire.SerfCheck))
	if at < 0 || node.Checks[at].GetType() != pb.CheckType_CHECK_TYPE_TTL {
		return death{}, false
	}
	status := node.Status[at]
	return death{ns, convert.NodeName(node.Instance), status.GetSince().AsTime().UnixNano()}, status.GetHealth() == pb.Health_HEALTH_CRITICAL
}
