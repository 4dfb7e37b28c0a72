package replica

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

// After a restore, a secret is as old as the backup, but healing has recovered its records as the
// peers had them. The records therefore show what was withdrawn, and what was lost, in between.

// history describes how a secret and its records relate to the last restore.
type history struct {
	// fromBackup is set if the secret has not been written since the restored backup.
	fromBackup bool
	// healed is set if the metadata record came back from a peer.
	healed bool
	// lost is set if the records belong to a secret that the backup did not contain.
	lost bool
}

func (s *sending) loadHistory(rows state.Reader) error {
	if s.federation.Incarnation <= 1 {
		return nil
	}
	metadata, err := state.ChangeAt(rows, record.ShardData, s.stored.revision)
	if err != nil {
		return err
	}
	s.healed = metadata.Writer.Recovers()
	secret, err := state.ChangeAt(rows, record.ShardData, s.secret.ModifyRevision)
	// Revisions repeat after a restore, so the revision alone does not identify a backup.
	if self, ok := s.view.RegionAt(state.AliasSelf); ok && secret.Writer.Time <= s.federation.FencedAt {
		s.fromBackup = slices.ContainsFunc(self.Region.GetRecovered(), func(e *pb.RecoveredIncarnation) bool { return secret.Revision <= e.GetRevision() })
	}
	return err
}

// reconcileRestore repeats the withdrawals that a restore has undone, and describes them and any lost
// versions in the status. It returns errChanged if it has written the secret.
func (s *sending) reconcileRestore(ctx context.Context) error {
	if s.federation.Incarnation <= 1 || s.origin.name == "" {
		return nil
	}
	if s.stored.revision > s.view.At().Data {
		return errWaiting // the view may not show the result of the previous attempt yet
	}
	m, metadata := proto.CloneOf(s.secret.Message), &pb.StoredSecretReplica{}
	proto.Merge(metadata, s.stored.metadata)
	notes, err := s.reconcileVersions(ctx, m, metadata)
	if err != nil {
		return err
	}
	if notes = append(notes, s.reconcileRegions(m, metadata)...); len(notes) == 0 {
		return nil
	}
	if reclaimed(m) {
		notes = slices.Insert(notes, 0, reclaimedNote)
	}
	m.Status.RestoreProblem = restoreProblem(m, notes)
	value, err := proto.Marshal(metadata)
	if err != nil {
		return err
	}
	op, err := registry.SecretOp(s.id.key(), s.secret.ModifyRevision, m, []record.TxnOp{s.put(0, value)}, write("reconcile with the copies after a restore"))
	if err == nil {
		err = s.propose(ctx, op)
	}
	if err == nil {
		err = errChanged
	}
	return err
}

func restoreProblem(m *pb.Secret, notes []string) string {
	return fmt.Sprintf("this region was restored: %s; then confirm the regions with `supercluster secret put %s --regions '%s'`",
		strings.Join(notes, "; "), m.GetName(), strings.Join(m.GetRegions(), ","))
}

// reconcileRegions leaves only the regions that both the secret and its metadata record name, and
// those that were added to the secret since the restore.
func (s *sending) reconcileRegions(m *pb.Secret, metadata *pb.StoredSecretReplica) (notes []string) {
	m.Status.Replicas = slices.DeleteFunc(m.Status.Replicas, func(r *pb.SecretReplicaStatus) bool {
		var id [16]byte
		raw, _ := hex.DecodeString(r.GetRegionId()) // PinSecretRegions wrote it
		copy(id[:], raw)
		// The metadata record is written together with such a status.
		named := r.GetVersion() > 0 || awaitsKey(r.GetError()) || s.fromBackup && !awaitsFederation(r.GetError())
		if !named || entryOf(metadata, id) != nil {
			return false
		}
		m.Regions = slices.DeleteFunc(m.Regions, func(name string) bool { return name == r.GetRegion() })
		metadata.Withdrawn = append(metadata.Withdrawn, id[:])
		notes = append(notes, fmt.Sprintf("the secret was later withdrawn from region %q or destroyed, and is not sent there", r.GetRegion()))
		return true
	})
	metadata.Recipients = slices.DeleteFunc(metadata.Recipients, func(entry *pb.StoredSecretRecipient) bool {
		if !s.healed || s.names(entry.GetRegion()) {
			return false
		}
		name := hex.EncodeToString(entry.GetRegion())
		if peer, ok := s.view.RegionNamed(name); ok {
			name = peer.Region.GetName()
		}
		notes = append(notes, fmt.Sprintf("region %q has a copy that is no longer updated", name))
		return !listsWithdrawn(metadata, s.cfg.Self[:])
	})
	return notes
}

