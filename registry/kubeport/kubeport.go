// Package kubeport chooses the default port of a Kubernetes Service, so that the discovery provider
// and the controller prefer the same names. It has no state, and is safe for concurrent use.
package kubeport

import "slices"

// preferred are the names of the ports that become the default port, in order.
var preferred = []string{"", "http", "https", "grpc"}

// Rank orders the ports of a Service. The one with the lowest rank becomes the default port.
func Rank(name, protocol string) int {
	if protocol != "" && protocol != "TCP" {
		return len(preferred) + 1
	}
	if at := slices.Index(preferred, name); at >= 0 {
		return at
	}
	return len(preferred)
}
