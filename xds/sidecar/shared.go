package sidecar

import (
	"maps"
	"slices"
	"strconv"

	statev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/set_filter_state/v3"

	"supercluster/registry/intention"
)

// servedPort is a port, and a copy of its instance that has the policy of that port.
type servedPort struct {
	*Instance
	port Port
}

// served returns the ports of the instance, followed by those of the others that its sidecar serves.
func (i *Instance) served() (all []servedPort) {
	for _, p := range i.Ports {
		all = append(all, servedPort{i.onPort(p.Addr.Port()).guarding(accessOn(i.Access, p.Addr.Port(), i.Service)), p})
	}
	for _, o := range i.Others {
		other := *o
		// A sidecar that runs as the other service can have the same ID.
		other.Variant += "-as-" + i.Service.Name
		other.Policy, other.Guards, other.Dialect, other.borrowed = i.Policy, i.Guards, i.Dialect, !o.Default
		for _, p := range other.Ports {
			all = append(all, servedPort{other.onPort(p.Addr.Port()).guarding(accessOn(i.Access, p.Addr.Port(), o.Service)), p})
		}
	}
	return all
}

// onPort returns the instance with the policy of a port of the application.
func (i *Instance) onPort(number uint16) *Instance {
	shared, ok := i.Policy.Ports[number]
	if !ok {
		return i
	}
	on := *i
	on.Policy, on.Guards = shared, NewGuards(shared)
	return &on
}

// strictness describes on which ports a policy requires mutual TLS.
func strictness(p intention.Policy) string {
	text := strconv.FormatBool(p.Strict)
	for _, number := range slices.Sorted(maps.Keys(p.Ports)) {
		if p.Ports[number].Strict != p.Strict {
			text += " " + strconv.Itoa(int(number))
		}
	}
	return text
}

// vetoSteps overwrite connectionTarget if the intentions of a service that shares the port deny the caller.
func vetoSteps(p intention.Policy) (all []*statev3.FilterStateValue) {
	const passes = "-"
	for n, veto := range p.Vetoes {
		s := steps{key: "supercluster.veto." + strconv.Itoa(n)}
		s.set(intention.Callers{Everyone: true}, passes)
		for _, r := range slices.Backward(veto.Effective()) {
			if r.Action == intention.Allow {
				s.set(r.Callers, passes)
			} else {
				s.set(r.Callers, connectionDenied+nameOf(r))
			}
		}
		verdict := "filter_state['" + s.key + "']"
		all = append(all, s.finish()...)
		all = append(all, setState(connectionTarget, "envoy.string", "%CEL("+verdict+" == b'"+passes+"' ? b'' : "+verdict+")%"))
	}
	return all
}
