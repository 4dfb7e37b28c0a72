package replica

import (
	"context"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/store"
)

// handoverTime is how long one call works on a handover. The next call continues it.
const handoverTime = time.Second

// Behind returns the number of secrets from a region whose last change has arrived, but cannot be stored
// in their copies or read from them. It fails as Busy while that may still happen.
func (r *Runner) Behind(ctx context.Context, home [16]byte) (n int, err error) {
	if err := r.cfg.Store.CatchUp(ctx); err != nil {
		return 0, err
	}
	peer, ok := r.cfg.Views.View().RegionNamed(hex.EncodeToString(home[:]))
	if !ok {
		return 0, nil
	}
	all := map[secretID]*pb.StoredSecretReplica{}
	if _, err := r.cfg.Region.Load(ctx, func(rec record.Record) error {
		if id := idOf(rec.Key); rec.Key.Scope == peer.Alias && id.name == rec.Key.Name && entryOf(decode(rec.Value), r.cfg.Self) != nil {
			all[id] = decode(rec.Value)
		}
		return nil
	}, record.KindSecretReplica); err != nil {
		return 0, err
	}
	for id, rec := range all {
		id, err := r.localID(ctx, id, home)
		if err != nil {
			return 0, err
		}
		out, err := r.receive(ctx, id)
		if err == nil {
			err = r.readCopy(ctx, id, home)
		}
		switch {
		case transient(err) && !errors.Is(err, errWaiting): // an import from a lost region may never settle
			return 0, fault.Wrap(fault.Busy, err, "the copies of secrets are being updated")
		case err != nil || out.problem.reason == reasonUnstored || r.lacksKey(ctx, rec):
			n++
		}
	}
	return n, nil
}

// readCopy reads each active version of the copy from a home as a client would, if there is such a copy.
func (r *Runner) readCopy(ctx context.Context, id secretID, home [16]byte) error {
	view := r.cfg.Views.View()
	ref, m, _ := find(view, id)
	if m == nil || m.Message.GetStatus().GetHomeId() != hex.EncodeToString(home[:]) {
		return nil
	}
	err := r.cfg.Store.ReadAll(ctx, view, ref)
	if fault.Is(err, fault.Conflict) {
		return errChanged
	}
	return err
}

// Release makes a secret of this region read-only, and tells its regions which of them is the next home.
func (r *Runner) Release(ctx context.Context, secret record.Key, to [16]byte, principal string) error {
	if err := r.canChangeHomes(); err != nil {
		return err
	}
	ref, _, _ := find(r.cfg.Views.View(), idOf(secret))
	w, successor := write("the region retires"), hex.EncodeToString(to[:])
	w.Writer.Actor = principal
	_, _, err := r.cfg.Store.Update(ctx, store.Change{Ref: ref, Write: w, Edit: func(d *store.Draft) error {
		switch {
		case registry.WritableSecret(d.Secret) != nil || !slices.Contains(namedRegions(d.Secret), successor):
			return fault.New(fault.Busy, "a secret in %s/%s has just changed", ref.Tenant, ref.Namespace)
		case d.Secret.GetStatus().GetRotation().GetPending() != "":
			return fault.New(fault.Busy, "a secret in %s/%s has an unfinished rotation; if it keeps failing, fix or remove its rotation", ref.Tenant, ref.Namespace)
		}
		release(d.Secret, successor)
		return nil
	}})
	return err
}

// AnswerHandover adopts the secrets that a peer has released to this region, for which the caller has
// authorized its principal. In any other region it checks that the copies know their next home.
func (r *Runner) AnswerHandover(ctx context.Context, from [16]byte, tenant uint32, call *pb.SecretHandover) (*pb.SecretHandoverResult, error) {
	if err := r.canChangeHomes(); err != nil {
		return nil, err
	}
	if err := r.cfg.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	view, result, began := r.cfg.Views.View(), &pb.SecretHandoverResult{}, time.Now()
	home, to := hex.EncodeToString(from[:]), hex.EncodeToString(call.GetTo())
	tenantName, _ := view.TenantName(tenant)
	_, namespace, _ := view.NamespaceIDs(tenantName, call.GetNamespace())
	for _, name := range slices.Sorted(maps.Keys(call.GetVersions())) {
		id, err := r.localID(ctx, secretID{tenant, namespace, name, false}, from)
		if err != nil {
			return nil, err
		}
		var status *pb.SecretStatus
		ref, m, _ := find(view, id)
		if m != nil {
			status = m.Message.GetStatus()
		}
		switch next := homes(status.GetHomes()).after(home); {
		case status.GetHomeId() != home:
			if to == r.selfID() && (next == nil || next.GetVersion() != call.GetVersions()[name]) {
				result.Missing = append(result.Missing, name)
			}
		case call.GetDryRun(), to != r.selfID() && status.GetSuccessor() == to:
		case status.GetSuccessor() != to || time.Since(began) > handoverTime:
			result.Waiting = append(result.Waiting, name)
		default:
			if err := r.inherit(ctx, id, ref, home, call.GetVersions()[name], call); transient(err) {
				result.Waiting = append(result.Waiting, name)
			} else if err != nil {
				return nil, fault.Wrap(fault.Conflict, err, "region %s cannot store a secret: %s", view.Region(), cause(err)).WithHint("fix that, then repeat the command")
			}
		}
	}
	return result, nil
}

// inherit adopts a copy if it has everything that its home has released, and can decrypt it.
func (r *Runner) inherit(ctx context.Context, id secretID, ref registry.Ref, home string, version uint64, call *pb.SecretHandover) error {
	if out, err := r.receive(ctx, id); err != nil {
		return err
	} else if out.problem.reason == reasonUnstored || out.problem.reason == reasonDetached {
		return errWaiting
	}
	if err := r.cfg.Store.ReadAll(ctx, r.cfg.Views.View(), ref); fault.Is(err, fault.Conflict) {
		return errChanged
	} else if err != nil {
		return err
	}
	w := write("handed over by its home")
	w.Writer.Actor = call.GetPrincipal() + "@" + regionName(r.cfg.Views.View(), home)
	_, _, err := r.cfg.Store.Update(ctx, store.Change{Ref: ref, Write: w, Edit: func(d *store.Draft) error {
		status := d.Secret.GetStatus()
		if status.GetHomeId() != home || status.GetSuccessor() != r.selfID() || status.GetVersion() != version {
			return errChanged
		}
		return r.succeed(d, status.GetHomeRegions())
	}})
	return err
}
