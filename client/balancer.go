package client

import (
	"cmp"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/balancer/endpointsharding"
	"google.golang.org/grpc/balancer/pickfirst"
	"google.golang.org/grpc/connectivity"
)

const balancerName = "supercluster_priority"

// The keys of the attributes that the resolver passes to the balancer.
type (
	serviceKey  struct{}
	endpointKey struct{}
)

// gRPC only accepts policies during initialization.
func init() { balancer.Register(balancerBuilder{}) }

type balancerBuilder struct{}

// Name implements balancer.Builder.
func (balancerBuilder) Name() string { return balancerName }

// Build implements balancer.Builder.
func (balancerBuilder) Build(conn balancer.ClientConn, options balancer.BuildOptions) balancer.Balancer {
	b := &priorityBalancer{ClientConn: conn}
	b.Balancer = endpointsharding.NewBalancer(b, options, balancer.Get(pickfirst.Name).Build, endpointsharding.Options{})
	return b
}

// priorityBalancer replaces the picker of a balancer that keeps a connection to each endpoint.
type priorityBalancer struct {
	balancer.Balancer
	balancer.ClientConn
	service atomic.Pointer[string]
}

// UpdateClientConnState implements balancer.Balancer.
func (b *priorityBalancer) UpdateClientConnState(state balancer.ClientConnState) error {
	name, _ := state.ResolverState.Attributes.Value(serviceKey{}).(string)
	b.service.Store(&name)
	return b.Balancer.UpdateClientConnState(balancer.ClientConnState{ResolverState: state.ResolverState})
}

// UpdateState implements balancer.ClientConn.
func (b *priorityBalancer) UpdateState(state balancer.State) {
	children := slices.Clone(endpointsharding.ChildStatesFromPicker(state.Picker))
	if name := b.service.Load(); len(children) == 0 && name != nil {
		state.Picker = base.NewErrPicker(noEndpoints(*name))
	}
	// A child stays in TransientFailure until it has connected again.
	children = slices.DeleteFunc(children, func(c endpointsharding.ChildState) bool {
		return c.State.ConnectivityState == connectivity.TransientFailure
	})
	if len(children) > 0 {
		state = lowestPriority(children)
	}
	b.ClientConn.UpdateState(state)
}

// lowestPriority uses the connections of the lowest priority, or waits for them if there are none yet.
func lowestPriority(children []endpointsharding.ChildState) balancer.State {
	lowest := endpointOf(slices.MinFunc(children, func(a, b endpointsharding.ChildState) int {
		return cmp.Compare(endpointOf(a).Priority, endpointOf(b).Priority)
	})).Priority
	p := &sharePicker{}
	for _, child := range children {
		if e := endpointOf(child); e.Priority == lowest && child.State.ConnectivityState == connectivity.Ready {
			p.endpoints, p.pickers = append(p.endpoints, e), append(p.pickers, child.State.Picker)
		}
	}
	if len(p.pickers) == 0 {
		return balancer.State{ConnectivityState: connectivity.Connecting, Picker: base.NewErrPicker(balancer.ErrNoSubConnAvailable)}
	}
	return balancer.State{ConnectivityState: connectivity.Ready, Picker: p}
}

func endpointOf(child endpointsharding.ChildState) Endpoint {
	e, _ := child.Endpoint.Attributes.Value(endpointKey{}).(Endpoint)
	return e
}

type sharePicker struct {
	endpoints []Endpoint
	pickers   []balancer.Picker
}

// Pick implements balancer.Picker.
func (p *sharePicker) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	return p.pickers[pick(p.endpoints)].Pick(info)
}
