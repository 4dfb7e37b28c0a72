package federation

import (
	"context"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/state"
)

// AskReadiness asks a peer what its loss would cost. Only the leader can ask, and only over a direct link.
func (a Admin) AskReadiness(ctx context.Context, region [16]byte) (*pb.RegionReadiness, error) {
	body, err := a.f.uplinks.Ask(ctx, region, rpc.Readiness, nil)
	if err != nil {
		return nil, err
	}
	report := &pb.RegionReadiness{}
	if proto.Unmarshal(body, report) != nil {
		return nil, fault.New(fault.Invalid, "its report is malformed")
	}
	return report, nil
}

// answerReadiness answers AskReadiness for the tenants that this region has linked with the caller.
func (f *Federation) answerReadiness(ctx context.Context, from [16]byte) ([]byte, error) {
	if f.cfg.Readiness == nil {
		return nil, fault.New(fault.Unsupported, "this region does not report its readiness")
	}
	if err := f.rejectWhileHealing(); err != nil {
		return nil, err
	}
	tenants, err := f.Admin().TenantsLinkedWith(from)
	if err != nil {
		return nil, err
	}
	if len(tenants) == 0 {
		return nil, fault.New(fault.Denied, "it has linked no tenant with region %q", f.peers.Name(from))
	}
	return local.Encode(f.cfg.Readiness(ctx, tenants))
}

// TenantsLinkedWith returns the IDs of the tenants that this region has linked with a peer.
func (a Admin) TenantsLinkedWith(region [16]byte) ([]uint32, error) {
	var tenants []uint32
	err := a.f.here.Read(func(r state.Reader) error {
		alias, _, known, err := state.FindRegion(r, region)
		if err != nil || !known {
			return err
		}
		links, err := state.Links(r, alias)
		for _, l := range links {
			if l.Tenant != 0 {
				tenants = append(tenants, l.Tenant)
			}
		}
		return err
	})
	return tenants, err
}
