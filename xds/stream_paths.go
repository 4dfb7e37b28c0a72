package xds

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/internal/base/fault"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// maxPathSets bounds the distinct sets of allowed paths among the proxies of a tenant. Each set has
// resources of its own.
const maxPathSets = 64

// readPaths reads the directories that the operator of an Envoy allows.
func (c *client) readPaths(n *corev3.Node) (err error) {
	const field = "node.metadata " + envoyconf.MetadataPaths
	value, ok := n.GetMetadata().GetFields()[envoyconf.MetadataPaths]
	if !ok || c.role != ir.RoleEdge && c.role != ir.RoleSidecar {
		return nil
	}
	list, ok := value.GetKind().(*structpb.Value_ListValue)
	if !ok {
		return fault.Field(field, "is not a list").WithHint("generate the bootstrap with `supercluster proxy bootstrap --allow-path DIR`")
	}
	var dirs []string
	for _, v := range list.ListValue.GetValues() {
		dirs = append(dirs, v.GetStringValue())
	}
	c.dialect.Paths, err = envoyconf.ParseAllowedPaths(field, dirs)
	return err
}

// admitPaths rejects a client whose allowed paths would exceed maxPathSets. The caller holds the lock.
func (vs *variants) admitPaths(c *client) error {
	if c.dialect.Paths == (envoyconf.AllowedPaths{}) {
		return nil
	}
	sets := map[envoyconf.AllowedPaths]bool{}
	for _, x := range vs.all {
		switch paths := x.publisher.dialect.Paths; {
		case paths == c.dialect.Paths:
			return nil
		case x.firstTenant == c.namespace.Tenant && paths != envoyconf.AllowedPaths{}:
			sets[paths] = true
		}
	}
	if len(sets) >= maxPathSets {
		return fault.Field("--allow-path", "the proxies of the tenant already use %d different sets of directories", maxPathSets).
			WithHint("give proxies that serve the same routes the same directories")
	}
	return nil
}