// reconcileVersions deletes the versions that were sent and whose records are gone. The records do
// not show whether such a version was destroyed, so its value is kept.
func (s *sending) reconcileVersions(ctx context.Context, m *pb.Secret, metadata *pb.StoredSecretReplica) (notes []string, err error) {
	if !s.healed {
		return nil, nil
	}
	var sent uint64
	for _, r := range m.GetStatus().GetReplicas() {
		sent = max(sent, r.GetVersion())
	}
	if s.fromBackup && len(s.stored.versions) > 0 || reclaimed(m) {
		sent = m.GetStatus().GetVersion()
	}
	var deleted, lost []uint64
	for _, number := range slices.Sorted(maps.Keys(s.stored.versions)) {
		rec, err := s.version(ctx, s.id, record.ScopeRegion, number)
		if err != nil {
			return nil, err
		}
		v := secretspec.Version(m, number)
		if (v != nil || number > sent) && !proto.Equal(rec.GetCreated(), v.GetCreated()) {
			lost = append(lost, number)
		}
	}
	for _, v := range m.GetStatus().GetVersions() {
		n := v.GetVersion()
		gone := !s.stored.versions[n] || slices.Contains(lost, n)
		if gone && n <= sent && len(s.stored.metadata.GetRecipients()) > 0 && secretspec.State(v, time.Now()) == secretspec.Active {
			v.State, v.Deleted, deleted = secretspec.Deleted, timestamppb.Now(), append(deleted, n)
		}
	}
	if len(deleted) > 0 {
		notes = append(notes, fmt.Sprintf("versions %v were later deleted or destroyed, and are deleted again", deleted))
	}
	if len(lost) > 0 {
		s.markHeld(metadata)
		notes = append(notes, fmt.Sprintf("versions %v exist only in the copies, so read them there before you write a new version", lost))
	}
	return notes, nil
}

// names reports whether a region is one of the recipients.
func (s *sending) names(region []byte) bool {
	return slices.ContainsFunc(s.recipients, func(r recipient) bool { return bytes.Equal(r.id[:], region) })
}

// newMetadata returns a metadata record without recipients and contents. It lists the former
// recipients for as long as the secret exists, so that they can tell a withdrawal from a loss after
// a restore.
func (s *sending) newMetadata() *pb.StoredSecretReplica {
	rec := &pb.StoredSecretReplica{Incarnation: s.federation.Incarnation, Homes: s.homes}
	if s.origin.name == "" {
		return rec
	}
	former := slices.Clone(s.stored.metadata.GetWithdrawn())
	for _, entry := range s.stored.metadata.GetRecipients() {
		if id := entry.GetRegion(); listsWithdrawn(s.stored.metadata, id) { // see markHeld
			former = slices.DeleteFunc(former, func(other []byte) bool { return bytes.Equal(id, other) })
		} else {
			former = append(former, id)
		}
	}
	former = slices.DeleteFunc(former, func(id []byte) bool { return bytes.Equal(id, s.cfg.Self[:]) })
	slices.SortFunc(former, bytes.Compare)
	if rec.Withdrawn = slices.DeleteFunc(slices.CompactFunc(former, bytes.Equal), s.names); len(rec.Withdrawn) > 0 {
		rec.Created = secretspec.Version(s.secret.Message, 0).GetCreated()
	}
	return rec
}

// withdrawnBy reports whether a restored home has withdrawn the copy, and has a version that is not
// older than it.
func (c *receiving) withdrawnBy(home *offer) bool {
	return listsWithdrawn(home.metadata, c.cfg.Self[:]) &&
		!home.metadata.GetCreated().AsTime().Before(secretspec.Version(c.local, 0).GetCreated().AsTime())
}

// sameVersion returns the version of a secret that has the number and the time of another, or nil.
func sameVersion(m *pb.Secret, v *pb.SecretVersion) *pb.SecretVersion {
	if have := secretspec.Version(m, v.GetVersion()); proto.Equal(have.GetCreated(), v.GetCreated()) {
		return have
	}
	return nil
}

// replacesLastCopy reports whether following a restored home would drop a version that it has lost.
// Only a version that is written after the restore may do that, once an operator has reviewed it.
func replacesLastCopy(home, local *pb.Secret, unreviewed bool) bool {
	if current := secretspec.Version(local, 0); current == nil || sameVersion(home, current) != nil {
		return false
	}
	return unreviewed || olderThan(home, local) || sameVersion(local, secretspec.Version(home, 0)) != nil
}

// dropDestroyed destroys the versions of a detached copy that its home has destroyed.
func (c *receiving) dropDestroyed(ctx context.Context, home *offer, m *pb.Secret) error {
	outdated := func(v *pb.SecretVersion) bool {
		there := sameVersion(m, v)
		return v.GetState() == secretspec.Active && there.GetState() == secretspec.Destroyed && !home.neverHad(there)
	}
	if !slices.ContainsFunc(c.local.GetStatus().GetVersions(), outdated) {
		return nil
	}
	return c.update(ctx, "withdrawn by its home", func(d *store.Draft) {
		for _, v := range d.Secret.GetStatus().GetVersions() {
			if outdated(v) {
				d.Destroy(v)
			}
		}
	})
}
