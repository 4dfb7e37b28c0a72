package adoption

import (
	"errors"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

// recalledChanges is how many of the last changes in each channel a new home searches for request IDs.
// It is well below record.MaxRequests, so that they do not displace the region's own recent ones.
const recalledChanges = 20_000

// recall returns the operations that remember the requests which the homes of a placement have applied. It
// reads them from the logs of their channels, beginning at the positions in done, which it advances.
func (s *space) recall(prefix string, done *pb.MoveConsent) (ops []record.Op, err error) {
	homes := []uint32{s.Home(prefix).Home}
	for _, step := range s.history(prefix).GetSteps() {
		if isTakeover(step) {
			homes = homes[:1] // the earlier logs can have writes that the takeover set aside
		} else {
			homes = append(homes, s.aliasOf(step.GetFrom()))
		}
	}
	slices.Sort(homes)
	if done.Recalled == nil {
		done.Recalled = map[uint64]*pb.AdoptedPosition{}
	}
	var requests []record.AppliedRequest
	for _, alias := range slices.Compact(homes) {
		if err != nil || alias <= state.AliasSelf {
			continue
		}
		err = s.eachPlacing(alias, func(c *record.Channel, f *record.FeedState) error {
			name, end := uint64(alias)<<32|uint64(c.ID), f.Position.Sequence
			after := max(f.FloorSequence, end-min(end, recalledChanges))
			if at := done.Recalled[name]; at.GetIncarnation() == f.Position.Incarnation {
				after = max(after, at.GetRevision())
			}
			done.Recalled[name] = &pb.AdoptedPosition{Incarnation: f.Position.Incarnation, Revision: end}
			some, err := s.requestsIn(alias, c.ID, f, after, prefix)
			requests = append(requests, some...)
			return err
		})
	}
	for some := range slices.Chunk(requests, record.MaxRecalled) {
		ops = append(ops, record.Op{Type: record.OpRecall, Tenant: s.Space.Tenant, Recall: &record.Recall{Requests: some}})
	}
	return ops, err
}

// requestsIn returns the requests in the log of a channel that changed a name with a prefix.
func (s *space) requestsIn(alias, channel uint32, f *record.FeedState, after uint64, prefix string) (all []record.AppliedRequest, err error) {
	tenant, _, err := state.LinkedTenant(s.rows, alias, s.Space.Tenant)
	concerns := func(c record.FeedChange) bool {
		k, err := record.DecodeFeedKey(c.Key)
		return err == nil && k.Tenant == tenant && k.Namespace == s.FederatedNamespace.Namespace && strings.HasPrefix(k.Name, prefix)
	}
	failed := s.eachLogged(alias, channel, f, after, func(change *record.FeedRecord) {
		if request, ok := change.Request(); ok && slices.ContainsFunc(change.Changes, concerns) {
			all = append(all, request)
		}
	})
	return all, errors.Join(err, failed)
}

// eachLogged visits the well-formed records after a sequence in the log of a channel.
func (s *space) eachLogged(alias, channel uint32, f *record.FeedState, after uint64, visit func(*record.FeedRecord)) error {
	for {
		rows, err := state.FeedLog(s.rows, alias, channel, f, after, listBytes)
		if err != nil || len(rows) == 0 {
			return err
		}
		for _, row := range rows {
			if change, err := record.DecodeFeedRecord(row.Record); err == nil {
				visit(&change)
			}
			after = row.Sequence
		}
	}
}
