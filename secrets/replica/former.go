package replica

import (
	"context"
	"encoding/hex"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

// loadHomes determines the homes that the metadata record announces. While a former home may still offer an
// adopted secret, they outlast the secret. Otherwise the old values would return when it is destroyed.
func (s *sending) loadHomes(rows state.Reader) error {
	if s.secret != nil && s.secret.Message.GetStatus().GetHomeId() == "" {
		s.homes = s.homesOf(s.secret.Message)
	}
	stored := homes(s.stored.metadata.GetHomes())
	if len(stored) < 2 || s.stored.metadata.GetSuccessor() != "" || s.secret != nil && len(s.secret.Message.GetStatus().GetHomes()) > 0 {
		return nil
	}
	all, err := s.readOffers(rows, s.id, s.ref.Namespace, "")
	if slices.ContainsFunc(all.named, func(o *offer) bool { return stored.indexOf(o) >= 0 }) {
		s.homes = stored
	}
	if err != nil || len(s.homes) > 0 {
		return err
	}
	unknown, err := s.offersUnknown(rows, stored)
	if unknown {
		s.homes = stored
	}
	return err
}

// offersUnknown reports whether a former home was removed, or has joined again and is still being imported. It may return
// with the secret.
func (s *sending) offersUnknown(rows state.Reader, stored homes) (bool, error) {
	regions, err := state.Regions(rows)
	for i := 1; err == nil && i < len(regions); i++ {
		o := &offer{alias: uint32(i + 1), origin: origin{home: regions[i].ID}}
		next := stored.after(o.homeID())
		if next == nil {
			continue
		}
		if regions[i].Removed || !s.heardSince(regions[i].ID, next.GetSince().AsTime(), time.Now()) {
			return true, nil
		}
		if err = o.readProgress(rows, s.id); err == nil && !o.settled {
			return true, nil
		}
	}
	return false, err
}

// sendSuccessor handles a secret that has a new home, and reports whether it has one. Its only record names
// that region, so that the other regions do not take the end of its records for a withdrawal.
func (s *sending) sendSuccessor(ctx context.Context) (moved bool, err error) {
	if s.secret == nil {
		return false, nil
	}
	m, stored := s.secret.Message, s.stored.metadata
	status, own := m.GetStatus(), s.homesOf(m)
	rec := &pb.StoredSecretReplica{Incarnation: s.federation.Incarnation, Homes: own, Successor: status.GetSuccessor()}
	since, _ := own.diverge(stored.GetHomes())
	switch {
	case status.GetHomeId() != "" && len(since) > 1 && samePeriod(since[0], homes(stored.GetHomes()).last()):
		rec.Homes, rec.Successor = stored.GetHomes(), since[1].GetRegionId()
	case status.GetHomeId() != "":
		return givenUp(stored), nil
	case len(since) == 1 && stored.GetSuccessor() != "" && status.GetSuccessor() == "":
		return true, errWaiting // see findHeir
	case status.GetSuccessor() == "" || len(m.GetRegions()) > 0:
		return false, nil
	}
	value, err := proto.Marshal(rec)
	if err != nil || proto.Equal(rec, stored) && len(s.stored.versions) == 0 {
		return true, err
	}
	versions := s.id.replicaRange(record.ScopeRegion)
	versions.From += "\x00"
	return true, s.transact(ctx, s.unchanged(), []record.TxnOp{{Type: record.TxnDeleteRange, Range: versions}, s.put(0, value)})
}

// givenUp reports whether a metadata record only names a successor.
func givenUp(metadata *pb.StoredSecretReplica) bool {
	return metadata.GetSuccessor() != "" && len(metadata.GetRecipients()) == 0
}

// stillLost reports whether a region is a former home that has not been heard since its takeover.
func (s *sending) stillLost(d destination) bool {
	next := s.homes.after(hex.EncodeToString(d.id[:]))
	return next != nil && (d.removed || !s.heardSince(d.id, next.GetSince().AsTime(), time.Now()))
}
