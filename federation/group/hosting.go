package group

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/backup"
	"supercluster/region/node"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/region/state"
	"supercluster/secrets/ca"
)

// found creates a group with this server as its only replica. The others join when it has become their peer.
func (h *Host) found(members []string, witness string) error {
	h.founding.Lock()
	defer h.founding.Unlock()
	if doc := h.chosen(); sameMembers(doc.GetGroup(), members, witness) {
		return nil
	}
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	doc := &pb.Region{
		Id: idText(id), Name: backup.GroupName(idText(id)), Group: &pb.Group{Members: members, Witness: witness, Created: timestamppb.Now()},
	}
	for _, other := range h.groups() { // the clock of its founder may be ahead
		if created := other.GetGroup().GetCreated().AsTime(); !doc.GetGroup().GetCreated().AsTime().After(created) {
			doc.Group.Created = timestamppb.New(created.Add(time.Millisecond))
		}
	}
	f := h.folderOf(doc.GetId())
	options := ca.Options{Name: doc.GetName(), RegionID: id, TrustDomain: h.cfg.Identity.TrustDomain, Now: time.Now()}
	if _, err := ca.Init(f.identityDir(), options); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.founded = doc
	return f.sync()
}

func sameMembers(g *pb.Group, members []string, witness string) bool {
	return g != nil && g.GetWitness() == witness && slices.Equal(g.GetMembers(), members)
}

// host runs one replica of a group until it ends, or the region chooses another group.
func (h *Host) host(ctx context.Context, doc *pb.Region) error {
	h.mu.Lock()
	h.running = doc.GetId()
	founds := h.founded == doc
	h.mu.Unlock()
	if fence := h.fence(); fence.Fence == record.FenceClone {
		return fault.New(fault.Conflict, "the region is fenced as a clone, whose servers would replace those of the original")
	}
	return h.withTransport(ctx, doc, func(ctx context.Context, t transport) error { return h.resume(ctx, doc, t, founds) })
}

// resume runs the latest replica of the current history. If there is none, it founds or joins the group first.
func (h *Host) resume(ctx context.Context, doc *pb.Region, t transport, founds bool) error {
	f := t.history.folder
	all, err := f.replicas()
	if err != nil {
		return err
	}
	created := successor(0)
	if len(all) > 0 {
		created = all[len(all)-1]
	}
	if isKept(f.replicaDir(created)) { // the server stopped just after it had marked the directory
		created = successor(created)
	}
	id, err := region.StoredID(f.replicaDir(created))
	if !founds && (err == nil && id == [16]byte{} || fault.Is(err, fault.Conflict) && node.JoinBegun(f.replicaDir(created))) {
		err = h.join(ctx, doc, t, f.replicaDir(created))
	}
	if err == nil {
		err = h.run(ctx, doc, t, created, founds && len(all) == 0 && t.history.number == 0)
	}
	if errors.Is(err, node.ErrOthersRolledBack) {
		if err := h.keep(f.replicaDir(created), lostByRollback, 0); err != nil {
			return fault.Wrap(fault.Unavailable, err, "cannot mark the replica as kept")
		}
	}
	if ctx.Err() == nil && !founds && (fault.Is(err, fault.Corrupt) || fault.Is(err, fault.Conflict)) {
		if h.leaves(doc) {
			return errLeaving
		}
		if fault.Is(err, fault.Corrupt) { // it is damaged or older than the others, and may still have its files open
			h.lastCommits.Store(f.replicaDir(created), []region.LastCommit(nil))
		}
		h.cfg.Log.Warn("the replica of the group cannot continue; joining again", "reason", err)
		return os.Mkdir(f.replicaDir(successor(created)), 0o700)
	}
	return err
}

var errLeaving = fault.New(fault.Unavailable, "this region is leaving the group")

func (h *Host) leaves(doc *pb.Region) bool {
	return !slices.Contains(h.latestMembers(doc).GetMembers(), h.self)
}

