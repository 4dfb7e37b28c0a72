package client

import (
	"context"
	"math/rand/v2"
	"net"
	"strconv"

	"supercluster/internal/base/fault"
)

// Service is the result of the failover plan of a service. The caller must not modify Endpoints.
type Service struct {
	// Endpoints are sorted by priority, lowest first. There are none if the service has no healthy
	// instance or does not exist.
	Endpoints []Endpoint `json:"endpoints"`
	// Protocol is the protocol of the port, such as http or grpc.
	Protocol string `json:"protocol"`
	// LastKnown reports that the plan had no healthy instance and uses the last known ones.
	LastKnown bool `json:"last_known"`
}

// Endpoint is one address of a service.
type Endpoint struct {
	Instance string `json:"instance"`
	Address  string `json:"address"`
	Port     int    `json:"port"`
	Weight   int    `json:"weight"`
	// Share is the fraction of the requests of its priority that the endpoint should receive.
	Share float64 `json:"share"`
	// Priority orders the endpoints. Use a higher one only if no lower one accepts a connection.
	Priority int    `json:"priority"`
	Health   string `json:"health"`
	Region   string `json:"region"`
	Zone     string `json:"zone"`
}

// HostPort returns the address and the port in the form that net.Dial accepts.
func (e Endpoint) HostPort() string { return net.JoinHostPort(e.Address, strconv.Itoa(e.Port)) }

// Pick chooses among the endpoints with the lowest priority, in proportion to their share. It returns
// false if there are no endpoints.
func (s Service) Pick() (Endpoint, bool) {
	if len(s.Endpoints) == 0 {
		return Endpoint{}, false
	}
	return s.Endpoints[pick(s.Endpoints)], true
}

// pick returns a random index of the lowest priority. The list must be sorted and not empty.
func pick(endpoints []Endpoint) int {
	n, total := 0, 0.0
	for ; n < len(endpoints) && endpoints[n].Priority == endpoints[0].Priority; n++ {
		total += endpoints[n].Share
	}
	point := rand.Float64() * total
	for i := range n {
		if point -= endpoints[i].Share; point < 0 {
			return i
		}
	}
	return rand.N(n) // no endpoint has a share
}

// ServiceOptions selects the endpoints of a service. Every field is optional.
type ServiceOptions struct {
	// Port is the name of a port. The default is the default port of each instance.
	Port string
	// Tag selects the instances that have this tag.
	Tag string
	// Zone is the zone of the client, for plans that prefer instances in the same zone.
	Zone string
}

// A ServiceHandle holds the current endpoints of a service. It is safe for concurrent use.
type ServiceHandle struct{ Handle[Service] }

// Pick chooses one of the current endpoints. See [Service.Pick].
func (h *ServiceHandle) Pick() (Endpoint, bool) { return h.Get().Pick() }

// WatchService returns a handle for the endpoints of a service, which follow its failover plan. A
// service that does not exist has no endpoints. It waits for the first value as [Watch] does.
func (c *Client) WatchService(ctx context.Context, name string, options ServiceOptions) (*ServiceHandle, error) {
	if name == "" {
		return nil, fault.Field("name", "must not be empty")
	}
	h := &ServiceHandle{}
	v := &entryView[Service]{handle: &h.Handle, name: name, decode: (&decoder[Service]{}).decode}
	sel := selector{Kind: "service", Names: []string{name}, Port: options.Port, Tag: options.Tag, Zone: options.Zone}
	if err := c.hub.subscribe(ctx, sel, &h.subscription, v); err != nil {
		return nil, err
	}
	return h, nil
}
