package core

import (
	"context"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/format"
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

// AddJSON adds the JSON form of an entry to a response, if the request asks for it.
func AddJSON(req *pb.GetConfigRequest, resp *pb.GetConfigResponse) (err error) {
	if !req.GetAsJson() {
		return nil
	}
	if resp.Json, err = format.ToJSON(resp.GetConfig().GetFormat(), resp.GetConfig().GetValue()); err != nil {
		return fault.Field("as_json", "cannot be used for %q: %v", req.GetName(), err).WithHint("read the value as it is stored")
	}
	return nil
}

// forwardAsJSON converts the entry in this region, because its home may run a version that cannot.
func (f *Forwards) forwardAsJSON(ctx context.Context, c *Call, p *placed, home federation.Home, req *pb.GetConfigRequest) (any, error) {
	plain := proto.CloneOf(req)
	plain.AsJson = false
	resp, err := f.hand(ctx, c, p, home, c.Method, plain)
	if err != nil {
		return nil, err
	}
	return resp, AddJSON(req, resp.(*pb.GetConfigResponse))
}
