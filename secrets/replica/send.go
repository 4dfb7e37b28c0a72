package replica

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/secretspec"
)

// sending is one attempt to make the records of a secret of this region match the secret.
type sending struct {
	*Runner
	id     secretID
	ref    registry.Ref
	view   *registry.View
	secret *registry.SecretView // nil if there is none

	history
	federation   record.Federation
	stored       replicas
	origin       origin
	homes        homes
	destinations []destination
	// recipients are the distinct regions of destinations, and readers those among them that have a key.
	recipients, readers []recipient
}

// send updates the records that carry a secret of this region, and its status.replicas.
func (r *Runner) send(ctx context.Context, id secretID) (outcome, error) {
	s := &sending{Runner: r, id: id, view: r.cfg.Views.View()}
	s.ref, s.secret, _ = find(s.view, id)
	if err := state.Read(r.cfg.Region, s.load); err != nil {
		return outcome{}, err
	}
	out := outcome{sent: len(s.destinations) > 0, recorded: s.stored.metadata != nil}
	if s.secret != nil && s.secret.Message.GetStatus().GetRestoreProblem() != "" {
		out.problem = problem{reasonRestored, s.secret.Message.GetStatus().GetRestoreProblem()}
	}
	switch {
	case !out.sent && s.stored.metadata == nil && len(s.stored.versions) == 0:
		return out, nil
	case s.federation.Fence == record.FenceHealing:
		return out, errWaiting
	}
	if moved, err := s.sendSuccessor(ctx); moved {
		return out, err
	}
	if err := s.reclaim(ctx); err != nil {
		if !transient(err) {
			out.problem = problemf(reasonRestored, "this region cannot become the home of the secret again after a restore: %s", cause(err))
		}
		return out, err
	}
	if s.lost {
		out.problem = problemf(reasonRestored, "the secret was lost in a restore: read it in a region that it named, then write it here with `supercluster secret put`")
		return out, s.holdSecret(ctx)
	}
	if err := s.reconcileRestore(ctx); err != nil {
		if !transient(err) {
			out.problem = problemf(reasonUnsent, "the secret cannot be compared with its copies after a restore: %s", cause(err))
		}
		return out, err
	}
	if s.held() && out.problem.reason == reasonRestored {
		return out, s.holdVersions(ctx)
	}
	if !out.sent {
		return out, s.withdraw(ctx)
	}
	removals, behind, failure := s.sendVersions(ctx)
	if transient(failure) {
		return out, failure
	}
	status := s.status(behind, failure)
	if err := s.sendMetadata(ctx, removals, status); transient(err) {
		return out, err
	} else if err != nil {
		// A full disk must not keep a destroyed version readable elsewhere.
		failure, status = err, s.status(s.recipients, err)
		_ = s.commit(ctx, removals)         // the next attempt repeats it
		_ = s.writeStatus(ctx, status, nil) // likewise
	}
	for _, one := range status {
		if one.GetError() != "" && out.problem.reason != reasonRestored {
			out.problem = problemf(reasonUnsent, "region %q: %s", one.GetRegion(), one.GetError())
		}
	}
	return out, failure
}

func (s *sending) load(rows state.Reader) (err error) {
	if s.stored, err = readReplicas(rows, s.id, record.ScopeRegion); err != nil {
		return err
	}
	if s.federation, _, err = state.ReadFederation(rows); err != nil {
		return err
	}
	if err := s.loadHomes(rows); err != nil {
		return err
	}
	if s.secret == nil || s.secret.Message.GetStatus().GetHomeId() != "" {
		return s.loadLost(rows)
	}
	space, all, err := destinations(rows, s.view, s.id, s.secret.Message)
	if s.destinations = all; err != nil || space == nil {
		return err
	}
	s.origin = origin{s.cfg.Self, space.Tenant, space.Namespace, s.id.name}
	for _, d := range all {
		if slices.ContainsFunc(s.recipients, func(r recipient) bool { return r.id == d.id }) {
			continue
		}
		if s.recipients = append(s.recipients, d.recipient); d.key != nil {
			s.readers = append(s.readers, d.recipient)
		}
	}
	return s.loadHistory(rows)
}

// unchanged returns the condition that the secret is as this attempt has read it.
func (s *sending) unchanged() record.Compare {
	guard := record.Compare{Key: s.id.key(), Target: record.CompareModifyRevision, Operator: record.CompareEqual}
	if s.secret != nil {
		guard.Number = s.secret.ModifyRevision
	}
	return guard
}

