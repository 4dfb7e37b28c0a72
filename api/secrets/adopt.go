package secrets

import (
	"cmp"
	"context"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/secrets/replica"
	"supercluster/secrets/store"
)

// makeWritable rejects a write to a copy from another region, unless the request changes its home.
func (s *Service) makeWritable(ctx context.Context, d *store.Draft, ref registry.Ref, req writeRequest) error {
	put, _ := req.(*pb.PutSecretRequest)
	if !put.GetAdopt() && put.GetFollow() == "" {
		return store.Writable(d.Secret)
	}
	needs := []access.Request{core.About(access.VerbPut, ref), core.About(access.VerbDelete, ref)}
	if put.GetTakeOver() { // it sets the regions
		needs = append(needs, core.About(access.VerbReveal, ref))
	}
	if err := core.CallFrom(ctx).DecideAll(needs); err != nil {
		return err
	}
	if err := cmp.Or(existing(d), checkPut(put)); err != nil {
		return err
	}
	switch {
	case put.GetFollow() != "":
		return s.Replicas.Follow(d, ref, put.GetFollow())
	case put.GetTakeOver():
		return s.Replicas.TakeOver(d, ref)
	}
	return replica.Adopt(d)
}
