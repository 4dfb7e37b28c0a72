package standalone

import (
	"context"

	"google.golang.org/grpc"

	"supercluster/internal/base/fault"
	"supercluster/limits"
	"supercluster/registry/access"
)

// serveLimits counts global rates and connections for the proxy.
func (r *Region) serveLimits(server *grpc.Server) (run func(context.Context) error) {
	counters, err := limits.New(limits.Config{
		Node: nodeName, Nodes: noOtherNodes{}, View: r.store.served.View,
		Caller: func(context.Context) access.Principal {
			return access.Principal{Name: r.cfg.Proxy.ID, Role: access.RoleDev}
		},
	})
	if err != nil {
		return func(context.Context) error { return err }
	}
	counters.Register(server)
	return counters.Run
}

// noOtherNodes is the limits.Nodes of a region with one node.
type noOtherNodes struct{}

func (noOtherNodes) Connected() (others []string, majority bool) { return nil, true }

func (noOtherNodes) Call(_ context.Context, node string, _ uint8, _ []byte) ([]byte, error) {
	return nil, fault.New(fault.Unavailable, "the embedded region has no node %q", node)
}