// join asks the servers of the member regions to admit a new replica, beginning with those of this region.
func (h *Host) join(ctx context.Context, doc *pb.Region, t transport, dir string) (err error) {
	f := h.folderOf(doc.GetId())
	cfg := h.storeConfig(doc, t, dir)
	if h.leaves(doc) {
		return errLeaving
	}
	others := slices.DeleteFunc(h.hostsOf(doc), func(zone string) bool { return zone == h.self })
	err = fault.New(fault.Unavailable, "no other server of the group is known")
	for _, zone := range append([]string{h.self}, others...) {
		for _, address := range h.addressesOf(zone) {
			if address == h.cfg.Address {
				continue
			}
			failed := region.JoinGroup(ctx, cfg, roster.InZone("", zone), address, f.unpackIdentity)
			if failed == nil || ctx.Err() != nil {
				return failed
			}
			if fault.KindOf(err).Retryable() { // a refusal says more than a server that is away
				err = failed
			}
		}
	}
	return fault.Wrap(fault.Unavailable, err, "cannot join the group")
}

// run runs the replica in a data directory, and watches for reasons to end it.
func (h *Host) run(ctx context.Context, doc *pb.Region, t transport, created int64, bootstrap bool) error {
	f := t.history.folder
	r, err := h.newReplica(doc, t, f.replicaDir(created), bootstrap)
	if err != nil {
		return cmp.Or(h.fetchIdentity(ctx, doc, t, f.replicaDir(created)), err)
	}
	ctx, stop := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer stop()
	watching.Go(func() {
		defer stop()
		var written namespaceSet
		judges := false
		for lifecycle.Sleep(ctx, reviewEvery) && h.chosen().GetId() == doc.GetId() {
			written = h.remember(doc.GetId(), r, written)
			h.recordMembers(r)
			judges = r.offerJudging(judges)
			if err := h.shareKept(ctx, r); err != nil {
				h.cfg.Log.Debug("cannot tell the group of the kept replicas; retrying", "error", err)
			}
			// After a restore or a rollback of the machine, the replica may have forgotten votes and entries.
			fence := h.fence()
			if fence.Fence == record.FenceClone || fence.FencedAt > created && h.renew(ctx, doc, t, created) {
				return
			}
		}
	})
	h.replica.Store(r)
	defer h.replica.Store(nil)
	h.noteFailure(ctx, nil)
	caughtUp := func() { watching.Go(func() { h.reviewReplaced(ctx, r, created) }) }
	return (&lifecycle.Group{Log: h.cfg.Log, OnReady: caughtUp}).Run(ctx, r.parts...)
}

// fetchIdentity replaces identity files that are damaged. The replica has joined already, so it stays as it is.
func (h *Host) fetchIdentity(ctx context.Context, doc *pb.Region, t transport, dir string) error {
	if _, err := h.loadIdentity(doc); err == nil {
		return nil
	}
	return h.join(ctx, doc, t, dir)
}

// renew has the group admit a successor of a running replica. The replica keeps its vote while the others are no majority,
// because they could not remove it, and the group would stop.
func (h *Host) renew(ctx context.Context, doc *pb.Region, t transport, created int64) bool {
	if r := h.replica.Load(); r == nil || !r.store.OthersFollow(ctx) {
		return false
	}
	dir := t.history.folder.replicaDir(max(successor(created), h.fence().FencedAt))
	if err := h.join(ctx, doc, t, dir); err != nil {
		_ = os.RemoveAll(dir) // if the group has admitted it, the running replica is retired and joins again
		return false
	}
	return true
}

// fence returns the state of this region's fence. It is zero if that cannot be read.
func (h *Host) fence() (row record.Federation) {
	_ = state.Read(h.cfg.Region, func(r state.Reader) (err error) {
		row, _, err = state.ReadFederation(r)
		row.Reason = "" // it is valid only during the read
		return err
	})
	return row
}
