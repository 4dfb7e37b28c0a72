package agents

import (
	"context"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/endpoint"
	"supercluster/api/core"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

// maxQuestion fits the largest number of services that an agent has.
const maxQuestion = 2 << 20

// Rights are the operations that a caller may perform on a service or node.
type Rights int

// The bits of Rights. The values are part of the protocol.
const (
	Read Rights = 1 << iota
	Write
	Delete
	Renew
	// HideAgent and KeepAgent are set on the node for a Consul token without the rule to read or to write its agent.
	// ControlAgent is set if it has the latter, which then takes the place of Write.
	HideAgent
	KeepAgent
	ControlAgent
)

// Subject is a service on a node. The zero value is the node.
type Subject struct{ Name, ID string }

// Question asks for the caller's rights. The response is a list of Rights in the order of Subjects.
type Question struct {
	Node     string
	Subjects []Subject
}

func permissions(_ context.Context, r *endpoint.Request) (endpoint.Response, error) {
	var q Question
	if err := decode(r, &q); err != nil {
		return endpoint.Response{}, err
	}
	p, node := r.Caller.Current(), consulname.Node(q.Node)
	answer := make([]Rights, len(q.Subjects))
	for i, s := range q.Subjects {
		service, id := consulname.NodeService, node
		if s != (Subject{}) {
			service, id = consulname.Service(s.Name), consulname.Instance(s.ID, node)
		}
		if mayRead(p, r.Namespace, service, id) {
			answer[i] = Read
		}
		for right, verb := range map[Rights]access.Verb{Write: access.VerbPut, Delete: access.VerbDelete, Renew: access.VerbHeartbeat} {
			if p.Allows(request(verb, r.Namespace, service, id)) {
				answer[i] |= right
			}
		}
		switch {
		case !r.HasConsulToken():
		case s == (Subject{}):
			answer[i] = answer[i]&spelledRights(r, consulacl.NodeNames+q.Node) | agentRules(r, q.Node)
		default:
			answer[i] &= spelledRights(r, consulacl.ServiceNames+s.Name)
		}
	}
	return endpoint.Response{Value: answer}, nil
}

// spelledRights returns what the rules of a Consul token allow for the name of a service or node as it is spelled.
func spelledRights(r *endpoint.Request, name string) Rights {
	switch {
	case r.AllowsRule(access.VerbPut, name):
		return Read | Write | Delete | Renew
	case r.AllowsRule(access.VerbGet, name):
		return Read
	}
	return 0
}

func agentRules(r *endpoint.Request, node string) Rights {
	switch name := consulacl.AgentNames + node; {
	case r.AllowsRule(access.VerbPut, name):
		return ControlAgent
	case r.AllowsRule(access.VerbGet, name):
		return KeepAgent
	}
	return HideAgent | KeepAgent
}

func request(verb access.Verb, ns registry.NamespaceKey, service, id string) access.Request {
	return core.On(verb, access.KindInstance, ns.Tenant, ns.Namespace, service+"/"+id)
}

func mayRead(p *access.Principal, ns registry.NamespaceKey, service, id string) bool {
	return p.Allows(core.InstancesOf(ns.Tenant, ns.Namespace, service)) || p.Allows(request(access.VerbGet, ns, service, id))
}
