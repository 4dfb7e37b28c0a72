package registry

import "maps"

// Changes says what differs between two views. Summaries are no part of it: see SummaryView.
type Changes struct {
	// All: everything may differ, and the other fields do not tell.
	All bool
	// Services whose definition, instances or health differ, gone ones included.
	Services map[ServiceKey]struct{}
	// Routes that differ, gone ones included.
	Routes map[RouteKey]struct{}
	// Gateways that differ, gone ones included.
	Gateways map[GatewayKey]struct{}
	// Targets are what traffic policies that differ are or were for.
	Targets map[TargetKey]struct{}
	// Consumers that differ, gone ones included.
	Consumers map[ConsumerKey]struct{}
	// Tenancy: tenants or namespaces came, went or changed.
	Tenancy bool
	// Nodes: the servers of the region differ.
	Nodes bool
	// Regions: what is known of this region or its peers differs.
	Regions bool
}

// IsEmpty reports whether nothing changed.
func (c *Changes) IsEmpty() bool {
	return !c.All && !c.Tenancy && !c.Nodes && !c.Regions && len(c.Services) == 0 && len(c.Routes) == 0 && len(c.Gateways) == 0 && len(c.Targets) == 0 &&
		len(c.Consumers) == 0
}

// Merge adds the changes of a later step. o stays as it is and is not kept.
func (c *Changes) Merge(o Changes) {
	c.All = c.All || o.All
	c.Tenancy = c.Tenancy || o.Tenancy
	c.Nodes = c.Nodes || o.Nodes
	c.Regions = c.Regions || o.Regions
	mergeKeys(&c.Services, o.Services)
	mergeKeys(&c.Routes, o.Routes)
	mergeKeys(&c.Gateways, o.Gateways)
	mergeKeys(&c.Targets, o.Targets)
	mergeKeys(&c.Consumers, o.Consumers)
}

// mergeKeys adds keys to a set that may be nil.
func mergeKeys[K comparable](into *map[K]struct{}, keys map[K]struct{}) {
	if *into == nil {
		*into = maps.Clone(keys)
		return
	}
	maps.Copy(*into, keys)
}

func addKey[K comparable](into *map[K]struct{}, k K) {
	if *into == nil {
		*into = map[K]struct{}{}
	}
	(*into)[k] = struct{}{}
}

func (c *Changes) service(k ServiceKey) { addKey(&c.Services, k) }

func (c *Changes) route(k RouteKey) { addKey(&c.Routes, k) }

func (c *Changes) gateway(k GatewayKey) { addKey(&c.Gateways, k) }

func (c *Changes) target(k TargetKey) { addKey(&c.Targets, k) }
