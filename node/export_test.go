package node

import (
	"supercluster/federation"
	"supercluster/internal/config"
	"supercluster/internal/devmode"
)

// MayAdopt returns the check of adoptions that a running node would have with another configuration.
func MayAdopt(c config.Server, n *devmode.Node) func(*federation.ForwardedCall) bool {
	return (&process{start: start{config: c}, federation: n.Federation, live: n.Live}).mayAdopt
}
