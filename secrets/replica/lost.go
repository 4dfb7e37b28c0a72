package replica

import (
	"bytes"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/secretspec"
)

// The records of a version that the home has lost can be its last copy, because a named region may
// not have imported them yet. The home holds them, with their metadata, until an operator writes the
// secret. It marks the metadata by listing itself as withdrawn, together with the recipients that it
// no longer knows about.

func listsWithdrawn(metadata *pb.StoredSecretReplica, region []byte) bool {
	return slices.ContainsFunc(metadata.GetWithdrawn(), func(id []byte) bool { return bytes.Equal(id, region) })
}

// held reports whether the offer contains a version that its home has lost.
func (o *offer) held() bool { return listsWithdrawn(o.metadata, o.origin.home[:]) }

func (s *sending) held() bool { return listsWithdrawn(s.stored.metadata, s.cfg.Self[:]) }

func (s *sending) markHeld(metadata *pb.StoredSecretReplica) {
	metadata.Withdrawn = append(metadata.Withdrawn, s.cfg.Self[:])
	for _, entry := range metadata.GetRecipients() {
		if !s.names(entry.GetRegion()) {
			metadata.Withdrawn = append(metadata.Withdrawn, entry.GetRegion())
		}
	}
}

// loadLost determines whether records without a secret of this region belong to a lost one.
func (s *sending) loadLost(rows state.Reader) error {
	if s.federation.Incarnation <= 1 || len(s.stored.versions) == 0 || len(s.stored.metadata.GetRecipients()) == 0 {
		return nil
	}
	metadata, err := state.ChangeAt(rows, record.ShardData, s.stored.revision)
	if err != nil {
		return err
	}
	secret, err := state.LastChange(rows, s.id.key())
	destroyed := s.secret == nil && secret.Revision > s.stored.revision
	s.lost = !destroyed && (s.held() || metadata.Writer.Recovers())
	return err
}

// holdSecret marks the records of a lost secret.
func (s *sending) holdSecret(ctx context.Context) error {
	if s.held() {
		return nil
	}
	metadata := proto.CloneOf(s.stored.metadata)
	s.markHeld(metadata)
	value, err := proto.Marshal(metadata)
	if err != nil {
		return err
	}
	return s.transact(ctx, s.unchanged(), []record.TxnOp{s.put(0, value)})
}

// holdVersions removes only the records of the versions that the home has and that are not active.
func (s *sending) holdVersions(ctx context.Context) error {
	var removals []record.TxnOp
	for _, v := range s.secret.Message.GetStatus().GetVersions() {
		if !s.stored.versions[v.GetVersion()] || secretspec.State(v, time.Now()) == secretspec.Active {
			continue
		}
		rec, err := s.version(ctx, s.id, record.ScopeRegion, v.GetVersion())
		if err != nil {
			return err
		}
		if proto.Equal(rec.GetCreated(), v.GetCreated()) {
			removals = append(removals, record.TxnOp{Type: record.TxnDelete, Key: s.id.replicaKey(record.ScopeRegion, v.GetVersion())})
		}
	}
	return s.commit(ctx, removals)
}

// inBackupOf reports whether the backup of a restored home contained everything that the copy was
// made from. If such a home no longer sends the secret, it has withdrawn it. A destroyed secret
// therefore needs no tombstone, which would keep its namespace from being deleted in every region.
func (c *receiving) inBackupOf(home *offer) (contained bool, err error) {
	incarnation := c.local.GetStatus().GetHomeIncarnation()
	err = state.Read(c.cfg.Region, func(rows state.Reader) error {
		versions, err := state.History(rows, home.id.replicaKey(home.alias, 0), 0)
		// Without a version from before the restore, compaction may have removed the one that matters.
		if err != nil || !slices.ContainsFunc(versions, func(v record.Record) bool { return !v.Deleted && v.Origin.Incarnation == incarnation }) {
			return err
		}
		var revision uint64
		for _, v := range versions {
			if m := decode(v.Value); m.GetIncarnation() == incarnation && entryOf(m, c.cfg.Self) != nil {
				revision = max(revision, m.GetRevision())
			}
		}
		doc, err := home.document(rows)
		contained = revision > 0 && slices.ContainsFunc(doc.GetRecovered(), func(e *pb.RecoveredIncarnation) bool {
			return e.GetIncarnation() == incarnation && revision <= e.GetRevision()
		})
		return err
	})
	return contained, err
}

// document returns the document of the peer, or errWaiting if it predates the peer's last restore.
func (o *offer) document(rows state.Reader) (*pb.Region, error) {
	current := false
	if err := state.EachFeedState(rows, o.alias, func(_ uint32, s *record.FeedState) error {
		doc, err := record.DecodeChannelDocument(s.Document)
		current = current || err == nil && doc.Channel.Class == record.ClassControl && s.Position.Incarnation >= o.incarnation
		return nil
	}); err != nil {
		return nil, err
	}
	if !current {
		return nil, errWaiting
	}
	rec, _, err := state.Get(rows, record.Key{Kind: record.KindRegion, Scope: o.alias, Name: o.homeID()}, 0)
	if err != nil {
		return nil, err
	}
	doc := &pb.Region{}
	return doc, proto.Unmarshal(rec.Value, doc)
}
