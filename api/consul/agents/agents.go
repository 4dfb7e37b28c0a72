// Package agents serves the endpoints that local agents need besides the Consul API: the heartbeat
// that registers a node and keeps it alive, and the permissions of their clients.
//
// Invariant: the name and the ID of a node belong to one agent for as long as its serfHealth check passes.
//
// It keeps no state, and is safe for concurrent use.
package agents

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/consul/agentapi"
	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

// The paths of the endpoints.
const (
	HeartbeatPath   = "/v1/internal/agent/heartbeat"
	PermissionsPath = "/v1/internal/agent/permissions"
)

// The limits of the TTL of a node.
const (
	MinTTL = time.Second
	MaxTTL = time.Hour
)

// serfCheck is the native ID of the check that heartbeats renew.
var serfCheck = consulname.Check(wire.SerfCheck)

// Heartbeat is the body of a heartbeat.
type Heartbeat struct {
	// Node has a datacenter only if the agent requires one.
	Node    *wire.Node
	TTL     wire.Duration
	Process Process
	// Stopped is the Run of the last process that has stopped cleanly in the data directory.
	Stopped string
}

// Membership is the response to a heartbeat.
type Membership struct {
	Datacenter, Partition, Namespace string
	// Registered is set if the node was missing, different or critical.
	Registered bool
	// Moved is set while a service has an earlier address of the node. The agent must register it again, because
	// that takes the credential of the service.
	Moved bool
	// TookOver is set if this process found the node without a serfHealth check, as after the import of a live
	// node. Every response repeats it, because the first one can be lost.
	TookOver bool `json:",omitempty"`
}

// Config holds the dependencies of the endpoints.
type Config struct {
	Core       *core.Core
	Views      core.Views
	Datacenter string
	Servers    func() []wire.Server
}

// Endpoints returns the endpoints under /v1/internal/agent/.
func Endpoints(cfg Config) []endpoint.Endpoint {
	heartbeat := rpc.Row("AgentHeartbeat", access.VerbHeartbeat, access.KindInstance, core.ClassRead, rpc.Medium, slog.LevelDebug)
	rights := rpc.Row("AgentPermissions", access.VerbGet, access.KindSelf, core.ClassRead, maxQuestion, slog.LevelDebug)
	return []endpoint.Endpoint{
		{Verb: http.MethodPut, Path: HeartbeatPath, Row: heartbeat, Handle: cfg.heartbeat},
		{Verb: http.MethodPost, Path: PermissionsPath, Row: rights, Handle: permissions},
	}
}

// decode ignores unknown fields, so that an agent can be newer than its servers.
func decode(r *endpoint.Request, v any) error {
	if err := wire.DecodeLenient(r.Body, v); err != nil {
		return endpoint.Errorf(http.StatusBadRequest, "Request decode failed: %v", err)
	}
	return nil
}

func (cfg Config) heartbeat(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	var h Heartbeat
	if err := decode(r, &h); err != nil {
		return endpoint.Response{}, err
	}
	if err := cfg.validate(h); err != nil {
		return endpoint.Response{}, err
	}
	key := r.Namespace.Service(consulname.NodeService).Instance(consulname.Node(h.Node.Node))
	if err := r.Caller.Decide(request(access.VerbHeartbeat, r.Namespace, consulname.NodeService, key.ID)); err != nil {
		return endpoint.Response{}, err
	}
	if r.HasRules() {
		if err := r.RequireRule(access.VerbPut, consulacl.NodeNames+h.Node.Node); err != nil {
			return endpoint.Response{}, err
		}
	}
	m := Membership{Datacenter: cfg.Datacenter, Partition: r.Namespace.Tenant, Namespace: r.Namespace.Namespace}
	if h.Node.Datacenter != "" { // the agent keeps the name of the region that its clients use
		m.Datacenter = strings.ToLower(h.Node.Datacenter)
	}
	node, _ := cfg.Views.View().Instance(key)
	m.TookOver = h.takesOver(node)
	if m.Registered = !h.describes(node) || !isAlive(node); m.Registered {
		_, err := cfg.Core.Instances.Edit(ctx, r.Caller, func(v *registry.View) (registry.Edit, error) {
			was, _ := v.Instance(key)
			m.TookOver = h.takesOver(was)
			return h.claim(v, r.Namespace, key)
		})
		if err != nil {
			return endpoint.Response{}, err
		}
	}
	if err := cfg.Core.Instances.Report(ctx, r.Caller, key, serfCheck, pb.Health_HEALTH_PASSING, convert.SerfCheck("").Output); err != nil {
		return endpoint.Response{}, err
	}
	// This server may be cut off from the one that watches the TTL, so the agent must also try the others.
	if !slices.ContainsFunc(cfg.Servers(), func(s wire.Server) bool { return s.Leader }) {
		return endpoint.Response{}, fault.New(fault.Unavailable, "this server knows no leader")
	}
	m.Moved = hasMoved(cfg.Views.View(), key)
	return endpoint.Response{Value: m}, nil
}

