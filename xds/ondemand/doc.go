// Package ondemand builds the resources with which a sidecar loads a virtual host on the first request for it.
//
// In Envoy, a request for a host that the sidecar lacks takes this path:
//
//  1. It matches the catch-all host (CatchAll), whose script holds the request and calls the loader.
//  2. The loader is an internal listener with an empty route configuration and Envoy's on_demand filter, which
//     subscribes to the host name on the sidecar's xDS stream.
//  3. The server sends the clusters and the virtual host, and answers the subscription (Answers) once Envoy has
//     acknowledged them.
//  4. The script releases the request to the second pass, an internal copy of the sidecar's listener. There it is
//     routed and filtered like any later request. The PROXY protocol preserves the addresses of its connection.
//
// The on_demand filter is not in the sidecar's own listener for two reasons. It has no timeout, and it continues with the
// filters that were chosen before the route was known, which would skip the route's access policy.
//
// A built-in sidecar has only a catch-all host (BuiltinCatchAll). It makes the same subscriptions, and routes the request again.
//
// The functions are pure and safe for concurrent use.
package ondemand
