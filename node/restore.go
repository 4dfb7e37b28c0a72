package node

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"supercluster/federation/group"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/region"
	"supercluster/region/roster"
)

// Restore fills the unused data directory of a node from a backup, and returns warnings about what will not work on that node.
// read chooses the backup, and passes its argument on to a function such as region.RestoreBackup.
func Restore(
	ctx context.Context, c config.Server, read func(region.RestoreConfig) (region.Restored, error),
) (r region.Restored, warnings []string, err error) {
	if err := c.Check(); err != nil {
		return r, nil, err
	}
	identity, err := readIdentity(c, time.Now())
	if err != nil {
		return r, nil, err
	}
	inspected := newInspectedRows()
	cfg := region.RestoreConfig{
		DataDir: c.DataDir, Region: firstName(c, identity), Node: c.Node, Members: slices.Collect(maps.Keys(c.Members)),
		Observe: inspected.add,
	}
	if identity != nil {
		cfg.ID = identity.RegionID
	}
	if r, err = read(cfg); err != nil {
		return r, nil, err
	}
	warnings, err = inspected.warnings(ctx, c, &r.Content.Header)
	return r, warnings, err
}

// RestoreGroup makes a server, which may be running, the only founder of a new history of the group that it hosts.
// read is as for Restore.
func RestoreGroup(c config.Server, read func(region.RestoreConfig) (region.Restored, error)) (r region.Restored, err error) {
	if err := c.Check(); err != nil {
		return r, err
	}
	identity, err := readIdentity(c, time.Now())
	switch {
	case err != nil:
		return r, err
	case identity == nil:
		return r, fault.Field("identity.dir", "must have the identity of a member region of the group")
	case !c.Federation.HostGroup:
		return r, fault.Field("federation.host-group", "must be true on the server that restores the group")
	case roster.Role(c.Role) == roster.Replica:
		return r, fault.Field("role", "is replica, and such a server never votes").WithHint("restore the group on another server")
	}
	return group.Restore(filepath.Join(c.DataDir, region.GroupDir), c.Node, identity.RegionID, read)
}

// GroupReplica returns the data directory of a server's newest replica of its group, or "" if it has none.
func GroupReplica(c config.Server) string {
	return group.NewestReplica(filepath.Join(c.DataDir, region.GroupDir))
}
