package consul

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"supercluster/agent/consul/cache"
	"supercluster/agent/consul/local"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/agents"
	"supercluster/api/consul/endpoint"
	"supercluster/internal/base/fault"
)

const (
	// rightsTTL is how long a decision of the servers applies while they are reachable.
	rightsTTL     = 10 * time.Second
	rightsTimeout = 3 * time.Second
	rightsSize    = 16 << 20

	allRights = agents.Read | agents.Write | agents.Delete | agents.Renew
)

// target is a service or the node, with who has defined the part of it that a request is about.
type target struct {
	agents.Subject
	// owner is nil if that part does not exist yet.
	owner *upstream.Credential
}

func serviceTarget(v local.Service) target {
	return target{agents.Subject{Name: v.Service.Service, ID: v.Service.ID}, &v.Credential}
}

// nodeTarget is the node itself, which the agent has defined.
func nodeTarget() target { return target{owner: &upstream.Credential{Own: true}} }

func (t target) String() string {
	if t.Subject == (agents.Subject{}) {
		return "this node"
	}
	return fmt.Sprintf("the service %q", t.Name)
}

// authority knows what the servers allow each token to do with the services of this node.
type authority struct {
	agent *Agent
	known *cache.Cache
	// changed requests that known is saved.
	changed chan struct{}
}

// rights returns the rights of a request on each target. It asks the servers, unless they have recently
// allowed the wanted right. While they are down, their last decision applies. Without one, the request has
// all rights on what its credential has defined and, unless it is from another host, on what is new, which the
// servers judge later.
func (a authority) rights(ctx context.Context, r *endpoint.Request, wanted agents.Rights, targets []target) ([]agents.Rights, error) {
	servers := a.agent.servers
	credential := servers.Resolve(upstream.Credential{Token: r.Token})
	rights, keys, current := make([]agents.Rights, len(targets)), make([]cache.Key, len(targets)), true
	question := agents.Question{Node: a.agent.initial.Node}
	for i, t := range targets {
		question.Subjects = append(question.Subjects, t.Subject)
		keys[i] = cache.KeyOf(credential.Token, strconv.FormatBool(credential.Own), t.Name, t.ID, question.Node, a.agent.options.Tenant, a.agent.options.Namespace)
		last, found := a.known.Get(keys[i])
		if rights[i] = agents.Rights(last.Index); !found && (t.owner == nil && !isRemote(r.HTTP.RemoteAddr) || t.owner != nil && servers.Resolve(*t.owner) == credential) {
			rights[i] = allRights
		}
		current = current && found && rights[i]&wanted != 0 && time.Since(last.Received) < rightsTTL
	}
	if current || servers.Down() {
		return rights, nil
	}
	request := a.agent.request(upstream.Credential{Token: r.Token})
	request.Method, request.Path, request.Timeout = http.MethodPost, agents.PermissionsPath, rightsTimeout
	answer := make([]agents.Rights, len(targets))
	err := servers.Call(ctx, request, question, &answer)
	switch {
	case fault.Is(err, fault.Unavailable):
		return rights, nil
	case err != nil && !isRejection(err):
		return nil, err
	case len(answer) != len(targets):
		return nil, fault.New(fault.Internal, "the server has answered %d of %d questions", len(answer), len(targets))
	}
	for i, key := range keys {
		a.remember(key, answer[i])
	}
	return answer, err
}

// require fails unless a request has a right on all targets.
func (a authority) require(ctx context.Context, r *endpoint.Request, right agents.Rights, targets ...target) error {
	rights, err := a.rights(ctx, r, right, targets)
	for i := range rights {
		if err != nil || rights[i]&right != 0 {
			continue
		}
		verb := map[agents.Rights]string{agents.Read: "get", agents.Write: "put", agents.Delete: "delete", agents.Renew: "heartbeat"}[right]
		if err = fault.New(fault.Denied, "the token is not allowed to %s the instance of %v", verb, targets[i]); !a.agent.syncer.Member() {
			err = fault.New(fault.Denied, "the servers cannot confirm that the token may %s the instance of %v", verb, targets[i]).
				WithHint("use the token that has registered it")
		}
	}
	return err
}
