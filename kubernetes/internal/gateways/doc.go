// Package gateways serves the Kubernetes Gateway API and Ingresses.
//
// A pass translates all objects with package gatewayapi, and writes the documents of each namespace that differ from the
// region's. Changes that arrive during a pass are handled together by the next one. Nothing is written or deleted until
// every list is complete.
//
// Other loops follow the latest pass, so that none of them delays a route: one maintains the Deployments and Services of
// the proxies, one asks the region whether the proxies have their configuration, and one writes the statuses. Backends,
// bindings and the CA belong to the passes of package controller, which this package reaches through [Registry].
package gateways
