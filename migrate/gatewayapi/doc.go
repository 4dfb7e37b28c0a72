// Package gatewayapi converts Kubernetes Gateway API manifests to gateways, routes, services and policies.
//
// Every field in the spec of a Gateway or a route gets a verdict. A rule with a filter, a policy or a
// field that is not understood responds with 403. Services and ports have the names under which the
// Kubernetes discovery provider imports them. Import is safe for concurrent use.
package gatewayapi