// hasMoved reports whether a service that takes its address from a node has another one.
func hasMoved(v *registry.View, node registry.InstanceKey) bool {
	for in := range v.NodeInstances(node.Service.In(), node.Scope, node.ID) {
		if in.Node != nil && in.Instance.GetConsul().GetNodeAddress() && in.Instance.GetAddress() != in.Node.Instance.GetAddress() {
			return true
		}
	}
	return false
}

func (cfg Config) validate(h Heartbeat) error {
	switch n := h.Node; {
	case n == nil || n.Node == "" || n.ID == "" || n.Address == "":
		return endpoint.Errorf(http.StatusBadRequest, "A heartbeat requires the name, the ID and the address of the node")
	case max(len(h.Process.Run), len(h.Process.Boot), len(h.Process.Directory)) > maxProcessField:
		return endpoint.Errorf(http.StatusBadRequest, "A field of the process can have at most %d bytes", maxProcessField)
	case time.Duration(h.TTL) < MinTTL || time.Duration(h.TTL) > MaxTTL:
		return endpoint.Errorf(http.StatusBadRequest, "The TTL of a node must be between %v and %v", MinTTL, MaxTTL)
	case n.Datacenter != "" && !strings.EqualFold(n.Datacenter, cfg.Datacenter) && !cfg.Views.View().IsLocalRegion(n.Datacenter):
		return endpoint.Errorf(http.StatusBadRequest, "The agent is configured for the datacenter %q, but the servers are in %q", n.Datacenter, cfg.Datacenter)
	case slices.ContainsFunc(cfg.Servers(), func(s wire.Server) bool { return strings.EqualFold(s.Name, n.Node) }):
		return endpoint.Errorf(http.StatusConflict, "Node name %q is reserved by a server; start the agent with another --node", n.Node)
	}
	if err := agentapi.ValidateMeta(h.Node.Meta, true); err != nil {
		return endpoint.Errorf(http.StatusBadRequest, "Invalid node metadata: %v", err)
	}
	return nil
}

// serfIndex returns the index of the check that an agent renews, or -1 if the node has no agent.
func serfIndex(node *registry.InstanceView) int {
	if node == nil {
		return -1
	}
	return slices.IndexFunc(node.Checks, func(c *pb.Check) bool {
		return c.GetId() == serfCheck && c.GetType() == pb.CheckType_CHECK_TYPE_TTL
	})
}

func isAlive(node *registry.InstanceView) bool {
	i := serfIndex(node)
	return i >= 0 && node.Status[i].GetHealth() == pb.Health_HEALTH_PASSING
}

// describes reports whether a node, which may be nil, is registered as the heartbeat says.
func (h Heartbeat) describes(node *registry.InstanceView) bool {
	i := serfIndex(node)
	if i < 0 || node.Checks[i].GetTtl().AsDuration() != time.Duration(h.TTL) || ownerOf(node).Process != h.Process {
		return false
	}
	n := convert.Node(node)
	return n.ID == h.Node.ID && n.Node == h.Node.Node && n.Address == h.Node.Address &&
		maps.Equal(n.Meta, h.Node.Meta) && maps.Equal(n.TaggedAddresses, h.Node.TaggedAddresses)
}

// takesOver reports whether a node, which may be nil, has had no agent before the sender.
func (h Heartbeat) takesOver(node *registry.InstanceView) bool {
	if serfIndex(node) >= 0 {
		return ownerOf(node) == owner{h.Process, true}
	}
	return node != nil && !slices.ContainsFunc(node.Checks, func(c *pb.Check) bool { return c.GetId() == serfCheck })
}

// claim registers the node as alive, and keeps its other checks.
func (h Heartbeat) claim(v *registry.View, ns registry.NamespaceKey, key registry.InstanceKey) (registry.Edit, error) {
	if err := h.checkID(v, key); err != nil {
		return registry.Edit{}, err
	}
	serf := convert.SerfCheck(h.Node.Node)
	serf.Definition.TTL = h.TTL
	next := convert.NodeInstance(ns, h.Node)
	next.Checks = []*pb.Check{convert.ExternalCheck(serf)}
	node, exists := v.Instance(key)
	fields, _ := json.Marshal(owner{h.Process, h.takesOver(node)}) // it has only strings and a bool
	next.Checks[0].Consul.Fields = string(fields)
	if exists {
		if err := h.checkName(node); err != nil {
			return registry.Edit{}, err
		}
		for _, c := range node.Checks {
			if c.GetId() != serfCheck {
				next.Checks = append(next.Checks, proto.CloneOf(c))
			}
		}
	}
	status := &pb.CheckStatus{CheckId: serfCheck, Health: pb.Health_HEALTH_PASSING, Output: serf.Output}
	return registry.Edit{Register: []*pb.Instance{next}, Status: []registry.StatusEdit{{Key: key, Status: status}}}, nil
}