// withdraw removes all records except a list of former recipients, unless the secret has changed.
func (s *sending) withdraw(ctx context.Context) error {
	guard := s.unchanged()
	ops := []record.TxnOp{{Type: record.TxnDeleteRange, Range: s.id.replicaRange(record.ScopeRegion)}}
	if rec := s.newMetadata(); len(rec.GetWithdrawn()) > 0 || len(s.homes) > 1 {
		// Later versions of a secret that is no longer sent are not announced.
		if len(s.stored.metadata.GetRecipients()) == 0 && len(s.stored.versions) == 0 && s.stored.metadata.GetIncarnation() == rec.GetIncarnation() {
			return nil
		}
		value, err := proto.Marshal(rec)
		if err != nil {
			return err
		}
		versions := ops[0]
		versions.Range.From += "\x00"
		// A full disk or quota must not prevent the withdrawal.
		if err := s.transact(ctx, guard, []record.TxnOp{versions, s.put(0, value)}); err == nil || transient(err) {
			return err
		}
	}
	return s.transact(ctx, guard, ops)
}

// commit changes records, unless the secret has been removed. It does not require the secret to be
// unchanged, because one that is written continuously would never be sent.
func (s *sending) commit(ctx context.Context, ops []record.TxnOp) error {
	if len(ops) == 0 {
		return nil
	}
	return s.transact(ctx, record.Compare{Key: s.id.key(), Target: record.CompareCreateRevision, Operator: record.CompareEqual, Number: s.secret.CreateRevision}, ops)
}

func (s *sending) transact(ctx context.Context, guard record.Compare, ops []record.TxnOp) error {
	return s.propose(ctx, record.Op{Type: record.OpTxn, Tenant: s.id.tenant, Txn: &record.Txn{
		Shard: record.ShardData, Compare: []record.Compare{guard}, Then: ops, Writer: write("").Writer,
	}})
}

func (s *sending) put(version uint64, value []byte) record.TxnOp {
	return record.TxnOp{Type: record.TxnPut, Key: s.id.replicaKey(record.ScopeRegion, version), Value: value}
}

// sendVersions writes the records of the active versions, newest first. It returns the removals of all
// other versions, the regions that lack a version, and the reason for that.
func (s *sending) sendVersions(ctx context.Context) (removals []record.TxnOp, behind []recipient, failure error) {
	now := time.Now()
	for _, v := range slices.Backward(s.secret.Message.GetStatus().GetVersions()) {
		if secretspec.State(v, now) != secretspec.Active {
			continue
		}
		lacking, err := s.sendVersion(ctx, v)
		if transient(err) {
			return nil, nil, err
		}
		behind, failure = append(behind, lacking...), cmp.Or(failure, err)
	}
	for number := range s.stored.versions {
		if secretspec.State(secretspec.Version(s.secret.Message, number), now) != secretspec.Active {
			removals = append(removals, record.TxnOp{Type: record.TxnDelete, Key: s.id.replicaKey(record.ScopeRegion, number)})
		}
	}
	return removals, behind, failure
}

// sendVersion makes the record of a version readable by exactly the readers. If that fails, it returns
// the readers that lack the version.
func (s *sending) sendVersion(ctx context.Context, v *pb.SecretVersion) (lacking []recipient, failure error) {
	rec, err := s.version(ctx, s.id, record.ScopeRegion, v.GetVersion())
	if err != nil {
		return s.readers, err
	}
	lacking = slices.DeleteFunc(slices.Clone(s.readers), func(r recipient) bool {
		return r.listedIn(rec) && proto.Equal(rec.GetCreated(), v.GetCreated())
	})
	if len(lacking) > 0 {
		if failure = s.encryptVersion(ctx, v); failure == nil {
			return nil, nil
		}
	}
	if !transient(failure) && narrow(rec, s.readers) {
		value, err := proto.Marshal(rec)
		if err == nil {
			err = s.commit(ctx, []record.TxnOp{s.put(v.GetVersion(), value)})
		}
		failure = cmp.Or(err, failure)
	}
	return lacking, failure
}

