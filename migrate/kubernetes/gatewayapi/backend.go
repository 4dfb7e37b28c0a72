package gatewayapi

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// failure is the status for requests without a valid backend. gRPC clients report 503 as UNAVAILABLE.
func (r *rule) failure() uint32 {
	if r.grpc {
		return 503
	}
	return 500
}

// convertBackends returns the backends that receive anything. The share of those that are not valid fails.
func (t *translator) convertBackends(r *rule, references []*field) (all []*pb.Backend) {
	for _, f := range references {
		weight := f.get("weight").number(1)
		if weight == 0 {
			f.notNeeded("a backend with the weight 0 receives no requests")
			continue
		}
		b := t.backend(r, f)
		request, response := r.backendHeaders(f.get("filters").items())
		if b == nil {
			b = &pb.Backend{Status: r.failure()}
		} else {
			b.RequestHeaders, b.ResponseHeaders = request, response
		}
		at := slices.IndexFunc(all, func(other *pb.Backend) bool {
			b.Weight = other.Weight
			return proto.Equal(b, other)
		})
		if at >= 0 {
			*all[at].Weight += weight
		} else {
			b.Weight, all = &weight, append(all, b)
		}
	}
	const maxWeight = 1_000_000 // the sum for equal backends can exceed it
	var scale uint32
	for _, b := range all {
		scale = max(scale, (b.GetWeight()-1)/maxWeight)
	}
	for _, b := range all {
		*b.Weight = max(b.GetWeight()/(scale+1), 1)
	}
	return all
}

// backendHeaders converts the filters of a backend that were not converted as filters of its rule.
func (r *rule) backendHeaders(filters []*field) (request, response *pb.BackendHeaders) {
	for _, f := range filters {
		switch kind := f.get("type").value(); {
		case f.read:
		case kind == "RequestHeaderModifier" && request == nil:
			request = headerChanges(f.get("requestHeaderModifier"))
		case kind == "ResponseHeaderModifier" && response == nil:
			response = headerChanges(f.get("responseHeaderModifier"))
		default:
			r.close(f, "only header modifiers can differ between the backends of a rule; move this filter to the rule")
		}
	}
	return after(r.transform.GetRequest(), request), after(r.transform.GetResponse(), response)
}

// after returns the changes of a backend, or nil if it has none. They replace those of the rule for the same header,
// so a value that the backend adds must include the rule's.
func after(rule *pb.MessageChange, own *pb.BackendHeaders) *pb.BackendHeaders {
	if proto.Size(own) == 0 {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(own.GetAdd())) {
		if _, replaced := own.GetSet()[name]; replaced || slices.Contains(own.GetRemove(), name) {
			continue
		}
		if first, ok := rule.GetHeaders().GetAdd()[name]; ok {
			own.Add[name] = first + "," + own.GetAdd()[name]
		}
		if first, ok := rule.GetHeaders().GetSet()[name]; ok {
			own.Set[name] = first
		} else if slices.Contains(rule.GetHeaders().GetRemove(), name) {
			own.Remove = append(own.Remove, name)
		}
	}
	return own
}

// forwardTo sets the action of a rule.
func (r *rule) forwardTo(backends []*pb.Backend) {
	switch {
	case len(backends) == 0 || len(backends) == 1 && backends[0].GetStatus() != 0:
		r.action = &pb.Route{Answer: &pb.Answer{Status: r.failure()}}
	case len(backends) == 1 && proto.Equal(backends[0], &pb.Backend{Service: backends[0].GetService(), Port: backends[0].GetPort(), Weight: backends[0].Weight}):
		r.action.Service, r.action.Port = backends[0].GetService(), backends[0].GetPort()
	default:
		r.action.Backends = backends
	}
}

func (t *translator) convertMirror(r *rule, f *field) {
	percent := float64(f.get("percent").number(100))
	if fraction := f.get("fraction"); fraction != nil {
		percent = 100 * float64(fraction.get("numerator").number(0)) / float64(max(fraction.get("denominator").number(100), 1))
	}
	b := t.backend(r, f.get("backendRef"))
	if b == nil {
		return
	}
	m := &pb.Mirror{Service: b.GetService(), Namespace: b.GetNamespace(), Port: b.GetPort(), Connection: b.GetConnection(), Percent: &percent, KeepHost: true}
	if r.action.GetMirror() == nil {
		r.action.Mirror = m
	} else {
		r.action.Mirrors = append(r.action.Mirrors, m)
	}
}

// servicePort returns the entry of a Service's ports that has a number, or nil.
func servicePort(service *object, number uint32, protocol string) *field {
	for _, f := range service.spec.get("ports").items() {
		if f.get("port").number(0) == number && f.get("protocol").or("TCP") == protocol {
			return f
		}
	}
	return nil
}
