package group

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/roster"
	"supercluster/registry"
	"supercluster/secrets/rekey"
)

// The group replaces its keys when a region that knows them leaves, and when `secret rekey` runs in a member.

// rotation is the last one that a region has asked for, of its master key or of the key of one tenant.
type rotation struct {
	// Target is the version of the region's own key, which identifies the request.
	Target uint64 `json:"target"`
	// Root is the ID of the root key that a rotation of the master key replaces.
	Root string `json:"root,omitempty"`
	Done bool   `json:"done,omitempty"`
}

// beginsRotation reports whether the newest root key must be replaced, and then forgets the regions that have left.
func (r *replica) beginsRotation(all *roots) bool {
	left := func(zone string) bool { return !registry.HoldsKeys(r.members(), zone) }
	asked := slices.ContainsFunc(slices.Collect(maps.Values(all.Rotations)), func(x rotation) bool { return x.Root == all.newest() })
	if !asked && !slices.ContainsFunc(all.Known, left) || all.IDs[0] != all.Current && all.Current != "" {
		return false // or the ring still needs the key before the current one
	}
	removed := func(zone string) bool { return left(zone) && r.federation.Homes().Find(idOf(zone)) == nil }
	if !asked && !slices.ContainsFunc(all.Known, removed) && r.pendingProof(r.members()) != "" {
		return false // a former member that is still trusted can decrypt until the others have proved that they can
	}
	all.Known = slices.DeleteFunc(all.Known, left)
	return true
}

// rotateKeys carries out the rotations, and the proofs that precede them. It runs on the leader of the group.
func (r *replica) rotateKeys(ctx context.Context) {
	proofs := prover{replica: r}
	for lifecycle.Sleep(ctx, reviewEvery) {
		if err := errors.Join(proofs.step(ctx), r.rotateOnce(ctx)); err != nil && ctx.Err() == nil {
			r.host.cfg.Log.Debug("cannot rotate the keys of the group; retrying", "error", err)
		}
	}
}

func (r *replica) rotateOnce(ctx context.Context) error {
	all, err := r.readRoots()
	if err != nil || all.Current == "" || r.ring.Status(ctx).Sealed != nil {
		return err
	}
	if len(all.IDs) > 1 && all.IDs[0] != all.Current {
		return r.retireRoots(ctx, all.Current)
	}
	for name, asked := range all.Rotations {
		_, tenant, _ := strings.Cut(name, "/")
		if asked.Done || tenant == "" {
			continue
		}
		if err := r.rekey(ctx, &pb.RekeyRequest{Tenant: tenant}); err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
		return r.editRoots(ctx, func(all *roots) {
			if all.Rotations[name] == asked {
				all.Rotations[name] = rotation{Target: asked.Target, Done: true}
			}
		})
	}
	return nil
}

// retireRoots replaces every key that an older root key reveals, and then removes those.
func (r *replica) retireRoots(ctx context.Context, current string) error {
	for again := true; again; { // an unfinished rotation may be one to an older root key
		if key := r.roots.load().Key; key == nil || key.ID() != current {
			return errLostRoot
		}
		if err := r.rekey(ctx, &pb.RekeyRequest{Master: true}); err != nil {
			return err
		}
		again = !strings.HasSuffix(r.ring.Protector(ctx), current)
	}
	for tenant := range r.views.View().Tenants() {
		if err := r.rekey(ctx, &pb.RekeyRequest{Tenant: tenant.GetName()}); err != nil {
			return err
		}
	}
	return r.editRoots(ctx, func(all *roots) {
		all.IDs = all.IDs[max(0, slices.Index(all.IDs, current)):]
		for zone, keys := range all.Stored {
			maps.DeleteFunc(keys, func(id string, _ storedRoot) bool { return !slices.Contains(all.IDs, id) })
			if len(keys) == 0 {
				delete(all.Stored, zone)
			}
		}
	})
}

func (r *replica) rekey(ctx context.Context, req *pb.RekeyRequest) error {
	for rotator := rekey.New(r.store, r.views, r.ring); ; {
		resp, err := rotator.Step(ctx, req, writer("federation"))
		if err != nil || resp.GetFinished() {
			return err
		}
		req.Target, req.Cursor = resp.GetTarget(), resp.GetCursor()
	}
}

func (r *replica) editRoots(ctx context.Context, change func(*roots)) error {
	for {
		if _, err := r.store.Linearize(ctx); err != nil {
			return err
		}
		all, err := r.readRoots()
		if err != nil {
			return err
		}
		change(all)
		if err := r.writeRoots(ctx, all); !errors.Is(err, errChanged) {
			return err
		}
	}
}

// reachesKeyHolder reports whether a server of another region that stores root keys is connected.
func (r *replica) reachesKeyHolder() bool {
	up, _ := keyHolders{r}.Others()
	return slices.ContainsFunc(up, func(node string) bool { _, zone := roster.SplitZone(node); return zone != r.host.self })
}

// Rekey has the group rotate its key for a tenant, or with none its master key, after this region has rotated its own to a
// target. It reports whether that has finished, and is called until it has.
func (h *Host) Rekey(ctx context.Context, tenant string, target uint64) (finished bool, _ error) {
	r, err := h.serving()
	if err != nil {
		if fault.Is(err, fault.NotHome) || !h.cfg.Views.View().HasHolds() {
			return true, nil
		}
		return false, err
	}
	if _, err := r.fresh(ctx); err != nil {
		return false, err
	}
	all, err := r.readRoots()
	if err != nil || all.Current == "" || !registry.HoldsKeys(r.members(), h.self) {
		return err == nil, err
	}
	name := h.self + "/" + tenant
	if asked := all.Rotations[name]; asked.Target == target {
		if tenant == "" && all.Current != all.newest() && !r.reachesKeyHolder() {
			return false, fault.New(fault.Unavailable,
				"the key of this region was replaced, but that of the group waits for a second region to store it").
				WithHint("the group finishes by itself when another member than the witness responds")
		}
		lifecycle.Sleep(ctx, copyEvery)
		return asked.Done || tenant == "" && !slices.Contains(all.IDs, asked.Root), nil
	}
	return false, r.editRoots(ctx, func(all *roots) {
		asked := rotation{Target: target}
		if tenant == "" {
			asked.Root = all.newest()
		}
		if all.Rotations == nil {
			all.Rotations = map[string]rotation{}
		}
		all.Rotations[name] = asked
	})
}