func (s *sending) encryptVersion(ctx context.Context, v *pb.SecretVersion) error {
	value, _, err := s.cfg.Store.Read(ctx, s.view, s.ref, v.GetVersion())
	if err != nil {
		return err
	}
	sealed, err := s.origin.seal(&pb.StoredSecretReplica{Created: v.GetCreated()}, v.GetVersion(), value, s.readers)
	if err != nil {
		return err
	}
	if err := s.commit(ctx, []record.TxnOp{s.put(v.GetVersion(), sealed)}); err != nil {
		return err
	}
	s.metrics.versions.Add(ctx, 1, directionSent)
	return nil
}

// status returns status.replicas, given the regions that a failure has left behind.
func (s *sending) status(behind []recipient, failure error) (all []*pb.SecretReplicaStatus) {
	status := s.secret.Message.GetStatus()
	for i, before := range status.GetReplicas() {
		d, now := s.destinations[i], proto.CloneOf(before)
		switch {
		case before.GetVersion() == 0 && s.stillLost(d): // it has no copy that rotation would have to wait for
			now.Error = ""
		case d.obstacle != "":
			now.Error = d.obstacle
		case slices.ContainsFunc(behind, func(r recipient) bool { return r.id == d.id }):
			now.Error = "the secret cannot be sent: " + cause(failure)
		case d.key == nil:
			now.Error = noKey
		default:
			now.Error, now.Version = "", status.GetVersion()
		}
		all = append(all, now)
	}
	return all
}

// sendMetadata writes the metadata record, removals and the status, if they are outdated. The record
// is current if it was made from the secret's revision, or was written together with it.
func (s *sending) sendMetadata(ctx context.Context, removals []record.TxnOp, status []*pb.SecretReplicaStatus) error {
	ops, stored, revision := removals, s.stored.metadata, s.secret.ModifyRevision
	current := (stored.GetRevision() == revision || s.stored.revision == revision) &&
		stored.GetIncarnation() == s.federation.Incarnation && addressedTo(stored, s.recipients) && samePeriod(s.homes.last(), homes(stored.GetHomes()).last())
	if len(s.recipients) > 0 && (!current || s.statusDiffers(status)) {
		rec, contents := s.newMetadata(), shared(s.secret.Message)
		mount, err := s.cfg.Store.MountOf(ctx, s.ref.NamespaceKey, s.secret.Message)
		if err != nil {
			return err
		}
		contents.VaultMount = cmp.Or(mount.Path, secretspec.SharedMount(s.id.name))
		rec.Successor = s.secret.Message.GetStatus().GetSuccessor()
		contents.Status.PausedRotation = cmp.Or(s.secret.Message.GetRotation(), contents.GetStatus().GetPausedRotation())
		if rec.Revision = revision; s.secret.Message.GetStatus().GetRestoreProblem() != "" {
			contents.Status.RestoreProblem = reasonRestored // the text can name other regions
		}
		sealed, err := s.origin.seal(rec, 0, contents, s.recipients)
		if err != nil {
			return err
		}
		ops = append(slices.Clip(ops), s.put(0, sealed))
	}
	if !s.statusDiffers(status) {
		return s.commit(ctx, ops)
	}
	err := s.writeStatus(ctx, status, ops)
	if err == nil {
		return nil
	}
	if current && len(removals) == 0 {
		return err
	}
	return cmp.Or(s.commit(ctx, ops), err)
}

func (s *sending) statusDiffers(status []*pb.SecretReplicaStatus) bool {
	return !slices.EqualFunc(status, s.secret.Message.GetStatus().GetReplicas(), func(a, b *pb.SecretReplicaStatus) bool { return proto.Equal(a, b) })
}

// writeStatus writes status.replicas together with some records, unless the secret has changed.
func (s *sending) writeStatus(ctx context.Context, status []*pb.SecretReplicaStatus, ops []record.TxnOp) error {
	if !s.statusDiffers(status) {
		return nil
	}
	m := proto.CloneOf(s.secret.Message)
	m.Status.Replicas = status
	// Storing the mount now saves the write by which a later leader would send it again.
	if m.GetVaultMount() == "" && secretspec.ImportedFrom(m) != s.id.name {
		mount, err := s.cfg.Store.MountOf(ctx, s.ref.NamespaceKey, m)
		if err != nil {
			return err
		}
		m.VaultMount = cmp.Or(mount.Path, secretspec.SharedMount(s.id.name))
	}
	op, err := registry.SecretOp(s.id.key(), s.secret.ModifyRevision, m, ops, write("update the status of replication"))
	if err != nil {
		return err
	}
	return s.propose(ctx, op)
}
