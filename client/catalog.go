package client

import (
	"context"

	"supercluster/internal/base/fault"
)

// Instances are the endpoints of a service with their tags and metadata, which must not be modified.
type Instances struct {
	Endpoints []LabeledEndpoint `json:"endpoints"`
}

// LabeledEndpoint is an endpoint with the tags and the metadata of its instance.
type LabeledEndpoint struct {
	Endpoint
	Tags     []string          `json:"tags"`
	Metadata map[string]string `json:"metadata"`
}

// ListedService is a service with the tags of all its instances, sorted.
type ListedService struct {
	Name string   `json:"name"`
	Tags []string `json:"tags"`
}

// WatchInstances is like [Client.WatchService], but includes tags and metadata. It also requires the
// permission to list the instances of the service.
func (c *Client) WatchInstances(ctx context.Context, name string, options ServiceOptions) (*Handle[Instances], error) {
	if name == "" {
		return nil, fault.Field("name", "must not be empty")
	}
	return watchCatalog[Instances](ctx, c, name, selector{Kind: "instances", Names: []string{name}, Port: options.Port, Tag: options.Tag, Zone: options.Zone})
}

// WatchServices returns a handle for the services of the namespace, sorted by name. It requires the
// permission to list services.
func (c *Client) WatchServices(ctx context.Context) (*Handle[[]ListedService], error) {
	return watchCatalog[[]ListedService](ctx, c, "services", selector{Kind: "services"})
}

func watchCatalog[T any](ctx context.Context, c *Client, entry string, sel selector) (*Handle[T], error) {
	h := &Handle[T]{}
	if err := c.hub.subscribe(ctx, sel, &h.subscription, &entryView[T]{handle: h, name: entry, decode: (&decoder[T]{}).decode}); err != nil {
		return nil, err
	}
	return h, nil
}
