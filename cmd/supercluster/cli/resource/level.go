package resource

import (
	"context"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/compat"
)

// CheckFields rejects a record with fields that the server does not know, and would drop without an error.
func CheckFields(ctx context.Context, c *cli.Client, m proto.Message) error {
	fields := compat.Level8Fields(m)
	if len(fields) == 0 {
		return nil
	}
	status, _ := c.Cluster.GetStatus(ctx, &pb.GetStatusRequest{}) // without a response, the write fails too
	// A newer server rejects the fields itself until the region has their level.
	if level := max(status.GetFeatureLevel(), status.GetVersionLevel()); level != 0 && level < record.LevelSurvival {
		return fault.New(fault.Unsupported, "the server runs a version that does not support %s", strings.Join(fields, " and ")).
			WithHint("upgrade the region first")
	}
	return nil
}

// checkFields is CheckFields for all documents. The first with a new field decides.
func (r *applyRun) checkFields(ctx context.Context, all []applied) error {
	ctx, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
	defer cancel()
	for _, x := range all {
		if len(compat.Level8Fields(x.Message)) > 0 {
			return stopped(CheckFields(ctx, r.c, x.Message), 0, len(all), x)
		}
	}
	return nil
}
