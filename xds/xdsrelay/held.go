package xdsrelay

import (
	"maps"
	"slices"
	"strings"
	"sync"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/xds/resources"
)

// A region that a client switches to may have older resources than the client, and the protocol of gRPC clients cannot tell the server
// so. Such a server marks its responses as provisional, and the relay keeps from the client whatever would open a refused call.

const (
	// refusingMark precedes the sum of resources.Refusals in the version of a type. The client repeats it to a restarted relay.
	refusingMark = "!"
	// maxShared bounds sharedRefusals.
	maxShared = 10_000
)

// held are the resources that a client has, by type and name.
type held struct {
	all [resources.Types]map[string]heldResource
	// earlier is the sum for the resources that the client has from an earlier relay.
	earlier [resources.Types]uint64
	// form is equal for the clients that receive the same resources.
	form   string
	shared *sharedRefusals
}

type heldResource struct {
	// resource is nil if the client has it from an earlier relay.
	resource *anypb.Any
	refusals uint64
	link     int
}

// sharedRefusals are the resources that a relay is keeping. A client that starts meanwhile, or subscribes again, receives them too.
type sharedRefusals struct {
	mu  sync.Mutex
	all map[sharedKey]*anypb.Any
}

type sharedKey struct{ form, typeURL, name string }

// subscribe forgets the resources that a request does not name, and returns its version without the mark.
func (h *held) subscribe(m *request) string {
	t, _ := resources.TypeOf(m.GetTypeUrl())
	version, sum, refuses := strings.Cut(m.GetVersionInfo(), refusingMark)
	if h.all[t] == nil {
		h.all[t] = map[string]heldResource{}
		h.earlier[t], _ = resources.ParseVersion(sum)
		for _, name := range m.GetResourceNames() {
			if refuses {
				h.all[t][name] = heldResource{}
			}
		}
	}
	names := slices.Sorted(slices.Values(m.GetResourceNames()))
	maps.DeleteFunc(h.all[t], func(name string, _ heldResource) bool {
		_, subscribed := slices.BinarySearch(names, name)
		return !subscribed
	})
	return version
}

// pass changes a response for the client, and records its resources. kept names one that the client keeps. If ok is false, the client
// must not receive the response at all.
func (h *held) pass(m *response, link int) (kept string, ok bool) {
	t, _ := resources.TypeOf(m.GetTypeUrl())
	provisional, before := m.GetCanary(), h.all[t]
	m.Canary = false
	if t == resources.Cluster || before == nil {
		return "", true
	}
	if !provisional {
		h.shared.clear()
	}
	unknown := h.compareEarlier(t, m, provisional)
	if t == resources.Listener { // a response has all listeners, so none can be left out
		if unknown != "" {
			return unknown, false
		}
		h.all[t] = map[string]heldResource{}
	}
	var passed []*anypb.Any
	for _, r := range m.GetResources() {
		name := nameOf(r)
		next := heldResource{resource: r, link: link}
		old, known := before[name]
		switch {
		case t == resources.Endpoint:
			if provisional && old.link != link && !hasInstances(r) && hasInstances(old.resource) { // a kept route may lead there
				next = old
			}
		case provisional && h.keeps(sharedKey{h.form, m.GetTypeUrl(), name}, &old, known, next):
			next, kept = old, name
		default:
			next.refusals = resources.Refusals(r)
		}
		h.all[t][name] = next
		if next.resource != nil {
			passed = append(passed, next.resource)
		}
	}
	m.Resources = passed
	sum := h.earlier[t]
	for _, r := range h.all[t] {
		sum += r.refusals
	}
	if sum != 0 {
		m.VersionInfo += refusingMark + resources.VersionText(sum)
	}
	return kept, true
}

// compareEarlier gives up the resources from an earlier relay if a response is final or has the same refusals. Otherwise, it names one.
func (h *held) compareEarlier(t resources.Type, m *response, provisional bool) (unknown string) {
	if h.earlier[t] == 0 {
		return ""
	}
	var sum uint64
	for _, r := range m.GetResources() {
		if old, known := h.all[t][nameOf(r)]; known && old.resource == nil {
			sum += resources.Refusals(r)
		}
	}
	maps.DeleteFunc(h.all[t], func(name string, r heldResource) bool {
		if r.resource == nil && provisional && sum != h.earlier[t] {
			unknown = name
			return false
		}
		return r.resource == nil
	})
	if unknown == "" {
		h.earlier[t] = 0
	}
	return unknown
}

// keeps reports whether a client keeps a resource instead of a provisional one. It may replace own by that of another client.
func (h *held) keeps(key sharedKey, own *heldResource, known bool, offered heldResource) bool {
	s := h.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	if !known && s.all[key] != nil {
		*own, known = heldResource{resource: s.all[key], refusals: resources.Refusals(s.all[key])}, true
	}
	switch {
	case !known || own.link == offered.link: // what the same server sends later is newer
		return false
	case own.resource == nil:
		return true
	case own.refusals == 0 || !resources.LosesRefusals(own.resource, offered.resource):
		return false
	case s.all == nil:
		s.all = map[sharedKey]*anypb.Any{}
	}
	if len(s.all) < maxShared {
		s.all[key] = own.resource
	}
	return true
}

func (s *sharedRefusals) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = nil
}

// endpointVersions returns the value of resources.MetadataEndpoints.
func (h *held) endpointVersions() *structpb.Value {
	versions := map[string]*structpb.Value{}
	for name, r := range h.all[resources.Endpoint] {
		if hasInstances(r.resource) {
			versions[name] = structpb.NewStringValue(resources.VersionOf(r.resource))
		}
	}
	return structpb.NewStructValue(&structpb.Struct{Fields: versions})
}

func hasInstances(r *anypb.Any) bool {
	var m endpointv3.ClusterLoadAssignment
	return r.UnmarshalTo(&m) == nil && resources.HasInstances(&m)
}

// nameOf returns the name of a listener, a route configuration or an assignment. It is the first field of each.
func nameOf(r *anypb.Any) string {
	for b := r.GetValue(); len(b) > 0; {
		field, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			break
		}
		if field == 1 && kind == protowire.BytesType {
			name, _ := protowire.ConsumeString(b[protowire.SizeTag(field):])
			return name
		}
		b = b[size:]
	}
	return ""
}
