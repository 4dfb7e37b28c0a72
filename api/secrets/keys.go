package secrets

import (
	"cmp"
	"context"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/valid"
	"supercluster/secrets/rekey"
)

// KeyService implements KeyRingService.
type KeyService struct {
	pb.UnimplementedKeyRingServiceServer
	Core *core.Core
	Parts
}

// authorize requires a verb on all secrets of a tenant, or of the region if the tenant is empty.
func (s *KeyService) authorize(ctx context.Context, verb access.Verb, tenant string) error {
	if err := core.CallFrom(ctx).Decide(access.Request{Verb: verb, Kind: record.KindSecret, Tenant: tenant, Match: access.MatchPrefix}); err != nil {
		return err
	}
	if s.Ring == nil {
		return fault.New(fault.Unsupported, "this server does not store secrets")
	}
	return nil
}

// GetKeyRing describes the keys without revealing them.
func (s *KeyService) GetKeyRing(ctx context.Context, req *pb.GetKeyRingRequest) (*pb.GetKeyRingResponse, error) {
	name := cmp.Or(req.GetTenant(), registry.DefaultTenant)
	if err := s.authorize(ctx, access.VerbList, name); err != nil {
		return nil, err
	}
	uid, err := s.rotator().TenantUID(ctx, name)
	if err != nil {
		return nil, err
	}
	resp := &pb.GetKeyRingResponse{}
	if resp.TenantKey, err = s.Ring.TenantKey(ctx, uid); err != nil {
		return nil, err
	}
	if core.CallFrom(ctx).Principal.RegionWide(access.VerbList, record.KindSecret) {
		if resp.MasterKey, err = s.Ring.MasterKey(ctx); err != nil {
			return nil, err
		}
		resp.Nodes = s.Ring.Nodes(ctx)
	}
	return resp, nil
}

// Rekey takes one step of a key rotation.
func (s *KeyService) Rekey(ctx context.Context, req *pb.RekeyRequest) (*pb.RekeyResponse, error) {
	tenant := cmp.Or(req.GetTenant(), registry.DefaultTenant)
	if req.GetMaster() {
		tenant = ""
	}
	if err := s.authorize(ctx, access.VerbAdmin, tenant); err != nil {
		return nil, err
	}
	if req.GetMaster() && req.GetTenant() != "" {
		return nil, fault.Field("tenant", "cannot be combined with master").WithHint("the master key belongs to the whole region")
	}
	writer := s.Core.Writes.Of(ctx, core.CallFrom(ctx).Caller, req.GetOptions()).Writer
	if err := valid.Text("options.message", writer.Message, registry.MaxDescription); err != nil {
		return nil, err
	}
	if req.GetTarget() != 0 { // such a step can be repeated
		return s.step(ctx, req, tenant, writer)
	}
	scope := cmp.Or(tenant, access.AllTenants)
	done, err := s.Core.Writes.Recall(ctx, scope, req.GetOptions())
	if err != nil {
		return nil, err
	}
	if done != nil { // continue the newest rotation, or confirm that it has finished
		if req, err = s.withTarget(ctx, req, tenant); err != nil {
			return nil, err
		}
	}
	resp, err := s.step(ctx, req, tenant, writer)
	if err == nil {
		s.Core.Writes.Remember(ctx, scope, req.GetOptions())
	}
	return resp, err
}

// withTarget returns a request that cannot start a rotation. tenant is empty for the master key.
func (s *KeyService) withTarget(ctx context.Context, req *pb.RekeyRequest, tenant string) (*pb.RekeyRequest, error) {
	req = proto.CloneOf(req)
	if tenant == "" {
		key, err := s.Ring.MasterKey(ctx)
		req.Target = key.GetVersion()
		return req, err
	}
	uid, err := s.rotator().TenantUID(ctx, tenant)
	if err != nil {
		return nil, err
	}
	key, err := s.Ring.TenantKey(ctx, uid)
	req.Target = key.GetVersion()
	return req, err
}

func (s *KeyService) step(ctx context.Context, req *pb.RekeyRequest, tenant string, writer record.Writer) (*pb.RekeyResponse, error) {
	rotator := s.rotator()
	if req.GetMaster() && !req.GetForce() {
		if err := s.checkNodes(ctx, req); err != nil {
			return nil, err
		}
		rotator.BeforeFinish = s.Replicas.AwaitKey
	}
	resp, err := rotator.Step(ctx, req, writer)
	if err == nil && resp.GetFinished() && s.RekeyGroup != nil {
		resp.Finished, err = s.RekeyGroup(ctx, tenant, resp.GetTarget())
	}
	return resp, err
}

// checkNodes keeps a rotation of the master key from beginning while a node cannot confirm that it can decrypt the new key.
func (s *KeyService) checkNodes(ctx context.Context, req *pb.RekeyRequest) error {
	down := s.Ring.DownNodes()
	if len(down) == 0 || req.GetTarget() != 0 {
		return nil
	}
	key, err := s.Ring.MasterKey(ctx)
	if err != nil || key.GetRekeying() {
		return err
	}
	return fault.New(fault.Conflict, "the master key was not changed: these nodes are down, and may be unable to decrypt a new one: %s",
		strings.Join(down, ", ")).WithHint("start or remove them, or use --force")
}

func (s *KeyService) rotator() *rekey.Rotator {
	return rekey.New(s.Store.Region(), s.Store.Views(), s.Ring)
}
