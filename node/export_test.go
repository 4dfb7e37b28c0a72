//go:build integration

package node

import (
	"supercluster/federation"
	"supercluster/node/config"
	"supercluster/node/devmode"
)

// MayAdopt returns the check of adoptions that a running node would have with another configuration.
func MayAdopt(c config.Server, n *devmode.Node) func(*federation.ForwardedCall) bool {
	e := env{process: &process{start: start{config: c}}, live: n.Live}
	return func(call *federation.ForwardedCall) bool { return e.mayAdopt(n.Federation, call) }
}
