package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"supercluster/internal/config"
	"supercluster/region"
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
