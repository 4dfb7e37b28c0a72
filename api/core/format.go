package core

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// Format returns the format of a config entry as this node has it; unspecified if it has none.
func (e *Records) Format(ctx context.Context, ref registry.Ref) pb.Format {
	key, err := registry.ResourceKey(e.reads.cfg.Views.View(), ref)
	if err != nil {
		return pb.Format_FORMAT_UNSPECIFIED
	}
	rec, found, _, err := e.reads.cfg.Region.Get(ctx, key, 0, record.LevelLocal)
	if err != nil || !found {
		return pb.Format_FORMAT_UNSPECIFIED
	}
	return pb.Format(rec.Attributes.Format)
}
