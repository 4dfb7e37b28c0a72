// Package httpfilters builds Envoy's HTTP filters from traffic policies: access, limits, the firewall, faults, transforms,
// templates, static files, the cache and error pages. xds/resources puts them into listeners and routes.
//
// Every listener has the filters disabled, and routes enable them. A change of a policy therefore ends no connection.
//
// All functions are safe for concurrent use.
package httpfilters
