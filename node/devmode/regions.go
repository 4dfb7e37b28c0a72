package devmode

import (
	"context"
	"encoding/hex"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/secrets"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/telemetry"
	"supercluster/node/config"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/live"
	"supercluster/secrets/ca"
	"supercluster/secrets/meshca"
)

// Regions gives tests access to running regions. The functions that cut, stop and start regions require federated regions.
type Regions struct {
	All []*Region
	// SetCut cuts or heals the network between two regions. Healing without names heals all cuts.
	SetCut func(a, b string, cut bool) error
	// Kill stops a region without notice to the others.
	Kill func(name string) error
}

// Region is a region with one node.
type Region struct {
	// Config can be changed while the region is stopped.
	Config *config.Server
	// Running returns nil while the region is stopped.
	Running func() *Node
	// Stop shuts the region down and waits for it.
	Stop func()
	// Start starts a stopped region, and waits until it serves or ctx ends.
	Start func(ctx context.Context) error
}

// Node has the components of a node that development mode and tests use directly.
type Node struct {
	Name       string // of the region
	Telemetry  *telemetry.Telemetry
	Identity   *ca.Identity
	Region     *region.Region
	Live       *live.Runner
	Federation *federation.Federation
	Secrets    secrets.Parts
	MeshCA     *meshca.Authority
	// Group returns the store of the group. It requires federation.
	Group func() (*region.Region, error)
}

// Place makes a region the home of the names in the namespace `default` that begin with a prefix, in this region.
func (n *Node) Place(ctx context.Context, prefix string, home [16]byte) error {
	op, err := registry.PlacementOp(n.Live.View(), &pb.Placement{Prefix: prefix, Home: hex.EncodeToString(home[:])}, false,
		registry.Write{Writer: record.Writer{Time: time.Now().UnixNano(), Actor: "dev"}})
	if err == nil {
		_, err = n.Region.Propose(ctx, op)
	}
	return err
}

// DefaultIDs waits until the view has tenant and namespace `default`.
func (n *Node) DefaultIDs(ctx context.Context) (tenant, namespace uint32, err error) {
	for {
		if t, ns, ok := n.Live.View().NamespaceIDs("default", "default"); ok {
			return t, ns, nil
		}
		if !lifecycle.Sleep(ctx, 10*time.Millisecond) {
			return 0, 0, fault.New(fault.Unavailable, "the region has no tenant yet")
		}
	}
}
