package agentapi

import (
	"context"
	"net/http"
	"strings"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
)

// serviceHealth is a service with its own checks and those of the node.
type serviceHealth struct {
	AggregatedStatus string
	Service          *agentService
	Checks           []*wire.Check
}

// health returns the health of a service, and the HTTP status that stands for it. A higher status is worse.
func health(state State, s *wire.Service) (serviceHealth, int) {
	h := serviceHealth{AggregatedStatus: wire.Passing, Service: describe(s, state.Node), Checks: []*wire.Check{}}
	seen := map[string]bool{}
	for _, c := range state.Checks {
		if c.ServiceID != s.ID && c.ServiceID != "" {
			continue
		}
		h.Checks = append(h.Checks, &wire.Check{
			Node: c.Node, CheckID: c.CheckID, Name: c.Name, Status: c.Status, Notes: c.Notes, Output: c.Output,
			ServiceID: c.ServiceID, ServiceName: c.ServiceName, ServiceTags: c.ServiceTags, Namespace: c.Namespace, Partition: c.Partition,
		})
		seen[c.Status] = true
		if c.CheckID == wire.NodeMaintenance || strings.HasPrefix(c.CheckID, wire.ServiceMaintenancePrefix) {
			seen["maintenance"] = true
		}
	}
	for _, status := range [...]string{"maintenance", wire.Critical} {
		if seen[status] {
			h.AggregatedStatus = status
			return h, http.StatusServiceUnavailable
		}
	}
	if seen[wire.Warning] {
		h.AggregatedStatus = wire.Warning
		return h, http.StatusTooManyRequests
	}
	return h, http.StatusOK
}

// healthResponse returns text or value, depending on the format that the request asks for.
func healthResponse(r *endpoint.Request, status int, text string, value any) endpoint.Response {
	if r.Query.Get("format") == "text" || strings.HasPrefix(r.HTTP.Header.Get("Accept"), "text/plain") {
		return endpoint.Response{Status: status, Encoded: []byte(text), ContentType: "text/plain"}
	}
	return endpoint.Response{Status: status, Value: value}
}

func (a *api) healthByID(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	if r.Rest == "" {
		return endpoint.Response{}, invalid("Missing serviceID")
	}
	state, s, _, err := a.find(ctx, r, r.Rest)
	if err != nil {
		return endpoint.Response{}, err
	}
	if s == nil {
		return healthResponse(r, http.StatusNotFound, "ServiceId "+r.Rest+" not found", serviceHealth{AggregatedStatus: wire.Critical}), nil
	}
	h, status := health(state, s)
	return healthResponse(r, status, h.AggregatedStatus, h), nil
}

func (a *api) healthByName(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	if r.Rest == "" {
		return endpoint.Response{}, invalid("Missing service Name")
	}
	state, _, err := a.host.State(ctx, r)
	if err != nil {
		return endpoint.Response{}, err
	}
	all, worst, text := []serviceHealth{}, http.StatusNotFound, "ServiceName "+r.Rest+" Not Found"
	for _, s := range state.Services {
		if s.Service != r.Rest {
			continue
		}
		h, status := health(state, s)
		if len(all) == 0 || status > worst {
			worst, text = status, h.AggregatedStatus
		}
		all = append(all, h)
	}
	return healthResponse(r, worst, text, all), nil
}
