package intention

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"
	"uuid"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/registry"
)

// namespaceOf returns the namespace that a body names, with the defaults of its request.
func namespaceOf(r *endpoint.Request, partition, namespace string) registry.NamespaceKey {
	return registry.NamespaceOf(cmp.Or(partition, r.Namespace.Tenant), cmp.Or(namespace, r.Namespace.Namespace))
}

// decodeLegacy reads the body of a write by ID.
func decodeLegacy(r *endpoint.Request) (x item, ns registry.NamespaceKey, err error) {
	if err := r.Decode(&x.Intention); err != nil {
		return x, ns, err
	}
	ns = namespaceOf(r, x.DestinationPartition, x.DestinationNS)
	x.SourcePartition, x.SourceNS = cmp.Or(x.SourcePartition, r.Namespace.Tenant), cmp.Or(x.SourceNS, r.Namespace.Namespace)
	x.DestinationPartition, x.DestinationNS = ns.Tenant, ns.Namespace
	x.UpdatedAt = r.Caller.Began.UTC()
	return x, ns, validate(&x.Intention)
}

func duplicate(x *item) error {
	return invalid("duplicate intention found: %s/%s => %s/%s (ID: %s)", x.SourceNS, x.SourceName, x.DestinationNS, x.DestinationName, x.ID)
}

// replace returns the change that puts x in the place of old, which can be nil.
func (s *state) replace(old *item, x item) change {
	x.position = 0
	for _, sibling := range s.to(x.DestinationName) {
		if x.position = max(x.position, sibling.position); sibling.entryMeta != nil {
			x.entryMeta = sibling.entryMeta
		}
	}
	if old == nil {
		return change{put: []*item{&x}}
	}
	x.position, x.CreatedAt, x.records = old.position, old.CreatedAt, old.records
	return change{remove: []*item{old}, put: []*item{&x}}
}

func (t *Intentions) create(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	x, ns, err := decodeLegacy(r)
	if err != nil {
		return endpoint.Response{}, err
	}
	if x.ID != "" {
		return endpoint.Response{}, invalid("ID must be empty when creating a new intention")
	}
	x.ID, x.CreatedAt = uuid.NewV4().String(), x.UpdatedAt
	if x.DestinationName == wildcard {
		x.ID = derivedID(ns, pairOf(&x.Intention, ns))
	}
	return endpoint.Response{Value: struct{ ID string }{x.ID}}, t.edit(ctx, r, ns, x.DestinationName, func(s *state) (change, error) {
		if other := s.like(&x.Intention); other != nil {
			return change{}, duplicate(other)
		}
		return s.replace(nil, x), nil
	})
}

func (t *Intentions) update(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	x, ns, err := decodeLegacy(r)
	if err != nil {
		return endpoint.Response{}, err
	}
	x.ID = strings.ToLower(r.Rest)
	return endpoint.Response{Value: struct{ ID string }{x.ID}}, t.edit(ctx, r, ns, x.DestinationName, func(s *state) (change, error) {
		old, other := s.withID(x.ID), s.like(&x.Intention)
		switch {
		case old == nil:
			return change{}, invalid("Cannot modify non-existent intention: '%s'", r.Rest)
		case nativeName(old.DestinationName) != nativeName(x.DestinationName):
			return change{}, invalid("Cannot modify Destination partition/namespace/name for an intention once it exists.")
		case other != nil && other != old:
			return change{}, duplicate(other)
		case other == nil && old.keptID == "" && old.policy == nil: // the old source could get the same ID again
			return change{}, endpoint.Errorf(http.StatusConflict, "The source of an intention that was not created with an ID cannot change: delete it and create another")
		}
		return s.replace(old, x), nil
	})
}

func (t *Intentions) remove(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	return endpoint.Response{Value: true}, t.edit(ctx, r, r.Namespace, "", func(s *state) (change, error) {
		old := s.withID(r.Rest)
		if old == nil {
			return change{}, invalid("Cannot delete non-existent intention: '%s'", r.Rest)
		}
		return change{remove: []*item{old}}, nil
	})
}

func (t *Intentions) putExact(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	var x item
	if err := r.Decode(&x.Intention); err != nil {
		return endpoint.Response{}, err
	}
	ns, err := parseEnds(r, &x.Intention)
	if err != nil {
		return endpoint.Response{}, err
	}
	x.ID, x.CreatedAt, x.UpdatedAt = "", time.Time{}, time.Time{}
	return endpoint.Response{Value: true}, t.edit(ctx, r, ns, x.DestinationName, func(s *state) (change, error) {
		old, next := s.like(&x.Intention), x
		if old != nil && old.keptID != "" {
			next.ID, next.UpdatedAt = old.keptID, r.Caller.Began.UTC()
		}
		if old != nil && next.Meta == nil {
			next.Meta = old.Meta
		}
		return s.replace(old, next), nil
	})
}

func (t *Intentions) removeExact(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	var in wire.Intention
	ns, err := parseEnds(r, &in)
	if err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{Value: true}, t.edit(ctx, r, ns, in.DestinationName, func(s *state) (c change, _ error) {
		if old := s.like(&in); old != nil {
			c.remove = []*item{old}
		}
		return c, nil
	})
}
